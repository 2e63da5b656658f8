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
        view.State.Leader == view.Self ? "switch over to a member that streams, or set this cluster up anew" : "reinitialize this member";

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
                    "PostgreSQL is writable although the cluster follows a remote primary; the cluster is paused and nothing is done about it")
                : Decision.Do(NodeRule.StandbyFence, "PostgreSQL is writable, and the cluster follows a remote primary", new Fence());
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
            return Decision.Wait(NodeRule.LeaseFirstRenewal, "leadership is held; waiting for a renewal of its own before the remote primary is followed");
        // Nobody else would finish it where there is no other member; where there is, that one is not kept waiting for a remote primary which may never come
        // back.
        if (view.Data is UnfinishedData { Work: UnfinishedWork.Rewind, MustBeCloned: null }
            && !(FailedHere(view, ActionKind.Rewind) && SwitchoverRules.IsFailoverPossible(view.State, view.Self, default)))
            return RewindToRemote(view, "an interrupted pg_rewind left the directory unusable");
        if (view.Data is not PresentData) return LostData(view, lease);
        if (LeaveToConnectedMember(view, lease) is { } leave) return leave;
        var led = view.State.Leadership as Led;
        return view.Server switch
        {
            ServerStopped => StartStandbyLeader(view, lease, led),
            StandbyServer standby => KeepStandbyLeader(view, led, standby),
            ServerStarting { Recovery.IsIdle: true } when view.IsDetached && MayFollowRemote(view) && !view.State.Settings.Pause
                && !TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, "PostgreSQL needs more WAL before it opens for SQL; it is restarted to follow the remote primary",
                    new RunAction(new StopAction(false))),
            ServerStarting starting when IsOverdue(view, starting.SinceMs) => GiveUpStart(view, NotStarted(view)),
            // The other members follow nobody until the winner has reported its timeline.
            ServerUnresponsive when led is null && IsHung(view) && !view.State.Settings.Pause => GiveUpStart(view, HungReason),
            ServerRefusing refusing when led is null && view.NowMs - refusing.SinceMs > view.State.Settings.TtlMs && !view.State.Settings.Pause =>
                GiveUpStart(view, refusing.Reason),
            _ when led is not null && (IsHung(view) || view.Server is ServerRefusing) && SwitchAway(view, led) is { } away => away,
            ServerUnresponsive when IsHung(view) =>
                Decision.Wait(NodeRule.LeaderUnresponsive, $"{HungReason}; it stays standby leader as long as the lease is renewed: restart it, or switch over"),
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
        // It was stopped for this; pg_rewind compares with what is there by now.
        if (view.State.Settings.IsStandbyCluster && view.Remote is { IsTwin: false } remote && remote.Epoch == lease.Epoch
            && remote.SystemIdentifier == view.State.SystemIdentifier && view.Data is PresentData data && !FoundNothingToRewind(view)
            && remote.WhyParted(data.Timeline, data.ControlLsn) is { } why) return RewindToRemote(view, why);
        // A start that took too long was given up as one of a leader.
        if (FailedHere(view, ActionKind.StartStandby) || FailedHere(view, ActionKind.StartPrimary))
            return Release(view, lease, VacancyReason.StartFailed, $"PostgreSQL of {view.Self} does not start: {view.LastAction!.Reason}");
        bool stoppedHere = view.LastAction is { Kind: ActionKind.Stop or ActionKind.Rewind, Succeeded: true };
        NodeName? upstream = MayFollowRemote(view) ? RemotePrimary.Name : null;
        return view.State.Settings.Pause && !stoppedHere && led is not null
            ? Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused")
            : Decision.Do(NodeRule.StandbyStart, $"starting as standby leader{(upstream is null ? "" : ", which follows the remote primary")}",
                new RunAction(new StartStandbyAction(upstream) { Mark = led is null ? null : FollowMark.Of(led.Promotion, view.State) }));
    }

    private static bool MayFollowRemote(NodeView view) => !HasTwin(view) && AwaitNewTimeline(view, NewestTimeline(view.Data, view.Server)) is null;

    private static Decision KeepStandbyLeader(NodeView view, Led? led, StandbyServer standby)
    {
        if ((RestartForRemoteTimelines(view) ?? RaiseLimits(view, standby)) is { } restart) return restart;
        if (led is null || led.Promotion.Timeline != standby.Timeline)
        {
            return standby.Timeline.Value > 1 && standby.History.IsEmpty
                ? Decision.Wait(NodeRule.StandbyHistory, $"the history of timeline {standby.Timeline} is not here yet")
                : Decision.Do(NodeRule.StandbyReport, $"PostgreSQL leads the standby cluster on timeline {standby.Timeline}",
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
                ? Decision.Wait(NodeRule.FollowRepointFailed, $"pointing to the remote primary failed: {AttemptsOf(view, ActionKind.Follow)!.Reason}")
                : Decision.Do(NodeRule.StandbyFollowRemote,
                    remote == RemotePrimary.WithoutSlot
                        ? "the lease is over, and another member may lead: the remote primary is followed without the slot"
                        : "the standby leader follows the remote primary",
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
            : Decision.Do(NodeRule.StandbyNotStreaming, "the standby leader does not stream from the remote primary, which is asked for its history",
                new LookAtRemote());
    }

    private static Decision JudgeRemote(NodeView view, StandbyServer standby, RemoteSight remote)
    {
        if (remote.SystemIdentifier != view.State.SystemIdentifier)
            return Decision.Wait(NodeRule.StandbyOtherSystem,
                $"the server that standby_cluster names is of system {remote.SystemIdentifier}, this cluster is {view.State.SystemIdentifier}: nothing can "
                    + $"be followed there");
        if (remote.IsOther(standby.Timeline, standby.History))
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"timeline {standby.Timeline} was made twice at the other site, and here is the one that was lost there, which pg_rewind cannot tell: "
                    + AdviceFor(view));
        // What was received and is not replayed yet does not part them: pg_rewind would find nothing to do.
        if (remote.WhyParted(standby.Timeline, standby.ReplayLsn) is { } why) return RewindToRemote(view, why);
        // It will never have this WAL. Which of the two counts only a promotion says: nothing is given up for a standby.
        if (remote.Timeline > standby.Timeline && remote.EndOf(standby.Timeline) is null)
            return Decision.Wait(NodeRule.StandbyDiverged,
                $"timeline {standby.Timeline} is not in the history of the other site's timeline {remote.Timeline}, and that site has no primary: "
                    + "if its data are those that count, promote it; this cluster then has to give up that timeline");
        // PostgreSQL tries the same server again and again by itself.
        bool triedAll = view.State.Settings.Remote!.Servers.Length == 1 || view.BadRecord is not null
            || (view.LastAction is { Kind: ActionKind.Follow } last && view.NowMs - last.EndedMs < RemoteLookMs);
        return triedAll ? WhyNotStreaming(view, standby)
            : Decision.Do(NodeRule.StandbyFindRemote, "one of the remote servers answers, and nothing is streamed: it is found out anew which one is followed",
                new RunAction(new FollowAction(RemoteOf(view))));
    }

    private static Decision WhyNotStreaming(NodeView view, StandbyServer standby) =>
        // A server that was started anew asks for all WAL again from there on.
        view.BadRecord is { } bad ? Decision.Wait(NodeRule.StandbyDiverged, $"{bad}: restart this member, which has it sent again; else {AdviceFor(view)}")
        : standby.MissingSegment.Length > 0
            ? Decision.Wait(NodeRule.StandbyWalRemoved,
                $"the remote primary has removed WAL that this cluster needs (segment {standby.MissingSegment}): it goes on only if restore_command brings "
                    + $"it from an archive")
        : standby.SlotProblem.Length > 0
            ? Decision.Wait(NodeRule.StandbySlot, $"the remote primary lets nobody stream by primary_slot_name: {standby.SlotProblem}")
        : Decision.Wait(NodeRule.StandbyNotStreaming, "the standby leader does not stream from the remote primary");

    private static Decision FollowStandbyLeader(NodeView view)
    {
        LeaderLease lease = view.State.Lease!;
        if (view.Data is UnusableData unusable) return Decision.Wait(NodeRule.DataUnusable, unusable.Reason);
        if (lease.Epoch.Generation != view.State.Generation) return FollowFormerGeneration(view, lease);
        if (view.State.Leadership is not Led led) return Decision.Wait(NodeRule.FollowWait, $"waiting for {lease.Holder} to lead the standby cluster");
        switch (view.Data)
        {
            case UnfinishedData { Work: UnfinishedWork.Rewind, MustBeCloned: { } why }:
                return Decision.Wait(NodeRule.StandbyDiverged, $"{why}: reinitialize this member");
            case UnfinishedData { Work: UnfinishedWork.Rewind }:
                return RewindToRemote(view, "an interrupted pg_rewind left the directory unusable");
            case UnfinishedData or NoData:
                return CloneInto(view, led);
        }
        if (view.State.Settings.Pause && view.Server is ServerStopped && !StoppedByAgent(view))
            return Decision.Wait(NodeRule.PauseNoStart, "PostgreSQL is stopped and the cluster is paused");
        if (IsOutsideLineage(view))
            return Decision.Wait(NodeRule.StandbyUnrecorded,
                "its last promotion is not in the recorded lineage, and no tool can tell its history from the remote primary's: reinitialize this member");
        if (view.BadRecord is { } bad) return Decision.Wait(NodeRule.StandbyDiverged, $"{bad}: reinitialize this member");
        return view.Server switch
        {
            ServerStopped => StartInStandbyCluster(view, led, (PresentData)view.Data),
            StandbyServer standby => KeepInStandbyCluster(view, led, standby),
            ServerRefusing refusing => FollowUnasked(view, led, refusing),
            ServerStarting starting
                when (starting.Recovery.IsIdle || view.NowMs - starting.SinceMs >= LongStartMs) && view.FollowMark?.IsFor(led.Promotion) != true
                    && !view.State.Settings.Pause && !TooSoon(view, ActionKind.Stop) =>
                Decision.Do(NodeRule.FollowStuck, $"it waits for WAL of a former leader; it is restarted to follow {led.Lease.Holder}",
                    new RunAction(new StopAction(false))),
            ServerUnresponsive when IsHung(view) => Decision.Wait(NodeRule.FollowUnresponsive, $"{HungReason}; restart this member"),
            _ => AwaitStart(view),
        };
    }

    private static Decision StartInStandbyCluster(NodeView view, Led led, PresentData data)
    {
        string? why = data is { IsStandby: false, ShutDownCleanly: false, IsBackup: false }
            ? "it is a former primary that crashed, and may hold WAL that the remote primary does not"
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
            ? Decision.Wait(NodeRule.FollowRepointFailed, $"pointing to {upstream?.Value ?? "the archive"} failed: {AttemptsOf(view, ActionKind.Follow)!.Reason}")
            : Decision.Do(standby.Upstream == upstream ? NodeRule.FollowMark : NodeRule.FollowRepoint,
                upstream is null ? "following the archive" : $"following the standby leader: {upstream}",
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
            return (mayEndThere ? reached > fork : reached >= fork) ? $"timeline {timeline} was left at {fork} and its WAL goes on to {reached}" : null;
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
            return Decision.Wait(NodeRule.StandbyDiverged, $"{reason}, and pg_rewind cannot be used here: {AdviceFor(view)}");
        if (TooSoonHere(view, ActionKind.Rewind))
            return Decision.Wait(NodeRule.StandbyDiverged, $"{reason}; pg_rewind failed: {WhyLater(view, ActionKind.Rewind)}, or {AdviceFor(view)}");
        return view.Server is not ServerStopped
            ? Decision.Do(NodeRule.RejoinStop, $"{reason}; PostgreSQL stops to be rewound", new RunAction(new StopAction(false)))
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
                "the cluster is to follow a remote primary; it is paused, and nothing is done about it before it is resumed");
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
                    $"{why}; it is started again: it is demoted when all that it acknowledged ends with a checkpoint, and is archived",
                    new RunAction(new StartPrimaryAction(led.Lease.Epoch)));
        }
        if (view.Server is not PrimaryServer) return null;
        if (TooSoon(view, ActionKind.Stop))
            return Decision.Wait(NodeRule.DemotionStopFailed, $"the primary is to be demoted and did not stop cleanly: {WhyLater(view, ActionKind.Stop)}");
        // The segment that is just complete always waits for a moment; after a stop in vain that may be the very one that cannot be archived.
        return view.ArchiveWaiting > (AttemptsOf(view, ActionKind.Stop) is null ? 1 : 0)
            ? Decision.Wait(NodeRule.DemotionArchive,
                $"the primary is to be demoted as soon as archive_command has archived the {view.ArchiveWaiting} WAL files that wait for it; until then it "
                    + $"serves as before")
            : Decision.Do(NodeRule.DemotionStop, "the cluster is to follow a remote primary: PostgreSQL stops first",
                new RunAction(new StopAction(true) { IsDemotion = true }));
    }
}
