using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// Two timelines of one number: a primary was lost right after its promotion, before that was recorded, and the next one took the number again. A site that had
/// followed the first one has WAL that nobody else has. PostgreSQL and pg_rewind compare numbers, and would go on with the second one on data that the first
/// has changed. A promotion cannot leave numbers out that may have been taken: PostgreSQL takes the first without a history file, and one that is made up for a
/// lost timeline would stand against the real one in the archive, where archive_command refuses it for ever.
/// </summary>
public static partial class NodeDecisions
{
    /// <summary>Whether the other site has such a timeline, as the present standby leader found out.</summary>
    private static bool HasTwin(NodeView view) => view.Remote is { IsTwin: true } seen && seen.Epoch == view.State.Lease!.Epoch;

    /// <summary>Takes nothing more from the other site where its timeline is not the one here; null when it is, or nobody can tell.</summary>
    private static Decision? LeaveTwin(NodeView view, StandbyServer standby)
    {
        if (!HasTwin(view)) return null;
        // What was acknowledged here before the demotion is the right one.
        string advice = DemotionToken.Of(view.State) is { } end && end.Timeline == standby.Timeline
            ? "rebuild the remote cluster from this cluster"
            : "rebuild this standby cluster";
        string reason = $"not streaming: timeline {standby.Timeline} comes from different promotions in this cluster and in the remote cluster, and "
            + $"pg_rewind cannot detect the divergence; {advice}";
        if (standby.Upstream is not null && !TooSoon(view, ActionKind.Follow)) return Detach(NodeRule.StandbyDiverged, reason);
        Decision decision = Decision.Wait(NodeRule.StandbyDiverged, reason);
        return view.NowMs - view.Remote!.SeenMs < RemoteLookMs ? decision : decision with { Effects = [new LookAtRemote()] };
    }
}
