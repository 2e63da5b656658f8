using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Bootstrap;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Starts a replica and keeps it following the leader.</summary>
internal static class ReplicaDecisions
{
    internal static Decision WhenFollowing(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (view.Data is UnusableData unusable) return Decision.Wait(NodeRule.DataUnusable, unusable.Reason);
        if (lease.Epoch.Generation != view.State.Generation) return FollowFormerGeneration(view, lease);
        if (view.State.Leadership is not Led led)
        {
            return view.Server is StandbyServer { Upstream: not null } && !RetryRules.FailedHere(view, ActionKind.Follow) && !YieldRules.StandsAside(view)
                ? CommonDecisions.Detach(NodeRule.FollowDetach, $"disconnecting replication until the promotion of {lease.Holder} is recorded")
                : Decision.Wait(NodeRule.FollowWait, $"waiting for {lease.Holder} to be promoted");
        }
        // PostgreSQL reconnects by itself, and would then overwrite its copy. In pause a reverted leader keeps its lease.
        if (CopyRules.WhyLeaderIsUnsound(view.State) is { } unsound
            && (view.Server is StandbyServer { IsStreaming: false } || CopyRules.AgainstLeader(view.State) != DataFinding.LostWal))
        {
            Decision wait = CopyRules.AwaitLeader(view, unsound);
            return view.Server is StandbyServer { Upstream: not null } && !RetryRules.FailedHere(view, ActionKind.Follow)
                ? CommonDecisions.Detach(NodeRule.FollowDetach, wait.Reason)
                : AwaitsHuman(view, lease) ?? wait;
        }
        DataDefect? defect = view.Verdict.Forbids(DataUse.Stream);
        // In a pause, these two are named first, because an operator must not start such data by hand.
        if (view.Data is UnfinishedData { Work: UnfinishedWork.Rewind }
            || (view.Data is PresentData && defect?.Finding == DataFinding.Superseded)) return RepairDecisions.Repair(view, led, defect!);
        if (view.Data is UnfinishedData or NoData) return CloneInto(view, led);
        if (view.State.Settings.Pause && view.Server is ServerStopped && !StoppedByAgent(view))
            return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (view.State.Settings.Pause && ServerFacts.RunsAsPrimary(view.Server))
            return Decision.Wait(NodeRule.PauseParallelPrimary,
                $"possible split brain: PostgreSQL runs as a primary on this member, but {lease.Holder} holds the lease. The agent does not intervene while the cluster is paused; stop this PostgreSQL server");
        if (AwaitsHuman(view, lease) is { } human) return human;
        if (defect is not null) return RepairDecisions.Repair(view, led, defect);
        return BrokenLoginDecisions.Restart(view) ?? view.Server switch
        {
            ServerStopped => Start(view, led),
            StandbyServer standby => KeepFollowing(view, led, standby),
            _ when ServerFacts.RunsAsPrimary(view.Server) => Decision.Do(NodeRule.FenceNoLease, "killing PostgreSQL (automatic fencing): it runs as a primary, but this member holds no lease", new Fence()),
            ServerRefusing or ServerUnresponsive when UnqueryableRules.StopToFollow(view, led) is { } stop => stop,
            ServerRefusing refusing => Decision.Wait(NodeRule.FollowRefused, refusing.Reason),
            ServerStarting starting when view.Data is PresentData { IsStandby: true } data && WhenStuck(view, led, starting, data) is { } decision => decision,
            ServerUnresponsive when HungServer.IsHung(view) => Decision.Wait(NodeRule.FollowUnresponsive, HungServer.Hung(view, "restart this member")),
            _ => AwaitStart(view),
        };
    }

    internal static Decision AwaitStart(NodeView view) => view.Server is ServerStarting starting && view.NowMs - starting.SinceMs >= PartedWal.LongStartMs
        ? Decision.Wait(NodeRule.FollowStartOverdue, starting.Recovery.IsIdle
            ? "PostgreSQL does not accept connections yet and waits for WAL; a transaction with many subtransactions may have to finish on the primary first. See the PostgreSQL log"
            : "PostgreSQL has been starting for more than a minute; see the PostgreSQL log for the progress of recovery")
        : Decision.Wait(NodeRule.FollowStarting, "waiting for PostgreSQL to start");

