using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Decisions;

/// <summary>
/// A cluster that follows a primary outside of it, and the way there. Its timelines are made elsewhere: none of the rules that take an unknown timeline for a
/// promotion which the log never heard of is asked here, and no data are replaced because of a timeline. What does not fit is rewound to the remote primary,
/// or waits for people.
/// </summary>
public static partial class NodeDecisions
{
    /// <summary>The pause between two looks for a remote server while none is streamed from.</summary>
    private const long RemoteLookMs = 5_000;

    /// <summary>How often a standby leader without a proven lease takes the slot over there, and for how long.</summary>
    private const long SlotPeriodMs = 600_000, SlotMomentMs = 30_000;

    /// <summary>Where the standby leader itself cannot go on, there is no member whose data it could take.</summary>
    private static string AdviceFor(NodeView view) =>
        view.State.Leader == view.Self ? "switch over to a member that is streaming, or rebuild this standby cluster" : "reinitialize this member";

    /// <summary>
    /// Whether a standby that receives nothing applies late all the same: in a cluster of one member, which people have for the sake of the delay. Where there
    /// are more an election has to know the end of everybody's WAL, and only the leader had a delay.
    /// </summary>
    public static bool AppliesLate(ClusterState state) =>
        state is { IsStandbyCluster: true, Settings.Remote.ApplyDelay: not null } && state.Peers.Values.Count(static peer => peer.Kind == PeerKind.Data) == 1;

    /// <summary>
    /// As whom the standby leader follows the remote primary. One that cannot prove its lease any more may have a successor, which is turned away over there as
    /// long as the slot is in use here: it goes on without, and the slot keeps the WAL for both. Where there is only no quorum nobody would move the slot, and
    /// the disk over there would fill: for a moment every ten minutes it is taken, if nobody else has it.
    /// </summary>
    private static NodeName RemoteOf(NodeView view)
    {
        if (view.State.Settings.Remote?.SlotName is null || view.Lease is not { } held || held.Permits(view.NowMs)) return RemotePrimary.Name;
        return (view.NowMs - held.DeadlineMs) % SlotPeriodMs < SlotPeriodMs - SlotMomentMs ? RemotePrimary.WithoutSlot : RemotePrimary.Name;
    }

    /// <summary>What a member of a standby cluster does; null in any other cluster.</summary>
    private static Decision? InStandbyCluster(NodeView view)
    {
        if (!view.State.IsStandbyCluster) return null;
        if (RunsAsPrimary(view.Server))
        {
            return view.State.Settings.Pause
                ? Decision.Wait(NodeRule.PauseWritableStandby,
                    "possible split brain: PostgreSQL accepts writes, but this is a standby cluster. The agent does not intervene while the cluster is paused; stop this PostgreSQL server")
                : Decision.Do(NodeRule.StandbyFence, "killing PostgreSQL (automatic fencing): it accepts writes, but this is a standby cluster", new Fence());
        }
        return view.State.Leadership switch
        {
            Elected or Led when view.State.Leader == view.Self => LeadStandbyCluster(view),
            Elected or Led => AlsoTryRemote(view, FollowStandbyLeader(view)),
            _ => null,
        };
    }

    /// <summary>Whether the standby leader has not streamed for a ttl, and is to; moments without a stream are nobody's trouble.</summary>
    private static bool IsCutOffFromRemote(NodeView view) =>
        view.State.IsStandbyCluster && view.State.Leader == view.Self && view.Server is StandbyServer { IsStreaming: false }
            && view.State.Settings.Remote is { Host.Length: > 0 }
        && view.NowMs - view.WalArrivedAtMs > view.State.Settings.TtlMs;

