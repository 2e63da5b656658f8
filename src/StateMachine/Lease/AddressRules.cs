using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lease;

/// <summary>What a node does about the addresses that follow the primary.</summary>
public enum AddressDuty
{
    /// <summary>Nothing: the guard goes on with what it was told last, for as long as its lease runs.</summary>
    Keep,
    /// <summary>They belong to this node.</summary>
    Hold,
    /// <summary>They do not.</summary>
    LetGo,
}

/// <summary>What is to become of the addresses that follow the primary.</summary>
/// <param name="Duty">What.</param>
/// <param name="Epoch">Under which leadership they are held.</param>
public readonly record struct AddressOrder(AddressDuty Duty, Epoch Epoch = default)
{
    /// <summary>
    /// Until when they are waited for, because a former lease may still run elsewhere, CLOCK_BOOTTIME milliseconds; 0 when nothing is waited for.
    /// </summary>
    public long FreeAtMs { get; init; }
}

/// <summary>
/// When the addresses that follow the primary may be up at a node. Invariant: only while its lease runs. The next node takes them when its promotion is in the
/// log, and surely after the former lease has ended: an election by older agents that did not wait for it
/// (<see cref="FastFailoverRemoval"/>) makes the addresses wait instead.
/// </summary>
public static class AddressRules
{
    /// <summary>So long before PostgreSQL is killed for the end of its lease its addresses go.</summary>
    public const long LeadMs = 150;

    /// <summary>What a node does about them.</summary>
    /// <param name="view">What it was decided from.</param>
    /// <param name="decision">The decision of the turn.</param>
    public static AddressOrder Decide(NodeView view, Decision decision)
    {
        ClusterState state = view.State;
        // The log of an agent that was started again tells the past first.
        if (!view.StateIsCurrent) return new(AddressDuty.Keep);
        if (state.Leadership is not Led { Lease: var lease } || lease.Holder != view.Self || lease.Epoch.Generation != state.Generation
            || state.IsStandbyCluster
            || view.Server is StandbyServer or ServerRefusing { Role: PostgresRole.Replica }) return new(AddressDuty.LetGo);
        // Nobody else may have them before they are gone here.
        foreach (Effect effect in decision.Effects)
            if (effect is GiveAway or Fence) return new(AddressDuty.LetGo);
        // An adopted primary, and an agent that was started again, prove the lease by a renewal first.
        if (!lease.OwnRenewal || view.Lease is not { } held || held.Epoch != lease.Epoch || !held.Permits(view.NowMs)) return new(AddressDuty.Keep);
        long freeAtMs = lease.Former is { } former ? view.Observed.Raft.Timers.FormerLeaseAtMs + former.TtlMs : 0;
        return freeAtMs > view.NowMs ? new(AddressDuty.Keep) { FreeAtMs = freeAtMs } : new(AddressDuty.Hold, lease.Epoch);
    }
}

/// <summary>
/// For how long the kernel is told to keep an address. It is the last guard: when agent and guard are gone it takes the address away by itself, before the
/// lease ends. It counts whole seconds from when it is told, and looks at most once a second.
/// </summary>
/// <param name="Seconds">The lifetime to set now; 0 when the one that was set is good.</param>
/// <param name="NextMs">When to ask again although nothing changed, CLOCK_BOOTTIME milliseconds; <see cref="long.MaxValue"/> for never.</param>
public readonly record struct AddressTerm(int Seconds, long NextMs)
{
    /// <summary>
    /// How late the kernel may be: its checks are a second apart at least, and are put together with others that are due within a quarter of one.
    /// </summary>
    public const long KernelLateMs = 1_250;

    private const long Second = 1_000, WorthwhileMs = 500, SlackMs = 250, EndlessSeconds = 60;

    /// <summary>What to tell the kernel.</summary>
    /// <param name="endMs">When the address must be gone, CLOCK_BOOTTIME milliseconds; <see cref="long.MaxValue"/> for a lease without end.</param>
    /// <param name="setUntilMs">Until when the kernel keeps it by what it was told; 0 when it does not have it.</param>
    /// <param name="nowMs">The time.</param>
    public static AddressTerm Next(long endMs, long setUntilMs, long nowMs)
    {
        // A lease without end needs no agent. The kernel's part then only matters to who ends the guard too.
        if (endMs == long.MaxValue)
        {
            long renewMs = setUntilMs - (EndlessSeconds * Second * 2 / 3);
            return nowMs < renewMs ? new(0, renewMs) : new((int)EndlessSeconds, nowMs + (EndlessSeconds * Second / 3));
        }
        long latest = endMs - KernelLateMs, left = latest - nowMs;
        // A lease that became shorter. Less than a second cannot be said; the guard does the rest.
        if (setUntilMs > latest) return setUntilMs > nowMs + Second ? new((int)Math.Max(1, left / Second), long.MaxValue) : new(0, long.MaxValue);
        // Not with every renewal: whoever watches the network of the host is told each time.
        if (left < Second || latest - setUntilMs < Math.Max(WorthwhileMs, left / 4)) return new(0, long.MaxValue);
        long toWholeSecond = left % Second;
        return setUntilMs > nowMs + toWholeSecond + SlackMs && toWholeSecond > 0
            ? new(0, nowMs + toWholeSecond)
            : new((int)(left / Second), nowMs + toWholeSecond);
    }
}
