using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>Since when this node knows that clients wait, by its own clock.</summary>
/// <param name="Index">By which order; 0 when none do.</param>
/// <param name="HeldAtMs">Since when, CLOCK_BOOTTIME milliseconds.</param>
/// <param name="OverAtMs">Since when they need not any more; null while they must.</param>
public sealed record ClientWatch(long Index, long HeldAtMs, long? OverAtMs)
{
    /// <summary>No clients wait.</summary>
    public static ClientWatch None { get; } = new(0, 0, null);

    /// <summary>The primary from whose clients the last ones were that waited; null when none did.</summary>
    public NodeName? Former { get; init; }

    /// <summary>Since when these have gone on, CLOCK_BOOTTIME milliseconds; null while clients wait.</summary>
    public long? WentOnAtMs { get; init; }

    private long SeenIndex { get; init; }

    /// <summary>Takes note of the state.</summary>
    public ClientWatch Observe(ClusterState state, long nowMs)
    {
        if (state.HeldClients is not { } hold) return Index == 0 ? this : None with { Former = Former, WentOnAtMs = nowMs };
        bool isKnown = hold.Index == Index, isOver = IsOver(state);
        // An upgrade may take longer than resume_timeout. The time counts from when it stops holding the primary, or the log falls silent.
        if (state.HoldsPrimary && state.Operation!.Id == hold.RequestIndex && (!isKnown || state.AppliedIndex != SeenIndex))
            return new(hold.Index, nowMs, null) { Former = hold.Node, SeenIndex = state.AppliedIndex };
        return isKnown && isOver == OverAtMs is not null ? this : new(hold.Index, isKnown ? HeldAtMs : nowMs, isOver ? nowMs : null) { Former = hold.Node };
    }

    /// <summary>Whether there is a primary to go on with, as far as the log tells.</summary>
    public static bool IsOver(ClusterState state) =>
        state is { HeldClients: { } hold, Leadership: Led led }
            && (led.Lease.Epoch != hold.Epoch || !(state.InterruptsPrimary(hold.RequestIndex) || Restarts(state, hold)));

    /// <summary>Whether the primary is still down after an upgrade that was rolled back. It has files to restore first.</summary>
    private static bool Restarts(ClusterState state, ClientHold hold) =>
        state.Operations?.Any(operation => operation.Id == hold.RequestIndex && operation.Step.Tasks.Any(static task => task.HoldsPrimary)) == true
        && state.Members.GetValueOrDefault(hold.Node) is { Report.State: not PostgresState.Running };
}