    private static Decision LeadStandbyCluster(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (lease.Epoch.Generation != view.State.Generation) return OfFormerGeneration(view, lease);
        if (!lease.OwnRenewal || view.RenewedEpoch != lease.Epoch)
            return Decision.Wait(NodeRule.LeaseFirstRenewal, "this member holds the lease; waiting for the first lease renewal before following the remote primary");
        // Nobody else would finish it where there is no other member; where there is, that one is not kept waiting for a remote primary which may never come
        // back.
        if (view.Data is UnfinishedData { Work: UnfinishedWork.Rewind, MustBeCloned: null }
            && !(FailedHere(view, ActionKind.Rewind) && SwitchoverRules.IsFailoverPossible(view.State, view.Self, default)))
            return RewindToRemote(view, "an interrupted pg_rewind left the data directory unusable");
        if (view.Data is not PresentData) return LostData(view, lease);
        if (LeaveToConnectedMember(view, lease) is { } leave) return leave;
        var led = view.State.Leadership as Led;
        return view.Server switch
        {
            ServerStopped => StartStandbyLeader(view, lease, led),
            StandbyServer standby => KeepStandbyLeader(view, led, standby),
            ServerStarting { Recovery.IsIdle: true } when view.IsDetached && MayFollowRemote(view) && !view.State.Settings.Pause
                && !TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, "PostgreSQL needs more WAL before it accepts connections; restarting PostgreSQL to follow the remote primary",
                    new RunAction(new StopAction(false))),
            ServerStarting starting when IsOverdue(view, starting.SinceMs) => GiveUpStart(view, NotStarted(view)),
            // The other members follow nobody until the winner has reported its timeline.
            ServerUnresponsive when led is null && IsHung(view) && !view.State.Settings.Pause => GiveUpStart(view, HungReason),
            ServerRefusing refusing when led is null && view.NowMs - refusing.SinceMs > view.State.Settings.TtlMs && !view.State.Settings.Pause =>
                GiveUpStart(view, refusing.Reason),
            _ when led is not null && (IsHung(view) || view.Server is ServerRefusing) && SwitchAway(view, led) is { } away => away,
            ServerUnresponsive when IsHung(view) =>
                Decision.Wait(NodeRule.LeaderUnresponsive, Hung(view, "this member stays standby leader as long as its lease is renewed. Restart this member or switch over")),
            ServerRefusing refusing => Decision.Wait(NodeRule.LeaderRefused, refusing.Reason),
            _ => Decision.Wait(NodeRule.LeaderStarting, "waiting for PostgreSQL to start"),
        };
    }

    private static Decision StartStandbyLeader(NodeView view, LeaderLease lease, Led? led)
    {
        if (led is not null && view.State.Handover is { } request && request.IsDue(view.UnixNowMs)
            && SwitchoverRules.Choose(view.State, view.Self, request, led.Promotion.Timeline, false).Candidate is { } candidate)
        {
            VacancyReason reason = request.Kind == HandoverKind.Failover ? VacancyReason.Failover : VacancyReason.Switchover;
            return Release(view, lease, reason, $"{(reason == VacancyReason.Failover ? "failover" : "switchover")} from {view.Self} to {candidate}", candidate);
        }
        if (led is not null && view.State.Handover is { } due && due.IsDue(view.UnixNowMs) && AwaitLastReport(view, led, due) is { } report) return report;
        // It was stopped for this; pg_rewind compares with what is there by now.
        if (view.State.Settings.IsStandbyCluster && view.Remote is { IsTwin: false } remote && remote.Epoch == lease.Epoch
            && remote.SystemIdentifier == view.State.SystemIdentifier && view.Data is PresentData data && !FoundNothingToRewind(view)
            && remote.WhyParted(data.Timeline, data.ControlLsn) is { } why) return RewindToRemote(view, why);
        // A start that took too long was given up as one of a leader.
        if (FailedHere(view, ActionKind.StartStandby) || FailedHere(view, ActionKind.StartPrimary))
            return Release(view, lease, VacancyReason.StartFailed, $"PostgreSQL on {view.Self} does not start: {view.LastAction!.Reason}");
        bool stoppedHere = view.LastAction is { Kind: ActionKind.Stop or ActionKind.Rewind, Succeeded: true };
        NodeName? upstream = MayFollowRemote(view) ? RemotePrimary.Name : null;
        return view.State.Settings.Pause && !stoppedHere && led is not null
            ? Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused")
            : Decision.Do(NodeRule.StandbyStart, $"starting as standby leader{(upstream is null ? "" : ", following the remote primary")}",
                new RunAction(new StartStandbyAction(upstream) { Mark = led is null ? null : FollowMark.Of(led.Promotion, view.State) }));
    }

    private static bool MayFollowRemote(NodeView view) => !HasTwin(view) && AwaitNewTimeline(view, NewestTimeline(view.Data, view.Server)) is null;

    private static Decision KeepStandbyLeader(NodeView view, Led? led, StandbyServer standby)
    {
        if ((RestartForRemoteTimelines(view) ?? RaiseLimits(view, standby)) is { } restart) return restart;
        if (led is null || led.Promotion.Timeline != standby.Timeline)
        {
            return standby.Timeline.Value > 1 && standby.History.IsEmpty
                ? Decision.Wait(NodeRule.StandbyHistory, $"waiting for the history file of timeline {standby.Timeline}")
                : Decision.Do(NodeRule.StandbyReport, $"this member is the standby leader on timeline {standby.Timeline}",
                    new Propose(new ReportStandbyLeader(view.State.Lease!.Epoch, view.Self, standby.Timeline, standby.History)));
        }
        if (LeaveTwin(view, standby) is { } left) return SwitchAway(view, led) ?? left;
        bool marked = view.FollowMark is { } followed && followed.IsFor(led.Promotion) && !GrowsOld(view.State, followed);
        NodeName remote = RemoteOf(view);
        if (!RemotePrimary.Is(standby.Upstream) && AwaitNewTimeline(view, NewestTimeline(view.Data, standby)) is { } wait)
            return SwitchAway(view, led) ?? wait;
        if (standby.Upstream != remote || !marked)
        {
            return TooSoon(view, ActionKind.Follow)
                ? Decision.Wait(NodeRule.FollowRepointFailed, $"could not configure PostgreSQL to follow the remote primary: {AttemptsOf(view, ActionKind.Follow)!.Reason}")
                : Decision.Do(NodeRule.StandbyFollowRemote,
                    remote == RemotePrimary.WithoutSlot
                        ? "the lease has expired; following the remote primary without the replication slot, which a new standby leader may need"
                        : "configuring the standby leader to follow the remote primary",
                    new RunAction(new FollowAction(remote) { Mark = FollowMark.Of(led.Promotion, view.State) }));
        }
        if (SwitchAway(view, led) is { } away) return away;
        return (standby.IsStreaming && view.BadRecord is null) || view.State.Settings.Remote is not { Host.Length: > 0 }
            ? Decision.Wait(NodeRule.StandbySteady, $"no action. I am ({view.Self}), the standby leader with the lock")
            : WhenDisconnected(view, standby);
    }

    /// <summary>
    /// Why nothing comes only the other site can tell: it may have failed over and lost WAL that this cluster has, or serve it from another server. Nothing
    /// here is touched before it has answered.
    /// </summary>
    private static Decision WhenDisconnected(NodeView view, StandbyServer standby)
    {
        RemoteSight? remote = view.Remote is { } seen && seen.Epoch == view.State.Lease!.Epoch ? seen : null;
        Decision decision = remote is null ? WhenCutOffAlone(view) ?? WhyNotStreaming(view, standby) : JudgeRemote(view, standby, remote);
        if (remote is not null && view.NowMs - remote.SeenMs < RemoteLookMs) return decision;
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
        if (remote.IsOther(standby.Timeline, standby.History))
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"the remote cluster created timeline {standby.Timeline} twice, and this member has the abandoned version; pg_rewind cannot detect the divergence, so "
                    + AdviceFor(view));
        // What was received and is not replayed yet does not part them: pg_rewind would find nothing to do.
        if (remote.WhyParted(standby.Timeline, standby.ReplayLsn) is { } why) return RewindToRemote(view, why);
        // It will never have this WAL. Which of the two counts only a promotion says: nothing is given up for a standby.
        if (remote.Timeline > standby.Timeline && remote.EndOf(standby.Timeline) is null)
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"timeline {standby.Timeline} is not in the history of the remote cluster's timeline {remote.Timeline}, and the remote cluster has no primary. "
                    + "If the remote cluster has the data to keep, promote the remote cluster; this cluster must then discard its own timeline");
        // PostgreSQL tries the same server again and again by itself.
        bool triedAll = view.State.Settings.Remote!.Servers.Length == 1 || view.BadRecord is not null
            || (view.LastAction is { Kind: ActionKind.Follow } last && view.NowMs - last.EndedMs < RemoteLookMs);
        return triedAll ? WhyNotStreaming(view, standby)
            : Decision.Do(NodeRule.StandbyFindRemote, "not streaming, although a remote server is reachable; choosing the upstream from standby_cluster.host again",
                new RunAction(new FollowAction(RemoteOf(view))));
    }

    private static Decision WhyNotStreaming(NodeView view, StandbyServer standby) =>
        // A server that was started anew asks for all WAL again from there on.
        view.BadRecord is { } bad ? Decision.Wait(NodeRule.StandbyDiverged, $"{bad}; restart this member to fetch the WAL again. If that does not help, {AdviceFor(view)}")
        : standby.MissingSegment.Length > 0
            ? Decision.Wait(NodeRule.StandbyWalRemoved,
                $"not streaming: the remote primary has already removed WAL segment {standby.MissingSegment}. Unless restore_command can fetch "
                    + "the segment from an archive, rebuild this standby cluster")
        : standby.SlotProblem.Length > 0
            ? Decision.Wait(NodeRule.StandbySlot, $"not streaming: the remote primary rejected the slot in standby_cluster.primary_slot_name: {standby.SlotProblem}")
        : Decision.Wait(NodeRule.StandbyNotStreaming, "the standby leader is not streaming from the remote primary");

    private static Decision FollowStandbyLeader(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (view.Data is UnusableData unusable) return Decision.Wait(NodeRule.DataUnusable, unusable.Reason);
        if (lease.Epoch.Generation != view.State.Generation) return FollowFormerGeneration(view, lease);
        if (view.State.Leadership is not Led led) return Decision.Wait(NodeRule.FollowWait, $"waiting for {lease.Holder} to become the standby leader");
        switch (view.Data)
        {
            case UnfinishedData { Work: UnfinishedWork.Rewind, MustBeCloned: { } why }:
                return Decision.Wait(NodeRule.StandbyDiverged, $"{why}: reinitialize this member");
            case UnfinishedData { Work: UnfinishedWork.Rewind }:
                return RewindToRemote(view, "an interrupted pg_rewind left the data directory unusable");
            case UnfinishedData or NoData:
                return CloneInto(view, led);
        }
        if (view.State.Settings.Pause && view.Server is ServerStopped && !StoppedByAgent(view))
            return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (IsOutsideLineage(view))
            return Decision.Wait(NodeRule.StandbyUnrecorded,
                "this member's last promotion is not in the cluster's timeline history, and pg_rewind cannot detect the divergence: reinitialize this member");
        if (view.BadRecord is { } bad) return Decision.Wait(NodeRule.StandbyDiverged, $"{bad}: reinitialize this member");
        return view.Server switch
        {
            ServerStopped => StartInStandbyCluster(view, led, (PresentData)view.Data),
            StandbyServer standby => KeepInStandbyCluster(view, led, standby),
            ServerRefusing refusing => FollowUnasked(view, led, refusing),
            ServerStarting starting
                when (starting.Recovery.IsIdle || view.NowMs - starting.SinceMs >= LongStartMs) && view.FollowMark?.IsFor(led.Promotion) != true
                    && !view.State.Settings.Pause && !TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, $"recovery is waiting for WAL from a previous leader; restarting PostgreSQL to follow {led.Lease.Holder}",
                    new RunAction(new StopAction(false))),
            ServerUnresponsive when IsHung(view) => Decision.Wait(NodeRule.FollowUnresponsive, Hung(view, "restart this member")),
            _ => AwaitStart(view),
        };
    }

    private static Decision StartInStandbyCluster(NodeView view, Led led, PresentData data)
    {
        string? why = data is { IsStandby: false, ShutDownCleanly: false, IsBackup: false }
            ? "this member is a former primary that crashed, and may have WAL that the remote primary lacks"
            : WhyLeftBehind(view.State, data.Timeline, data.ControlLsn, mayEndThere: data.IsStandby);
        if (why is not null && !FoundNothingToRewind(view)) return RewindToRemote(view, why);
        if (TooSoonHere(view, ActionKind.StartStandby))
            return Decision.Wait(NodeRule.FollowStartFailed, $"PostgreSQL does not start: {WhyLater(view, ActionKind.StartStandby)}");
        NodeName? upstream = Upstream(view, led.Lease.Holder);
        return Decision.Do(NodeRule.FollowStart, $"starting as a replica of {upstream?.Value ?? "the archive"}",
            new RunAction(new StartStandbyAction(upstream) { Mark = FollowMark.Of(led.Promotion, view.State) }));
    }

    private static Decision KeepInStandbyCluster(NodeView view, Led led, StandbyServer standby)
    {
        if (WhyLeftBehind(view.State, standby.Timeline, standby.ReplayLsn, mayEndThere: true) is { } why) return RewindToRemote(view, why);
        if ((RestartForRemoteTimelines(view) ?? RaiseLimits(view, standby)) is { } restart) return restart;
        NodeName? upstream = Upstream(view, led.Lease.Holder);
        bool marked = view.FollowMark is { } followed && followed.IsFor(led.Promotion) && !GrowsOld(view.State, followed);
        if (standby.Upstream == upstream && marked) return Follows(view, led, standby, upstream);
        return TooSoon(view, ActionKind.Follow)
            ? Decision.Wait(NodeRule.FollowRepointFailed, $"could not configure PostgreSQL to follow {upstream?.Value ?? "the archive"}: {AttemptsOf(view, ActionKind.Follow)!.Reason}")
            : Decision.Do(standby.Upstream == upstream ? NodeRule.FollowMark : NodeRule.FollowRepoint,
                upstream is null ? "restoring WAL from the archive" : $"following the standby leader: {upstream}",
                new RunAction(new FollowAction(upstream) { Mark = FollowMark.Of(led.Promotion, view.State) }));
    }

    /// <summary>
    /// Why WAL that is here is not in the history of the standby leader, or null when it is, as far as the log can tell. A timeline above the leader's came
    /// the same way as the leader's will, unless the leader was on it and has been rewound since.
    /// </summary>
    private static string? WhyLeftBehind(ClusterState state, TimelineId timeline, Lsn reached, bool mayEndThere)
    {
        TimelineId latest = state.LatestPromotion!.Timeline;
        if (timeline > latest && WasGivenUp(state, timeline)) return $"the standby leader was rewound from timeline {timeline} to {latest}";
        if (timeline >= latest) return null;
        if (WhereLeft(state, timeline) is { } fork)
            return (mayEndThere ? reached > fork : reached >= fork) ? $"this member has diverged: the cluster left timeline {timeline} at {fork}, but the local WAL continues to {reached}" : null;
        // The oldest may have been dropped from the history.
        return state.History.Any(entry => entry.Timeline < timeline)
            ? $"timeline {timeline} is not in the history of the remote primary's timeline {latest}"
            : null;
    }

    /// <summary>Whether the standby leader was on a timeline under its present lease and now streams an earlier one, as after a drill.</summary>
    private static bool WasGivenUp(ClusterState state, TimelineId timeline) =>
        state.LatestPromotion is { } latest && state.Lineage.Any(earlier => earlier.Epoch == latest.Epoch && earlier.Timeline == timeline)
        && state.Members.GetValueOrDefault(latest.Node)?.Report is { ReplicationState: "streaming" } leader && leader.Timeline == latest.Timeline;

    /// <summary>pg_rewind wants a primary for its source, and the only one is outside of the cluster. Whatever comes of it, no data are removed.</summary>
    private static Decision RewindToRemote(NodeView view, string reason)
    {
        if (view.State.Settings.Pause && view.Server is not ServerStopped) return InPause(reason);
        bool canRewind = view.State.Settings.Remote is { Host.Length: > 0 } && view.Data is not PresentData { NeverConsistent: true };
        if (DataPermits.Judge(view, DataDefect.Diverged, reason, canRewind) is not DataVerdict.Granted { Permit: var permit })
            return Decision.Wait(NodeRule.StandbyDiverged, $"{reason}, and pg_rewind cannot be used on this member: {AdviceFor(view)}");
        if (TooSoonHere(view, ActionKind.Rewind))
            return Decision.Wait(NodeRule.StandbyDiverged, $"{reason}; pg_rewind failed: {WhyLater(view, ActionKind.Rewind)}. If pg_rewind keeps failing, {AdviceFor(view)}");
        return view.Server is not ServerStopped
            ? Decision.Do(NodeRule.RejoinStop, $"{reason}; stopping PostgreSQL for pg_rewind", new RunAction(new StopAction(false)))
            : Decision.Do(NodeRule.RejoinRewind, reason,
                new RunAction(new RewindAction(RemotePrimary.Name, permit)
                { Mark = view.State.Leadership is Led led ? FollowMark.Of(led.Promotion, view.State) : null }));
    }

    /// <summary>
    /// The cluster's own primary is to follow another. It writes until it stops, and it stops only cleanly: then the log knows where all that was acknowledged
    /// ends, and from there on there is no way back but a promotion. Null when nothing of the kind is wished.
    /// </summary>
    private static Decision? Demote(NodeView view, Led led)
    {
        if (view.State.Following is not { HasBegun: false } wanted || view.Data is not PresentData data) return null;
        if (view.State.Settings.Pause)
            return Decision.Wait(NodeRule.PauseNoDemotion,
                "the cluster is paused; the demotion to a standby cluster starts after patroni-raft resume");
        if (view.Server is ServerStopped)
        {
            if (data is { IsStandby: false, ShutDownCleanly: true } && !FailedHere(view, ActionKind.Stop))
            {
                return Decision.Do(NodeRule.DemotionRecord,
                    $"PostgreSQL has stopped with its shutdown checkpoint at {data.ControlLsn}; the cluster follows the remote primary from now on",
                    new Propose(new FollowRemote(led.Lease.Epoch, view.Self, wanted.RequestIndex, data.Timeline, ShutdownLsn(view))));
            }
            string why = FailedHere(view, ActionKind.Stop) ? view.LastAction!.Reason : "the primary did not stop cleanly";
            return data.IsStandby || FailedHere(view, ActionKind.StartPrimary) ? null
                : Decision.Do(NodeRule.DemotionRestart,
                    $"{why}; starting the primary again, because the demotion requires a clean shutdown with all WAL archived",
                    new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
        }
        if (view.Server is not PrimaryServer) return null;
        if (TooSoon(view, ActionKind.Stop))
            return Decision.Wait(NodeRule.DemotionStopFailed, $"the demotion is delayed, because the primary did not stop cleanly: {WhyLater(view, ActionKind.Stop)}");
        // The segment that is just complete always waits for a moment; after a stop in vain that may be the very one that cannot be archived.
        return view.ArchiveWaiting > (AttemptsOf(view, ActionKind.Stop) is null ? 1 : 0)
            ? Decision.Wait(NodeRule.DemotionArchive,
                $"the demotion is waiting for archive_command to archive {view.ArchiveWaiting} WAL files; until then the primary "
                    + "still accepts writes")
            : Decision.Do(NodeRule.DemotionStop, "demoting this cluster to a standby cluster: stopping the primary",
                new RunAction(new StopAction(true) { IsDemotion = true }));
    }
}