    /// <summary>Data where there are none yet, or only what an interrupted copy left.</summary>
    internal static Decision CloneInto(NodeView view, Led led)
    {
        if (view.State.Settings.Pause && view.Data is NoData && !EmptiedByAgent(view))
            return Decision.Wait(NodeRule.PauseNoStart, "the data directory is empty and the cluster is paused; to clone this member, run patroni-raft resume or patroni-raft reinit");
        CloneAction? over = view.Data is UnfinishedData ? ReplicaSources.CloneOverData(view, DataPermits.ForLeftovers(view, "a clone was interrupted")) : null;
        if (view.Data is UnfinishedData && over is null) return BootstrapDecisions.RemoveUnfinished(view);
        if (RetryRules.TooSoonHere(view, ActionKind.Clone)) return Decision.Wait(NodeRule.FollowCloneFailed, $"cloning failed: {RetryRules.WhyLater(view, ActionKind.Clone)}");
        NodeName source = over?.Source ?? ReplicaSources.CloneSource(view, led.Lease.Holder);
        return Decision.Do(NodeRule.FollowClone, $"cloning from {source}{(over is null ? "" : ", over the existing files")}",
            new RunAction(over ?? ReplicaSources.Clone(view, led, source)));
    }

    /// <summary>
    /// A standby lets nobody in before it has replayed all WAL that its data need, and what pg_rewind copied needs what its source had written by the end.
    /// When the source is lost, that WAL may be lost with it, or the new leader has it and nobody asks there: recovery would wait for ever. Data that were
    /// consistent before have all of it, so they get the time to replay it.
    /// </summary>
    private static Decision? WhenStuck(NodeView view, Led led, ServerStarting starting, PresentData data)
    {
        if (!PartedWal.IsLate(view, starting, data) && !starting.Recovery.IsIdle
            && starting.Recovery.RestoreSilentMs < RestoreCommandRules.OutageMs) return null;
        bool stays = view.State.Settings.Pause || RetryRules.TooSoon(view, ActionKind.Stop);
        if (view.Observed.Directory.FollowMark?.IsFor(led.Promotion) == true)
            return RecoveryDecisions.WhenRestoreHangs(view, ReplicaSources.Upstream(view, led.Lease.Holder));
        return stays
            ? null
            : Decision.Do(NodeRule.FollowStuck, $"recovery is waiting for WAL from a previous leader; restarting PostgreSQL to follow {led.Lease.Holder}",
                new RunAction(new StopAction(false)));
    }

    /// <summary>
    /// In pause people start what people stopped. What this agent stopped itself, for a switchover or to copy the data anew, it brings back as Patroni
    /// does; an agent that began later does not know, and leaves it to people.
    /// </summary>
    internal static bool StoppedByAgent(NodeView view) => view.Memory.Actions.Last
        is { Succeeded: true, Kind: ActionKind.Stop or ActionKind.Clone or ActionKind.Rewind }
            or { Succeeded: false, Kind: ActionKind.StartStandby or ActionKind.RemoveData or ActionKind.Clone };

    /// <summary>
    /// In pause people may have moved the data away, or be about to restore them. What this agent removed itself, because it was asked to, it copies anew.
    /// </summary>
    private static bool EmptiedByAgent(NodeView view) =>
        view.Request.IsCloneAsked
            || view.Memory.Actions.Last is { Succeeded: true, Kind: ActionKind.RemoveData } or { Succeeded: false, Kind: ActionKind.Clone };

    /// <summary>
    /// The log of a group that was formed anew may lack that another node led since, perhaps this one: nobody's data is judged by it, let alone replaced,
    /// before an election found out who has what.
    /// </summary>
    internal static Decision FollowFormerGeneration(NodeView view, LeaderLease lease)
    {
        string reason =
            $"the Raft group was re-created (generation {view.State.Generation}) after {lease.Holder} got the lease of epoch {lease.Epoch}; the data stays unchanged until a "
                + "new leader is elected";
        return view.Server switch
        {
            _ when ServerFacts.RunsAsPrimary(view.Server) && !view.State.Settings.Pause =>
                Decision.Do(NodeRule.FenceNoLease, "killing PostgreSQL (automatic fencing): it runs as a primary, but this member holds no lease", new Fence()),
            StandbyServer { Upstream: not null } when !RetryRules.FailedHere(view, ActionKind.Follow) =>
                CommonDecisions.Detach(NodeRule.FollowFormerGeneration, reason),
            _ => Decision.Wait(NodeRule.FollowFormerGeneration, reason),
        };
    }

