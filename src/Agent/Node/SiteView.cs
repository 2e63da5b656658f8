using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>The other site as the leader of a standby cluster sees it.</summary>
/// <param name="Receiver">State of PostgreSQL's WAL receiver, such as <c>streaming</c>; empty when there is none.</param>
/// <param name="Timeline">The timeline there; unknown (0) while nobody tells.</param>
/// <param name="LagBytes">WAL that is there and was not received here; null while nobody tells.</param>
public sealed record SiteView(string Receiver, TimelineId Timeline, long? LagBytes)
{
    /// <summary>What a node knows of it; null on every node but the leader of a standby cluster.</summary>
    /// <param name="view">The node.</param>
    /// <param name="status">The last answer of PostgreSQL; null when it does not answer.</param>
    public static SiteView? Of(NodeView view, InstanceStatus? status)
    {
        if (!view.State.IsStandbyCluster || view.State.Leader != view.Self || status is not { InRecovery: true }) return null;
        string receiver = status.Receiver?.State ?? "";
        if (status.Receiver is { IsStreaming: true, LatestEndLsn: { } end } streaming)
            return new(receiver, streaming.Timeline, Lsn.Lag(status.ReachedLsn, end));
        // While nothing is streamed the other site is asked where it is.
        return view.Observed.Remote.Sight is { } seen && seen.IsCurrent(view.State, view.NowMs)
            ? new(receiver, seen.Timeline, Lsn.Lag(status.ReachedLsn, seen.Position))
            : new(receiver, TimelineId.Unknown, null);
    }
}
