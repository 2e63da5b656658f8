using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Elections;

/// <summary>Decides <see cref="Stand.HasNoLaterWal"/> on a member of the synchronous set that has missed a promotion.</summary>
internal static class LaterWalRules
{
    /// <summary>The reading that comes before the candidacy; null if none is needed.</summary>
    public static Decision? ReadFirst(NodeView view, TimelineId timeline) =>
        Applies(view, timeline) && Reading(view) is null
            ? Decision.Do(NodeRule.ElectionReadWal,
                $"checking whether the WAL files hold records of timeline {view.State.LatestPromotion!.Timeline}", new ReadWal())
            : null;

    /// <summary>Whether a disconnected standby is known to have no record of a later timeline.</summary>
    public static bool HasNone(NodeView view, StandbyServer standby) =>
        standby is { Upstream: null, IsStreaming: false } && Reading(view) is { Failure: null, HasLaterTimeline: false }
        && HasNoneElsewhere(view, standby.Timeline);

    /// <summary>
    /// The same for a member whose files are known to end on this timeline. A <c>restore_command</c> may have replaced
    /// files that the member had before.
    /// </summary>
    public static bool HasNoneElsewhere(NodeView view, TimelineId timeline) =>
        Applies(view, timeline) && !(view.Memory.Replication.Longest?.End.Timeline > timeline)
        && (!view.Traits.RestoresFromArchive || ArchivedWalRules.Need(view) == ArchiveNeed.None);

    /// <summary>The position to stand with. An incomplete record after the fork must not look like divergence.</summary>
    public static Lsn<ProvenEnd> EndOf(NodeView view, StandbyServer standby, Lsn<ProvenEnd> received) =>
        HasNone(view, standby) && view.State.SwitchPointOf(standby.Timeline) is { } fork && Reading(view)!.End == fork
            ? fork.As<ProvenEnd>()
            : received;

    private static bool Applies(NodeView view, TimelineId timeline) =>
        view is { State: { FeatureLevel: >= FeatureLevels.EvidenceLevel, IsStandbyCluster: false } state, Data: PresentData data }
        && timeline < state.LatestPromotion?.Timeline && state.Sync.Covers(view.Self, data.Incarnation);

    /// <summary>An older reading may precede the last confirmation that this member has sent.</summary>
    private static ReadableWal? Reading(NodeView view) =>
        view.Memory.Replication.Reading is { } reading && reading.LookedMs > view.Observed.Raft.Timers.VacancyAtMs
            ? reading.Wal
            : null;
}