    /// <summary>
    /// The pause is over, and its holder cannot be asked to go back to a lease that ends. Its PostgreSQL may run and take writes for ever: no node can know,
    /// only people can.
    /// </summary>
    private static Decision? AwaitsHuman(NodeView view, LeaderLease lease) =>
        lease is { Unbounded: true, IsParked: false } && !view.State.Settings.Pause && view.Server is StandbyServer
        && IsSilent(view.State, lease.Holder)
            ? Decision.Wait(NodeRule.ResumeHolderUnreachable, $"no automatic failover: {lease.Holder} is not reporting and still holds a non-expiring lease from the cluster pause; "
                + $"make sure that PostgreSQL is stopped on {lease.Holder}, then run: patroni-raft raft expire {lease.Holder}")
            : null;

    internal static bool IsSilent(ClusterState state, NodeName node) =>
        !state.Members.TryGetValue(node, out Member? member) || member.Presence != MemberPresence.Alive;

    private static Decision Start(NodeView view, Led led)
    {
        var data = (PresentData)view.Data;
        if (RetryRules.TooSoonHere(view, ActionKind.StartStandby))
            return Decision.Wait(NodeRule.FollowStartFailed, $"PostgreSQL does not start: {RetryRules.WhyLater(view, ActionKind.StartStandby)}");
        // The start removes a history file of which no WAL is here.
        bool isOnlyHistory = view.Server.Recovery.HasStrayHistory && TimelineRules.Recorded(view.State) is not null;
        if (WalOrigin.NewestTimeline(view.Data, view.Server) > led.Promotion.Timeline && !isOnlyHistory)
            return Decision.Wait(NodeRule.FollowUnrecorded,
                $"this member has WAL of timeline {WalOrigin.NewestTimeline(view.Data, view.Server)}, but the cluster's latest recorded timeline is {led.Promotion.Timeline}. PostgreSQL "
                    + "stays stopped until that promotion is recorded; if no member was promoted, reinitialize this member");
        if (DivergedDataDecisions.AwaitLeader(view, led, data) is { } ahead) return ahead;
        NodeName? upstream = ReplicaSources.Upstream(view, led.Lease.Holder);
        if (upstream is not null && ForkRules.BeforeStart(view, data) is { } first) return first;
        if (FormerWalRules.BeforeStart(view, NodeRule.FollowReadWal) is { } read) return read;
        return Decision.Do(NodeRule.FollowStart, upstream is { } source ? $"starting as a replica of {source}" : "starting as a replica that restores WAL from the archive",
            new RunAction(new StartStandbyAction(upstream) { Mark = FollowMark.Of(led.Promotion, view.State) }));
    }

