using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Handles a standby whose recovery cannot continue.</summary>
public static class RecoveryDecisions
{
    internal static string WhyReplayWaits(StandbyServer standby) => $"WAL replay is paused because settings are lower than on the primary ({standby.LowLimits})";

    /// <summary>
    /// Whether a standby that receives nothing applies late all the same: in a cluster of one member, which people have for the sake of the delay. Where there
    /// are more an election has to know the end of everybody's WAL, and only the leader had a delay.
    /// </summary>
    public static bool AppliesLate(ClusterState state) =>
        state is { IsStandbyCluster: true, Settings.Remote.ApplyDelay: not null } && state.Peers.Values.Count(static peer => peer.Kind == PeerKind.Data) == 1;

    /// <summary>
    /// The startup process handles neither a promotion nor streaming while it waits for the command, and it exits if the command is killed. Only a restart
    /// ends the wait. Files that were restored earlier are in <c>pg_wal</c>, so the restart loses no WAL.
    /// </summary>
    internal static Decision? BypassArchive(NodeView view, NodeName? upstream) =>
        RestoreCommandRules.Bypasses(view) && !RetryRules.TooSoon(view, ActionKind.Restart)
            ? Decision.Do(NodeRule.RecoveryBypassArchive, "restore_command is slow or hangs, and this member does not need the WAL archive now; "
                + "restarting PostgreSQL without restore_command", new RunAction(new RestartAction(null, upstream) { WithoutArchive = true }))
            : null;

    /// <summary>Gives a standby its <c>restore_command</c> back before anything else is done. PostgreSQL 13 needs a restart for that.</summary>
    internal static Decision? ResumeArchive(NodeView view, NodeName? upstream)
    {
        if (!(view.Server is StandbyServer || UnqueryableRules.Applies(view))
            || view.Server.Recovery.WithoutArchiveSinceMs is null || RestoreCommandRules.Suspends(view)) return null;
        return RestoreCommandRules.CanReload(view.Observed) || RetryRules.TooSoon(view, ActionKind.Restart)
            ? Decision.Wait(NodeRule.RecoveryResumeArchive, "enabling restore_command again")
            : Decision.Do(NodeRule.FollowResumeArchive, "restarting PostgreSQL to enable restore_command again",
                new RunAction(new RestartAction(null, upstream)));
    }

    /// <summary>Whether to suspend or to resume <c>restore_command</c> by a reload; null if it stays as it is. A start decides by itself.</summary>
    internal static bool? DueSuspension(NodeView view) =>
        view.StateIsCurrent && view.Observed.Action is { Running: null, IsOutdated: false } && RestoreCommandRules.CanReload(view.Observed)
        && (view.Server is StandbyServer or PrimaryServer || UnqueryableRules.Applies(view))
        && RestoreCommandRules.Suspends(view) is var wanted && wanted != view.Server.Recovery.WithoutArchiveSinceMs.HasValue
            ? wanted
            : null;

    /// <summary>A follower whose <c>restore_command</c> hangs streams instead, if its upstream can supply the WAL.</summary>
    internal static Decision? WhenRestoreHangs(NodeView view, NodeName? upstream) =>
        (view.State.Settings.Pause ? null : ResumeArchive(view, upstream)) ?? BypassArchive(view, upstream)
        ?? (RestoreCommandRules.Problem(view) is { } problem ? Decision.Wait(NodeRule.RecoveryRestoreHangs, problem.Message) : null);

    /// <summary>PostgreSQL reads <c>recovery_target_timeline</c> only when it starts, and every start selects it from the recorded timeline.</summary>
    internal static Decision? RestartForTimeline(NodeView view, Promotion latest, StandbyServer standby)
    {
        if (RetryRules.TooSoon(view, ActionKind.Stop)) return null;
        if (standby.Recovery.FixedTimeline is { IsKnown: true } former && former != latest.Timeline)
            return Stop($"recovery_target_timeline is fixed at {former}");
        if (AwaitsAbandonedRecord(view, latest, standby) && !view.State.Settings.Pause)
            return Stop("recovery waits for the rest of a WAL record that the former primary did not finish sending");
        // PostgreSQL may have made an abandoned timeline its target, and then never accepts the recorded one.
        if (standby.Recovery.FixedTimeline != latest.Timeline && view.Observed.Directory.FollowMark?.IsFor(latest) != true
            && TimelineRules.SkipsAfter(view.State, standby.Timeline))
            return Stop($"the cluster has skipped a timeline number after timeline {standby.Timeline}");
        return standby is { IsStreaming: true, Recovery.HasStrayHistory: true } && standby.Timeline == TimelineRules.Recorded(view.State)
            && !view.State.Settings.Pause
                ? SyncDecisions.LeaveSetFirst(view, Stop("pg_wal has the history file of a timeline that the cluster did not record"))
                : null;

        Decision Stop(string reason) => Decision.Do(NodeRule.FollowRecordedTimeline, $"{reason}; restarting PostgreSQL to follow timeline {latest.Timeline}",
            new RunAction(new StopAction(false)));
    }

    /// <summary>
    /// Whether an incomplete record at the fork breaks off at the end of a segment. PostgreSQL then requests the next segment
    /// of the new timeline, which the leader has not written. The next start makes it request the segment of the fork.
    /// </summary>
    private static bool AwaitsAbandonedRecord(NodeView view, Promotion latest, StandbyServer standby) =>
        standby.Timeline < latest.Timeline && view.State.SwitchPointOf(standby.Timeline) is { } fork
        && (Lsn)standby.ReplayLsn == fork && standby.ReachedLsn > fork
        && view.Observed.Postgres.SegmentBytes is > 0 and var bytes && standby.ReachedLsn.Value % (ulong)bytes == 0;

    /// <summary>The timelines of a standby cluster are made elsewhere, so a member that was fixed to one timeline must be restarted.</summary>
    internal static Decision? RestartForRemoteTimelines(NodeView view) =>
        view.Server.Recovery.FixedTimeline is { IsKnown: true } only && !RetryRules.TooSoon(view, ActionKind.Stop)
            ? Decision.Do(NodeRule.FollowRecordedTimeline, $"recovery_target_timeline is fixed at {only}; restarting PostgreSQL to follow the remote primary's timelines",
                new RunAction(new StopAction(false)))
            : null;
}
