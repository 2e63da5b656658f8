using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Handover;

/// <summary>
/// What became of an accepted request, read from the state alone: events may be skipped by a snapshot, and leadership may have moved
/// more than once between two looks.
/// </summary>
/// <param name="RequestIndex">Log index of the request.</param>
/// <param name="Before">Leadership when it was made.</param>
/// <param name="Candidate">Who was asked for.</param>
/// <param name="Action">switchover or failover.</param>
internal sealed record HandoverResult(long RequestIndex, LeaderLease? Before, NodeName? Candidate, string Action)
{
    /// <summary>The answer that this state decides, or null while it decides none.</summary>
    public (int Status, string Text)? Of(ClusterState state)
    {
        if (state.AppliedIndex < RequestIndex) return null;
        bool pending = state.Handover?.RequestIndex == RequestIndex;
        if (state.Leadership is Led { Lease: var lease } && (Before is null || lease.Epoch > Before.Epoch))
        {
            if (lease.Holder == Before?.Holder && lease.Holder != Candidate) return (503, $"{Title} failed: {lease.Holder} was elected again{Reason(state)}");
            return Candidate is null || Candidate == lease.Holder
                ? (200, $"Successfully {Verb} over to \"{lease.Holder}\"")
                : (200, $"{Capital(Verb)} over to \"{lease.Holder}\" instead of \"{Candidate}\"");
        }
        if (pending) return null;
        // Dropped while the old leader still leads, or while there is no leader and none was there before: nobody will act on it any more.
        bool unchanged = Before is null ? state.Lease is null : state.Lease?.Epoch == Before.Epoch;
        return unchanged ? (503, $"{Title} failed{Reason(state)}") : null;
    }

    /// <summary>The answer when the state decided none in time.</summary>
    /// <param name="seconds">How long it was waited for.</param>
    /// <param name="promise">The promise of failsafe mode that stood in the way, or null.</param>
    /// <param name="state">The state at the end of that time.</param>
    public (int Status, string Text) Unknown(int seconds, FailsafePromise? promise, ClusterState state)
    {
        string text = $"{Title} status unknown after {seconds} seconds; operation may still be in progress";
        if (Preparation(state) is { } progress) text += $". {state.Leader} is {progress}";
        if (promise is not null)
            text += $". Failsafe mode: the election waits until the last failsafe acknowledgement given to {promise.Holder} expires";
        if (state is { Lease: null, Sync.Quorum: > 0, Handover: not { AcceptsDataLoss: true } })
            text += $". Quorum mode: {state.Sync.Quorum} other synchronous members must confirm that they have no newer WAL than the candidate. "
                + "'patroni-raft explain' shows their responses, and --accept-data-loss skips this check";
        return (503, text);
    }

    /// <summary>The progress of a primary that still serves clients before its stop; otherwise null.</summary>
    public static string? Preparation(ClusterState state) => state.Leadership is Led led
        && state.Members.GetValueOrDefault(led.Lease.Holder)?.Report is { State: PostgresState.Running, ActionProgress: { Length: > 0 } progress }
            ? progress
            : null;

    private string Title => Capital(Action);

    private string Verb => Action == "switchover" ? "switched" : "failed";

    private static string Capital(string text) => char.ToUpperInvariant(text[0]) + text[1..];

    /// <summary>Why the request was dropped, when the history still tells.</summary>
    private string Reason(ClusterState state)
    {
        for (int i = state.Events.Length - 1; i >= 0 && state.Events[i].Index >= RequestIndex; i--)
            if (state.Events[i].Event is HandoverCleared cleared && cleared.RequestIndex == RequestIndex) return $": {cleared.Reason}";
        return "";
    }
}