    private static Decision KeepFollowing(NodeView view, Led led, StandbyServer standby)
    {
        Promotion latest = led.Promotion;
        if ((RecoveryDecisions.RestartForTimeline(view, latest, standby) ?? RaiseLimits(view, standby)) is { } restart) return restart;
        NodeName? upstream = ReplicaSources.Upstream(view, led.Lease.Holder);
        string followed = upstream?.Value ?? "the archive";
        bool marked = view.Observed.Directory.FollowMark is { } before && before.IsFor(latest);
        if (standby.Upstream != upstream || !marked)
        {
            if (RetryRules.TooSoon(view, ActionKind.Follow))
                return Decision.Wait(NodeRule.FollowRepointFailed, $"could not configure PostgreSQL to follow {followed}: {RetryRules.AttemptsOf(view, ActionKind.Follow)!.Reason}");
            // What it receives until then may come from a promotion that nobody recorded: nothing more may, before it is looked at and marked anew.
            if (view.Observed.Directory.FollowMark is { } former && !marked && (standby.Upstream is not null || standby.IsStreaming))
                return CommonDecisions.Detach(NodeRule.FollowDetachFirst,
                    $"disconnecting replication to check the local WAL before following {led.Lease.Holder} in epoch {latest.Epoch}; this replica last followed epoch "
                        + $"{former.Epoch}");
            if (upstream is not null && ForkRules.BeforeRepoint(view, standby) is { } first) return first;
            if (standby.Upstream == upstream) return Decision.Do(NodeRule.FollowMark, $"following {followed}; recording the leader's epoch and timeline in the data directory", Repoint());
            Decision repoint = Decision.Do(NodeRule.FollowRepoint, $"changing the upstream to {followed}", Repoint());
            // From the primary to another standby (replicatefrom): nothing that it receives meanwhile is in doubt.
            return marked ? SyncDecisions.LeaveSetFirst(view, repoint)! : repoint;
        }
        if (WalOrigin.GrowsOld(view.State, view.Observed.Directory.FollowMark!) && !RetryRules.TooSoon(view, ActionKind.Follow))
            return Decision.Do(NodeRule.FollowMark, $"following {followed}; refreshing the marker file patroni.raft.following", Repoint());
        return RecoveryDecisions.WhenRestoreHangs(view, upstream) ?? StuckReceiverRules.Decide(view, standby)
            ?? Follows(view, led, standby, upstream);

        RunAction Repoint() => new(new FollowAction(upstream) { Mark = FollowMark.Of(latest, view.State) });
    }

    internal static Decision Follows(NodeView view, Led led, StandbyServer standby, NodeName? upstream)
    {
        if (upstream is not { } streamed) return FollowArchive(view, led.Lease.Holder);
        return standby.IsStreaming
            ? FeedDecisions.CopyFeeds(view, streamed) ?? CommonDecisions.AtRest(view.Self, led.Lease.Holder)
            : standby.MissingSegment.Length > 0
            ? Decision.Wait(NodeRule.FollowWalRemoved, $"not streaming: {upstream} has already removed WAL segment {standby.MissingSegment}. Unless "
                + "restore_command can fetch the segment from an archive, reinitialize this member with patroni-raft reinit"
                + (view.State.Settings.Backup.Repository is null ? "" : " --from-leader"))
            : Decision.Wait(NodeRule.FollowNotStreaming, $"following {upstream}, not streaming yet");
    }

    /// <summary>With <c>nostream</c>. PostgreSQL asks the archive for each file, and for a newer timeline, as long as it is a standby.</summary>
    private static Decision FollowArchive(NodeView view, NodeName leader) => view.Traits.RestoresFromArchive
        ? Decision.Wait(NodeRule.FollowArchive, $"no action. I am ({view.Self}), a secondary, and following a leader ({leader}) through the WAL archive")
        : Decision.Wait(NodeRule.FollowNoArchive, "this replica receives no WAL: tags.nostream is set and there is no restore_command; set restore_command or remove the tag");

    /// <summary>
    /// The primary runs with more connections or the like than this standby, whose replay waits for a restart (before PostgreSQL 14 it ends by itself). A
    /// promotion would end it too, so it is no candidate before it was restarted with the primary's values, which its control file has by now. All standbys
    /// wait at once, so none waits for another.
    /// </summary>
    internal static Decision? RaiseLimits(NodeView view, StandbyServer standby)
    {
        if (standby.LowLimits.Length == 0) return null;
        string reason = $"{RecoveryDecisions.WhyReplayWaits(standby)}; restarting PostgreSQL with the primary's values";
        return view.State.Settings.Pause ? Decision.Wait(NodeRule.PauseLowLimits, $"{RecoveryDecisions.WhyReplayWaits(standby)}; the cluster is paused, so restart this member manually")
            : RetryRules.TooSoon(view, ActionKind.Restart)
                ? Decision.Wait(NodeRule.FollowLowLimits, $"{RecoveryDecisions.WhyReplayWaits(standby)}; the restart failed: {RetryRules.WhyLater(view, ActionKind.Restart)}")
            : RestartDecisions.Restart(view, NodeRule.FollowLowLimits, reason, null);
    }
}
