using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.StandbyCluster;

/// <summary>Keeps a replica of a standby cluster following the standby leader.</summary>
internal static class StandbyReplicaDecisions
{
    internal static Decision FollowStandbyLeader(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (view.Data is UnusableData unusable) return Decision.Wait(NodeRule.DataUnusable, unusable.Reason);
        if (lease.Epoch.Generation != view.State.Generation) return ReplicaDecisions.FollowFormerGeneration(view, lease);
        if (view.State.Leadership is not Led led) return Decision.Wait(NodeRule.FollowWait, $"waiting for {lease.Holder} to become the standby leader");
        if (RebuildPlanner.Discards(view.State, view.Self, (view.Data as PresentData)?.Incarnation))
            return Decision.Wait(NodeRule.FollowWait, $"waiting to be re-cloned after {lease.Holder}, because the standby cluster is being rebuilt");
        // The member's report is older than a removal that has just ended.
        if ((view.Data is PresentData own && own.Incarnation == view.State.Members.GetValueOrDefault(view.Self)?.Report.Incarnation
            || view.State.AwaitsRebuild(lease.Holder)) && RebuildDecisions.WhenUnfinished(view) is { } unfinished) return unfinished;
        DataDefect? defect = view.Verdict.Forbids(DataUse.Stream);
        if (view.Data is UnfinishedData { Work: UnfinishedWork.Rewind }) return Repair(view, defect!);
        if (view.Data is UnfinishedData or NoData) return ReplicaDecisions.CloneInto(view, led);
        if (view.State.Settings.Pause && view.Server is ServerStopped && !ReplicaDecisions.StoppedByAgent(view))
            return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (defect is not null) return Repair(view, defect);
        return BrokenLoginDecisions.Restart(view) ?? view.Server switch
        {
            ServerStopped => StartInStandbyCluster(view, led),
            StandbyServer standby => KeepInStandbyCluster(view, led, standby),
            ServerRefusing or ServerUnresponsive when UnqueryableRules.StopToFollow(view, led) is { } stop => stop,
            ServerRefusing refusing => Decision.Wait(NodeRule.FollowRefused, refusing.Reason),
            ServerStarting starting
                when (starting.Recovery.IsIdle || view.NowMs - starting.SinceMs >= PartedWal.LongStartMs)
                    && view.Observed.Directory.FollowMark?.IsFor(led.Promotion) != true
                    && !view.State.Settings.Pause && !RetryRules.TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, $"recovery is waiting for WAL from a previous leader; restarting PostgreSQL to follow {led.Lease.Holder}",
                    new RunAction(new StopAction(false))),
            ServerUnresponsive when HungServer.IsHung(view) => Decision.Wait(NodeRule.FollowUnresponsive, HungServer.Hung(view, "restart this member")),
            _ => ReplicaDecisions.AwaitStart(view),
        };
    }

    /// <summary>Only an operator replaces data in a standby cluster.</summary>
    private static Decision Repair(NodeView view, DataDefect defect)
    {
        if (defect.Finding.MayBeRewound) return StandbyClusterDecisions.RewindToRemote(view, defect.Reason);
        string advice = $"{defect.Reason}: reinitialize this member";
        return defect.Finding == DataFinding.Superseded
            ? Decision.Wait(NodeRule.StandbyUnrecorded, advice)
            : Decision.Wait(NodeRule.StandbyDiverged, advice);
    }

    private static Decision StartInStandbyCluster(NodeView view, Led led)
    {
        if (RetryRules.TooSoonHere(view, ActionKind.StartStandby))
            return Decision.Wait(NodeRule.FollowStartFailed, $"PostgreSQL does not start: {RetryRules.WhyLater(view, ActionKind.StartStandby)}");
        NodeName? upstream = ReplicaSources.Upstream(view, led.Lease.Holder);
        return Decision.Do(NodeRule.FollowStart, $"starting as a replica of {upstream?.Value ?? "the archive"}",
            new RunAction(new StartStandbyAction(upstream) { Mark = FollowMark.Of(led.Promotion, view.State) }));
    }

    private static Decision KeepInStandbyCluster(NodeView view, Led led, StandbyServer standby)
    {
        if ((RecoveryDecisions.RestartForRemoteTimelines(view) ?? ReplicaDecisions.RaiseLimits(view, standby)) is { } restart) return restart;
        NodeName? upstream = ReplicaSources.Upstream(view, led.Lease.Holder);
        bool marked = view.Observed.Directory.FollowMark is { } followed && followed.IsFor(led.Promotion) && !WalOrigin.GrowsOld(view.State, followed);
        if (standby.Upstream == upstream && marked)
            return RecoveryDecisions.ResumeArchive(view, upstream) ?? ReplicaDecisions.Follows(view, led, standby, upstream);
        return RetryRules.TooSoon(view, ActionKind.Follow)
            ? Decision.Wait(NodeRule.FollowRepointFailed, $"could not configure PostgreSQL to follow {upstream?.Value ?? "the archive"}: {RetryRules.AttemptsOf(view, ActionKind.Follow)!.Reason}")
            : Decision.Do(standby.Upstream == upstream ? NodeRule.FollowMark : NodeRule.FollowRepoint,
                upstream is null ? "restoring WAL from the archive" : $"following the standby leader: {upstream}",
                new RunAction(new FollowAction(upstream) { Mark = FollowMark.Of(led.Promotion, view.State) }));
    }
}
