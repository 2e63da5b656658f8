using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <content>A standby whose recovery does not go on by itself: it does not open for SQL, or its <c>restore_command</c> hangs.</content>
public static partial class NodeDecisions
{
    /// <summary>A standby that has not streamed for this long without its <c>restore_command</c> gets the command back.</summary>
    private const long WithoutArchiveMs = 60_000;

    private const string RestoreHangsReason = "restore_command hangs, so recovery cannot continue; check the WAL archive";

    private static bool RestoreHangs(NodeView view) => view.Server.Recovery.RestoreHangs(view.State.Settings);

    /// <summary>
    /// The startup process handles neither a promotion nor streaming while it waits for the command, and it exits if the command is killed. Only a restart
    /// ends the wait. Files that were restored earlier are in <c>pg_wal</c>, so the restart loses no WAL.
    /// </summary>
    private static Decision? BypassArchive(NodeView view, NodeName? upstream) =>
        RestoreHangs(view) && view.Server.Recovery.WithoutArchiveSinceMs is null && !TooSoon(view, ActionKind.Restart)
            ? Decision.Do(NodeRule.RecoveryBypassArchive, $"{RestoreHangsReason}; restarting PostgreSQL without restore_command",
                new RunAction(new RestartAction(null, upstream) { WithoutArchive = true }))
            : null;

    /// <summary>A follower whose <c>restore_command</c> hangs streams instead, if its upstream can supply the WAL.</summary>
    private static Decision? WhenRestoreHangs(NodeView view, NodeName? upstream)
    {
        if (!RestoreHangs(view)) return null;
        bool canStream = upstream is not null && !view.State.Settings.Pause && view.Server is not StandbyServer { MissingSegment.Length: > 0 };
        return (canStream ? BypassArchive(view, upstream) : null) ?? Decision.Wait(NodeRule.RecoveryRestoreHangs, RestoreHangsReason);
    }

    private static bool IsLongWithoutArchive(NodeView view) => view.NowMs - view.Server.Recovery.WithoutArchiveSinceMs >= WithoutArchiveMs;

    /// <summary>
    /// The end of WAL of a standby that is not open for SQL. It counts only if this agent started or configured the standby without an upstream: then nothing
    /// that a primary could acknowledge arrives after the files were read.
    /// </summary>
    private static LocalWalEnd? EndWithoutSql(NodeView view) =>
        view is { IsDetached: true, Server: ServerStarting { IsStopping: false, Recovery.End: { } end } } ? end : null;

    /// <summary>
    /// A standby opens for SQL only when it knows all running transactions. After a restart from a checkpoint at which a transaction had more than 64
    /// subtransactions, that takes further WAL from a primary. It can be promoted all the same.
    /// </summary>
    private static Decision StandWithoutSql(NodeView view, Vacancy vacancy, ServerStarting starting, int priority)
    {
        if (EndWithoutSql(view) is { } end)
        {
            return Decision.Do(NodeRule.ElectionStand, $"entering the leader election with timeline {end.Timeline} and WAL up to {end.Lsn}, as read from the WAL files",
                new Propose(new StandForElection(vacancy.Id, view.Self, ((PresentData)view.Data).Incarnation, end.Timeline, end.Lsn, ReplayLsn: default,
                    priority, end.History)
                { Continuity = ContinuityOf(view) }));
        }
        if (starting.Recovery.IsIdle && !view.IsDetached && !TooSoon(view, ActionKind.Restart))
        {
            return Decision.Do(NodeRule.ElectionDetach, "PostgreSQL does not accept connections yet; restarting it without an upstream before the leader election",
                new RunAction(new RestartAction(null, null)));
        }
        return AwaitRecovery(view, vacancy, NodeRule.ElectionRecovering, "PostgreSQL is not ready for the leader election yet");
    }

    /// <summary>After one ttl the member declines, so that the reason is visible. It still stands as soon as it can.</summary>
    private static Decision AwaitRecovery(NodeView view, Vacancy vacancy, NodeRule rule, string reason) =>
        BypassArchive(view, null) ?? (view.NowMs - view.VacancyAtMs > view.State.Settings.TtlMs
            ? DeclineOnce(view, vacancy, $"{reason}; see the PostgreSQL log of {view.Self}")
            : Decision.Wait(rule, reason));

    /// <summary>Names that make commits wait cannot be checked without SQL, so the promotion takes them along and PostgreSQL is started with them.</summary>
    private static Decision PromoteWithoutSql(NodeView view, LeaderLease lease, LocalWalEnd end)
    {
        Decision? first = PrepareSynchronous(view, lease);
        if (first is not null && first.Rule != NodeRule.LeaderSyncNames) return first;
        return Decision.Do(NodeRule.LeaderPromote, $"promoting PostgreSQL to primary in epoch {lease.Epoch}, although it does not accept connections yet",
            new RunAction(new PromoteAction(lease.Epoch) { From = end.Timeline, BlocksCommits = first is not null }));
    }

    /// <summary>PostgreSQL reads <c>recovery_target_timeline</c> only when it starts, and every start selects it from the recorded timeline.</summary>
    private static Decision? RestartForTimeline(NodeView view, Promotion latest, StandbyServer standby)
    {
        if (TooSoon(view, ActionKind.Stop)) return null;
        if (standby.Recovery.FixedTimeline is { IsKnown: true } former && former != latest.Timeline)
            return Stop($"recovery_target_timeline is fixed at {former}");
        return standby is { IsStreaming: true, Recovery.HasStrayHistory: true } && standby.Timeline == TimelineRules.Recorded(view.State)
            && !view.State.Settings.Pause
                ? LeaveSetFirst(view, Stop("pg_wal has the history file of a timeline that the cluster did not record"))
                : null;

        Decision Stop(string reason) => Decision.Do(NodeRule.FollowRecordedTimeline, $"{reason}; restarting PostgreSQL to follow timeline {latest.Timeline}",
            new RunAction(new StopAction(false)));
    }

    /// <summary>The timelines of a standby cluster are made elsewhere, so a member that was fixed to one timeline must be restarted.</summary>
    private static Decision? RestartForRemoteTimelines(NodeView view) =>
        view.Server.Recovery.FixedTimeline is { IsKnown: true } only && !TooSoon(view, ActionKind.Stop)
            ? Decision.Do(NodeRule.FollowRecordedTimeline, $"recovery_target_timeline is fixed at {only}; restarting PostgreSQL to follow the remote primary's timelines",
                new RunAction(new StopAction(false)))
            : null;
}
