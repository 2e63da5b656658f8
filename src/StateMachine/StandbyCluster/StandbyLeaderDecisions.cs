using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Replicas;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.StandbyCluster;

/// <summary>Keeps the standby leader following the remote primary.</summary>
internal static class StandbyLeaderDecisions
{
    internal static Decision LeadStandbyCluster(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (lease.Epoch.Generation != view.State.Generation) return LeaseDecisions.OfFormerGeneration(view, lease);
        if (!lease.OwnRenewal || view.Memory.Lease.Keeper.RenewedEpoch != lease.Epoch)
            return Decision.Wait(NodeRule.LeaseFirstRenewal, "this member holds the lease; waiting for the first lease renewal before following the remote primary");
        // Nobody else would finish it where there is no other member; where there is, that one is not kept waiting for a remote primary which may never come
        // back.
        if (view.Data is UnfinishedData { Work: UnfinishedWork.Rewind, MustBeCloned: null }
            && !(RetryRules.FailedHere(view, ActionKind.Rewind) && Takeover.IsFailoverPossible(view.State)))
            return StandbyClusterDecisions.RewindToRemote(view, "an interrupted pg_rewind left the data directory unusable");
        if (view.Data is NoData or UnfinishedData && view.State.RebuildsLeader) return RebuildDecisions.Clone(view);
        if (view.Data is not PresentData) return LeaseDecisions.LostData(view, lease);
        if (RemoteOutageDecisions.LeaveToConnectedMember(view, lease) is { } leave) return leave;
        var led = view.State.Leadership as Led;
        return view.Server switch
        {
            ServerStopped => StartStandbyLeader(view, lease, led),
            StandbyServer standby => KeepStandbyLeader(view, led, standby),
            // Only the remote primary's WAL can release a replayed lock.
            ServerStarting or ServerUnresponsive when UnqueryableRules.WhyStuck(view) is not null && view.IsDetached
                && MayFollowRemote(view) && !view.State.Settings.Pause && !RetryRules.TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, "PostgreSQL needs more WAL before it accepts connections; restarting PostgreSQL to follow the remote primary",
                    new RunAction(new StopAction(false))),
            ServerStarting starting when LeaderDecisions.IsOverdue(view, starting.SinceMs) =>
                LeaderDecisions.GiveUpStart(view, LeaderDecisions.NotStarted(view)),
            // The other members follow nobody until the winner has reported its timeline.
            ServerUnresponsive when led is null && HungServer.IsHung(view) && !view.State.Settings.Pause =>
                LeaderDecisions.GiveUpStart(view, HungServer.HungReason),
            ServerRefusing refusing when led is null && view.NowMs - refusing.SinceMs > view.State.Settings.TtlMs && !view.State.Settings.Pause =>
                LeaderDecisions.GiveUpStart(view, refusing.Reason),
            _ when led is not null && (HungServer.IsHung(view) || view.Server is ServerRefusing) && SwitchoverDecisions.SwitchAway(view) is { } away =>
                away,
            ServerUnresponsive when HungServer.IsHung(view) =>
                Decision.Wait(NodeRule.LeaderUnresponsive, HungServer.Hung(view, "this member stays standby leader as long as its lease is renewed. Restart this member or switch over")),
            ServerRefusing refusing => Decision.Wait(NodeRule.LeaderRefused, refusing.Reason),
            _ => Decision.Wait(NodeRule.LeaderStarting, "waiting for PostgreSQL to start"),
        };
    }

    private static Decision StartStandbyLeader(NodeView view, LeaderLease lease, Led? led)
    {
        if (led is not null && view.State.Handover is { } request && request.IsDue(view.UnixNowMs)
            && Takeover.CandidateFor(view.State, request) is { } candidate)
        {
            VacancyReason reason = request.Kind == HandoverKind.Failover ? VacancyReason.Failover : VacancyReason.Switchover;
            return LeaseDecisions.Release(view, lease, reason, $"{(reason == VacancyReason.Failover ? "failover" : "switchover")} from {view.Self} to {candidate}", candidate);
        }
        if (led is not null && view.State.Handover is { } due && due.IsDue(view.UnixNowMs) && SwitchoverDecisions.AwaitLastReport(view, due) is { } report)
            return report;
        // It was stopped for this; pg_rewind compares with what is there by now.
        if (view.State.Settings.IsStandbyCluster && view.Observed.Remote.Sight is { } remote && remote.Epoch == lease.Epoch
            && !RemoteTimelineDecisions.HasTwin(view) && remote.SystemIdentifier == view.State.SystemIdentifier
            && view.Data is PresentData data && !PartedWal.FoundNothingToRewind(view)
            && remote.WhyParted(data.Timeline, data.ControlLsn, data.ControlEdge) is { } why)
            return StandbyClusterDecisions.RewindToRemote(view, why);
        // A start that took too long was given up as one of a leader.
        if (RetryRules.FailedHere(view, ActionKind.StartStandby) || RetryRules.FailedHere(view, ActionKind.StartPrimary))
            return LeaseDecisions.Release(view, lease, VacancyReason.StartFailed, $"PostgreSQL on {view.Self} does not start: {view.Memory.Actions.Last!.Reason}");
        bool stoppedHere = view.Memory.Actions.Last is { Kind: ActionKind.Stop or ActionKind.Rewind, Succeeded: true };
        NodeName? upstream = MayFollowRemote(view) ? RemotePrimary.Name : null;
        return view.State.Settings.Pause && !stoppedHere && led is not null
            ? Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused")
            : Decision.Do(NodeRule.StandbyStart, $"starting as standby leader{(upstream is null ? "" : ", following the remote primary")}",
                new RunAction(new StartStandbyAction(upstream) { Mark = led is null ? null : FollowMark.Of(led.Promotion, view.State) }));
    }

    private static bool MayFollowRemote(NodeView view) =>
        !RemoteTimelineDecisions.HasTwin(view) && RemoteTimelineDecisions.AwaitNewTimeline(view, WalOrigin.NewestTimeline(view.Data, view.Server)) is null;

    private static Decision KeepStandbyLeader(NodeView view, Led? led, StandbyServer standby)
    {
        if ((RecoveryDecisions.RestartForRemoteTimelines(view) ?? ReplicaDecisions.RaiseLimits(view, standby)) is { } restart) return restart;
        if (led is null || led.Promotion.Timeline != standby.Timeline)
        {
            return standby.Timeline.Value > 1 && standby.History.IsEmpty
                ? Decision.Wait(NodeRule.StandbyHistory, $"waiting for the history file of timeline {standby.Timeline}")
                : Decision.Do(NodeRule.StandbyReport, $"this member is the standby leader on timeline {standby.Timeline}",
                    new Propose(new ReportStandbyLeader(view.State.Lease!.Epoch, view.Self, standby.Timeline, standby.History)));
        }
        if (RecoveryDecisions.ResumeArchive(view, standby.Upstream) is { } resume) return resume;
        if ((RemoteTimelineDecisions.LeaveTwin(view, standby) ?? RebuildDecisions.WhenUnfinished(view)) is { } left)
            return SwitchoverDecisions.SwitchAway(view) ?? left;
        bool marked = view.Observed.Directory.FollowMark is { } followed && followed.IsFor(led.Promotion) && !WalOrigin.GrowsOld(view.State, followed);
        NodeName remote = StandbyClusterDecisions.RemoteOf(view);
        if (!RemotePrimary.Is(standby.Upstream) && RemoteTimelineDecisions.AwaitNewTimeline(view, WalOrigin.NewestTimeline(view.Data, standby)) is { } wait)
            return SwitchoverDecisions.SwitchAway(view) ?? wait;
        if (standby.Upstream != remote || !marked)
        {
            return RetryRules.TooSoon(view, ActionKind.Follow)
                ? Decision.Wait(NodeRule.FollowRepointFailed, $"could not configure PostgreSQL to follow the remote primary: {RetryRules.AttemptsOf(view, ActionKind.Follow)!.Reason}")
                : Decision.Do(NodeRule.StandbyFollowRemote,
                    remote == RemotePrimary.WithoutSlot && !RemoteSlotRules.IsMissing(view)
                        ? "the lease has expired; following the remote primary without the replication slot, which a new standby leader may need"
                        : "configuring the standby leader to follow the remote primary",
                    new RunAction(new FollowAction(remote) { Mark = FollowMark.Of(led.Promotion, view.State) }));
        }
        if (SwitchoverDecisions.SwitchAway(view) is { } away) return away;
        return (standby.IsStreaming && !view.Verdict.Has(DataFinding.BadRecord)) || view.State.Settings.Remote is not { Host.Length: > 0 }
            ? Decision.Wait(NodeRule.StandbySteady, $"no action. I am ({view.Self}), the standby leader with the lock")
            : WhenDisconnected(view, standby);
    }

    /// <summary>
    /// Why nothing comes only the other site can tell: it may have failed over and lost WAL that this cluster has, or serve it from another server. Nothing
    /// here is touched before it has answered.
    /// </summary>
    private static Decision WhenDisconnected(NodeView view, StandbyServer standby)
    {
        RemoteSight? remote = view.Observed.Remote.Sight is { } seen && seen.Epoch == view.State.Lease!.Epoch ? seen : null;
        Decision decision = remote is null ? RemoteOutageDecisions.WhenCutOffAlone(view) ?? WhyNotStreaming(view, standby) : JudgeRemote(view, standby, remote);
        if (remote is not null && view.NowMs - remote.SeenMs < StandbyClusterDecisions.RemoteLookMs) return decision;
        return decision.Effects.IsEmpty
            ? decision with { Effects = [new LookAtRemote()] }
            : Decision.Do(NodeRule.StandbyNotStreaming, "the standby leader is not streaming; checking the remote primary's timeline history",
                new LookAtRemote());
    }

    private static Decision JudgeRemote(NodeView view, StandbyServer standby, RemoteSight remote)
    {
        if (remote.SystemIdentifier != view.State.SystemIdentifier)
            return Decision.Wait(NodeRule.StandbyOtherSystem,
                $"not streaming: the remote primary has system identifier {remote.SystemIdentifier}, but this cluster has {view.State.SystemIdentifier}; check "
                    + "standby_cluster.host and standby_cluster.port");
        // What was received and is not replayed yet does not part them: pg_rewind would find nothing to do.
        if (remote.WhyParted(standby.Timeline, standby.ReplayLsn, WalEdge.End) is { } why)
            return StandbyClusterDecisions.RewindToRemote(view, why);
        if (remote.IsOther(standby.Timeline, standby.History))
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"the remote cluster created timeline {standby.Timeline} twice, and this member has the abandoned version; the agent cannot rewind it, so "
                    + StandbyClusterDecisions.AdviceFor(view));
        // It will never have this WAL. Which of the two counts only a promotion says: nothing is given up for a standby.
        if (remote.Timelines.Skips(standby.Timeline))
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"timeline {standby.Timeline} is not in the history of the remote cluster's timeline {remote.Timeline}, and the remote cluster has no primary. "
                    + "If the remote cluster has the data to keep, promote the remote cluster; this cluster must then discard its own timeline");
        // PostgreSQL tries the same server again and again by itself.
        bool triedAll = view.State.Settings.Remote!.Servers.Length == 1 || view.Verdict.Has(DataFinding.BadRecord)
            || (view.Memory.Actions.Last is { Kind: ActionKind.Follow } last && view.NowMs - last.EndedMs < StandbyClusterDecisions.RemoteLookMs);
        return triedAll ? WhyNotStreaming(view, standby)
            : Decision.Do(NodeRule.StandbyFindRemote, "not streaming, although a remote server is reachable; choosing the upstream from standby_cluster.host again",
                new RunAction(new FollowAction(StandbyClusterDecisions.RemoteOf(view))));
    }

    private static Decision WhyNotStreaming(NodeView view, StandbyServer standby) =>
        // A server that was started anew asks for all WAL again from there on.
        view.Verdict.Find(DataFinding.BadRecord) is { Reason: var bad }
            ? Decision.Wait(NodeRule.StandbyDiverged, $"{bad}; restart this member to fetch the WAL again. If that does not help, {StandbyClusterDecisions.AdviceFor(view)}")
        : standby.MissingSegment.Length > 0
            ? Decision.Wait(NodeRule.StandbyWalRemoved,
                $"not streaming: the remote primary has already removed WAL segment {standby.MissingSegment}. Unless restore_command can fetch "
                    + "the segment from an archive, run 'patroni-raft dr rebuild' on this cluster")
        : standby.SlotProblem.Length > 0
            ? Decision.Wait(NodeRule.StandbySlot, $"not streaming: the remote primary rejected the slot in standby_cluster.primary_slot_name: {standby.SlotProblem}")
        : Decision.Wait(NodeRule.StandbyNotStreaming, "the standby leader is not streaming from the remote primary");
}
