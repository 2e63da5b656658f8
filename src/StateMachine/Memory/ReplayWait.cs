using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// A promotion first replays all received WAL, so a switchover waits for that while the primary still serves clients.
/// The wait ends when the backlog stops shrinking, because only the stop of the primary can help then.
/// </summary>
/// <param name="RequestIndex">The switchover.</param>
/// <param name="LeastBytes">The smallest backlog that the candidate has reported.</param>
/// <param name="ShrankMs">When it reported that, in CLOCK_BOOTTIME milliseconds.</param>
public sealed record ReplayWait(long RequestIndex, long LeastBytes, long ShrankMs)
{
    /// <summary>Whether the switchover may continue. This stays true, because clients may be held from then on.</summary>
    public bool IsOver { get; private init; }

    /// <summary>Whether the switchover was delayed, so that it does not count as late for its schedule.</summary>
    public bool HasWaited { get; private init; }

    /// <summary>The status for operators.</summary>
    public string Progress => $"waiting for the candidate to replay {LeastBytes >> 20} MB of WAL while clients are served";

    internal static ReplayWait? Observe(ReplayWait? known, NodeObservation world)
    {
        ClusterState state = world.State;
        if (state is not { Leadership: Led, IsStandbyCluster: false, Handover: { Kind: HandoverKind.Switchover } request } || state.Leader != world.Self
            || !request.IsDue(world.UnixNowMs) || (state.Settings.Pause && request.ScheduledAtUnixMs is not null)) return null;
        if (known?.RequestIndex != request.RequestIndex) known = null;
        if (known is null && request.ScheduledAtUnixMs is { } at && Schedules.IsStale(at, world.UnixNowMs, state.Settings)) return null;
        if (known is { IsOver: true } || Takeover.Assess(state, TakeoverPurpose.Switchover).Only(request.Candidate).Best() is not { } candidate) return known;
        long bytes = Takeover.ReplayLag(state.Members[candidate].Report);
        ReplayWait next = known is null || bytes < known.LeastBytes ? new(request.RequestIndex, bytes, world.NowMs) : known;
        bool isOver = bytes < CandidateOrder.UsualReplayBytes || world.NowMs - next.ShrankMs >= Takeover.CandidateWaitMs;
        return next with { IsOver = isOver, HasWaited = known is not null || !isOver };
    }
}
