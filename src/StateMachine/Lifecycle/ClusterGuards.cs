using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>
/// On which conditions a command moves the cluster's lifecycle, in the order in which they refuse. A condition that speaks of a vacancy or a lease
/// says nothing where there is none: there the table has no row, and refuses for that.
/// </summary>
internal static class ClusterGuards
{
    /// <summary>Conditions by trigger.</summary>
    public static IReadOnlyDictionary<ClusterTrigger, ImmutableArray<Guard>> All { get; } = new Dictionary<ClusterTrigger, ImmutableArray<Guard>>
    {
        [ClusterTrigger.Stand] = [.. Answers<StandForElection>(static c => (c.Vacancy, c.Node)), .. Stands],
        [ClusterTrigger.Decline] = Answers<DeclineElection>(static c => (c.Vacancy, c.Node)),
        [ClusterTrigger.Withdraw] = Answers<WithdrawFromElection>(static c => (c.Vacancy, c.Node)),
        [ClusterTrigger.CloseFruitless] = [IsVacancy<CloseElection>(static c => c.Vacancy)],
        [ClusterTrigger.Elect] = [IsVacancy<CloseElection>(static c => c.Vacancy)],
        [ClusterTrigger.Renew] = [.. Holds<RenewLeader>(static c => (c.Epoch, c.Node)), .. Renews],
        [ClusterTrigger.Release] =
        [
            .. Holds<ReleaseLeader>(static c => (c.Epoch, c.Node)),
            // What the log of a group that was formed anew says of an earlier generation nobody renews any more.
            Leased<ReleaseLeader>("the leader's agent has not restarted and renewed the lease since it sent the command", static (asked, lease, c) =>
                c.Epoch.Generation == asked.State.Generation && lease.OwnRenewal && lease.RenewedBy.Proposer != asked.Id.Proposer
                    ? new(OutcomeCode.LeaseRenewed, Why.RestartedSinceRelease.Of(c.Node, lease.LastRenewalIndex))
                    : null),
        ],
        [ClusterTrigger.Expire] = [InForce<ExpireLeader>(static c => c.Epoch), .. Expires],
        [ClusterTrigger.Promote] =
        [
            .. Holds<ReportPromoted>(static c => (c.Epoch, c.Node)),
            Leased<ReportPromoted>("the cluster is not a standby cluster", static (asked, _, c) =>
                asked.State.IsStandbyCluster ? new(OutcomeCode.RequestConflict, Why.FollowsAnother.Of(c.Node)) : null),
            Leased<ReportPromoted>("the new timeline continues the recorded timeline history", static (asked, _, c) =>
                ClusterChecks.PromotionProblem(asked.State, c) is { } problem ? new(OutcomeCode.Invalid, problem) : null),
            Leased<ReportPromoted>("the leader has renewed the lease since its election", static (_, lease, c) =>
                lease.OwnRenewal ? null : new(OutcomeCode.NotReady, Why.MayNotWriteYet.Of(c.Node, c.Epoch))),
        ],
        [ClusterTrigger.Checkpoint] =
        [
            .. Holds<ReportCheckpointed>(static c => (c.Epoch, c.Node)),
            Guard.For<ReportCheckpointed>("the checkpoint is not older than the timeline's switch point", static (asked, c) =>
                asked.State.Leadership is Led led && c.CheckpointLsn < led.Promotion.ForkLsn
                    ? new(OutcomeCode.Invalid, Why.CheckpointTooOld.Of(c.CheckpointLsn, led.Promotion.ForkLsn))
                    : null),
        ],
        [ClusterTrigger.Pledge] = [.. Pledges, .. Detached],
        [ClusterTrigger.WithdrawPledges] = Pledges,
        [ClusterTrigger.Block] = Blocks,
        [ClusterTrigger.Unblock] = Blocks,
        [ClusterTrigger.FollowRemote] = [.. Holds<FollowRemote>(static c => (c.Epoch, c.Node)), .. Stopped],
        [ClusterTrigger.ReportStandby] = [.. Holds<ReportStandbyLeader>(static c => (c.Epoch, c.Node)), .. Follows],
        [ClusterTrigger.Upgrade] =
        [
            InForce<CommitUpgrade>(static c => c.Epoch),
            Guard.For<CommitUpgrade>("the upgrade's operation is running, and no switchover or demotion is requested", static (asked, c) =>
                asked.State is { Handover: null, Following: null } state && state.Operation?.Id == c.Upgrade.Id
                    ? null
                    : new(OutcomeCode.RequestConflict, Why.NoOpenUpgrade.Of(c.Upgrade.Id))),
            Guard.For<CommitUpgrade>("the upgrade continues the cluster's data, and the reserve has the shutdown checkpoint", static (asked, c) =>
                c.Upgrade is { NewSystem: not 0 } upgrade && upgrade.OldSystem == asked.State.SystemIdentifier && upgrade.NewSystem != upgrade.OldSystem
                && (upgrade.Reserve is null || upgrade.Proven.Any(member => member.Node == upgrade.Reserve))
                    ? null
                    : new(OutcomeCode.Invalid, Why.NoOpenUpgrade.Of(c.Upgrade.Id))),
        ],
        [ClusterTrigger.RollBack] =
        [
            Guard.For<RollBackUpgrade>("the upgrade is neither finished nor rolled back, and its reserve is a member", static (asked, c) =>
                asked.State is { Following: null, Upgrade: { KeptReserve: { } reserve } upgrade } && upgrade.Id == c.Id
                    && asked.State.Members.ContainsKey(reserve)
                    ? null
                    : new(OutcomeCode.RequestConflict, Why.NoOpenUpgrade.Of(c.Id))),
        ],
    };

    /// <summary>A condition of a command that names an epoch: what another leadership was told counts for nothing.</summary>
    public static Guard InForce<TCommand>(Func<TCommand, Epoch> named)
        where TCommand : Command => Leased<TCommand>("the command names the current epoch", (_, lease, c) =>
            lease.Epoch == named(c) ? null : new(OutcomeCode.StaleEpoch, Why.OtherEpoch.Of(lease.Epoch, named(c))));

    /// <summary>A condition that judges the lease in force.</summary>
    public static Guard Leased<TCommand>(string condition, Func<Asked, LeaderLease, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Lease is { } lease ? refuse(asked, lease, c) : null);

    /// <summary>A stand must speak of the data directory that the node reported last, and of this database cluster.</summary>
    private static ImmutableArray<Guard> Stands =>
    [
        Open<StandForElection>("the candidate's timeline and WAL position are known", static (_, _, c) =>
            c.EndOfWal.IsValid && c.Timeline.IsKnown ? null : new(OutcomeCode.Invalid, Why.PositionUnknown.Of(c.Node, c.Timeline, c.EndOfWal))),
        Open<StandForElection>("the command refers to the data directory that the member last reported", static (asked, _, c) =>
        {
            Incarnation reported = asked.State.Members[c.Node].Report.Incarnation;
            return c.Incarnation != Incarnation.None && reported == c.Incarnation
                ? null
                : new(OutcomeCode.StaleVersion, Why.OtherData.Of(c.Node, c.Incarnation, reported));
        }),
        Open<StandForElection>("the data has the cluster's system identifier", static (asked, _, c) =>
        {
            ulong reported = asked.State.Members[c.Node].Report.SystemIdentifier;
            return reported == asked.State.SystemIdentifier
                ? null
                : new(OutcomeCode.SystemIdentifierMismatch, Why.OtherSystem.Of(c.Node, reported, asked.State.SystemIdentifier));
        }),
    ];

    private static ImmutableArray<Guard> Renews =>
    [
        Leased<RenewLeader>("the feature level supports this form of a renewal", static (asked, _, c) =>
            c.Tag == CommandTag.RenewIdleLeader && asked.State.FeatureLevel < FeatureLevels.IdleLeaseLevel
                ? new(OutcomeCode.FeatureLevel, Why.IdleRenewalsLater.Of(asked.State.FeatureLevel, FeatureLevels.IdleLeaseLevel))
                : null),
        Leased<RenewLeader>("the ttl is positive", static (_, _, c) => c.TtlMs > 0 ? null : new(OutcomeCode.Invalid, Why.LeaseTtl.Of(c.TtlMs))),
        // The log of a group that was formed anew may lack that another node led since: the leadership runs out, and an election finds out who has what.
        Leased<RenewLeader>("the Raft group was not re-created during this lease", static (asked, _, c) =>
            c.Epoch.Generation == asked.State.Generation ? null : new(OutcomeCode.StaleEpoch, Why.EarlierGeneration.Of(c.Epoch, asked.State.Generation))),
        Leased<RenewLeader>("the command refers to the latest renewal",
            static (_, lease, c) => c.LastRenewalIndex == 0 || c.LastRenewalIndex == lease.LastRenewalIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.LeaseRenewed.Of(lease.LastRenewalIndex, c.LastRenewalIndex))),
        Leased<RenewLeader>("no newer renewal from the same agent process was applied", static (asked, lease, c) =>
            asked.IsOvertakenBy(lease.RenewedBy) ? new(OutcomeCode.TooOld, Why.RenewalOvertaken.Of(c.Node, lease.RenewedBy, asked.Id)) : null),
    ];

    private static ImmutableArray<Guard> Expires =>
    [
        Leased<ExpireLeader>("the lease was not renewed in the meantime", static (_, lease, c) => lease.LastRenewalIndex == c.LastRenewalIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.LeaseRenewed.Of(lease.LastRenewalIndex, c.LastRenewalIndex))),
        Leased<ExpireLeader>("an operator forces the expiry of a non-expiring lease, except after start-cluster, and of no other",
            static (asked, lease, c) => (lease.Unbounded, c.Force) switch
        {
            (true, false) when lease.IsParked =>
                asked.State.Settings.ClusterStopped ? new(OutcomeCode.LeaseUnbounded, Why.Parked.Of(lease.Holder)) : null,
            (true, false) => new(OutcomeCode.LeaseUnbounded, Why.Unbounded.Of(lease.Holder)),
            (false, true) => new(OutcomeCode.RequestConflict, Why.Bounded.Of(lease.Holder, lease.TtlMs)),
            _ => null,
        }),
        Leased<ExpireLeader>("for a forced expiry, the leader is not reporting", static (asked, lease, c) =>
            c.Force && asked.State.Members.GetValueOrDefault(lease.Holder) is { Presence: MemberPresence.Alive }
                ? new(OutcomeCode.RequestConflict, Why.HolderReports.Of(lease.Holder))
                : null),
    ];

    private static ImmutableArray<Guard> Pledges =>
    [
        InForce<PledgeDetached>(static c => c.Epoch),
        // Whoever connects again relies on it that no earlier pledge of it can come into force.
        Leased<PledgeDetached>("the leader has sent no heartbeat in the meantime", static (_, lease, c) => lease.LastSignIndex == c.LastSignIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.SignOfLife.Of(lease.Holder, lease.LastSignIndex, c.LastSignIndex))),
        Leased<PledgeDetached>("the feature level supports detach confirmations", static (asked, _, _) => asked.State.FeatureLevel >= FeatureLevels.PledgesLevel
            ? null
            : new(OutcomeCode.FeatureLevel, Why.PledgesLater.Of(asked.State.FeatureLevel, FeatureLevels.PledgesLevel))),
    ];

    private static ImmutableArray<Guard> Blocks =>
    [
        InForce<ReportBlocked>(static c => c.Epoch),
        Leased<ReportBlocked>("the feature level supports reports of blocked commits", static (asked, _, _) => asked.State.FeatureLevel >= FeatureLevels.SyncReasonsLevel
            ? null
            : new(OutcomeCode.FeatureLevel, Why.BlocksLater.Of(asked.State.FeatureLevel, FeatureLevels.SyncReasonsLevel))),
    ];

    private static ImmutableArray<Guard> Detached =>
    [
        Promoted<PledgeDetached>("synchronous fast failover is possible", static (asked, _, _) =>
            ClusterChecks.ArePossible(asked.State)
            && !(asked.State.FeatureLevel >= FeatureLevels.ExtendedLeaseLevel && ClusterChecks.IsLeaseExtended(asked.State))
                ? null
                : new(OutcomeCode.RequestConflict, Why.PledgesOff.Of())),
        Promoted<PledgeDetached>("the standby is in the synchronous set", static (asked, led, c) =>
            asked.State.Sync.Contains(c.Node, c.Incarnation) ? null : new(OutcomeCode.NotReady, Why.PledgeOutsideSet.Of(c.Node, led.Lease.Holder))),
        Promoted<PledgeDetached>("the standby's agent has not restarted and reported since it sent the command", static (asked, _, c) =>
            asked.State.Members.GetValueOrDefault(c.Node)?.LastTouch.Proposer == asked.Id.Proposer
                ? null
                : new(OutcomeCode.LeaseRenewed, Why.RestartedSincePledge.Of(c.Node))),
    ];

    private static ImmutableArray<Guard> Stopped =>
    [
        Leased<FollowRemote>("the command refers to the current demotion request", static (asked, _, c) =>
            asked.State.Following is { HasBegun: false } wanted && wanted.RequestIndex == c.RequestIndex
                ? null
                : new(OutcomeCode.RequestConflict, Why.NobodyToFollow.Of())),
        Promoted<FollowRemote>("the leader's agent has not restarted and renewed the lease since it sent the command", static (asked, led, c) =>
            led.Lease.RenewedBy.Proposer == asked.Id.Proposer
                ? null
                : new(OutcomeCode.LeaseRenewed, Why.RestartedSinceRelease.Of(c.Node, led.Lease.LastRenewalIndex))),
        Promoted<FollowRemote>("the shutdown checkpoint is known and is on the current timeline", static (_, led, c) =>
            c.Timeline == led.Promotion.Timeline && c.ShutdownLsn.IsValid
                ? null
                : new(OutcomeCode.Invalid, Why.NoEnd.Of(c.Timeline, c.ShutdownLsn, led.Promotion.Timeline))),
    ];

    private static ImmutableArray<Guard> Follows =>
    [
        Leased<ReportStandbyLeader>("the cluster is a standby cluster", static (asked, _, _) =>
            asked.State.IsStandbyCluster ? null : new(OutcomeCode.RequestConflict, Why.NobodyToFollow.Of())),
        Leased<ReportStandbyLeader>("the timeline and its history are known",
            static (_, _, c) => WhyNoHistory(c) is { } problem ? new(OutcomeCode.Invalid, problem) : null),
        Leased<ReportStandbyLeader>("the leader has renewed the lease since its election", static (_, lease, c) =>
            lease.OwnRenewal ? null : new(OutcomeCode.NotReady, Why.HolderNotRenewed.Of(c.Node, c.Epoch))),
    ];

    private static Grounds? WhyNoHistory(ReportStandbyLeader c)
    {
        if (!c.Timeline.IsKnown) return Why.NoTimeline.Of();
        TimelineId last = default;
        foreach (TimelineFork fork in c.History)
        {
            if (fork.Timeline <= last || fork.Timeline >= c.Timeline) return Why.HistoryOrder.Of(fork.Timeline, last);
            last = fork.Timeline;
        }
        return null;
    }

    private static ImmutableArray<Guard> Answers<TCommand>(Func<TCommand, (VacancyId Vacancy, NodeName Node)> named)
        where TCommand : Command =>
    [
        IsVacancy<TCommand>(c => named(c).Vacancy),
        Open<TCommand>("the node is a member", (asked, _, c) =>
            asked.State.Members.ContainsKey(named(c).Node) ? null : new(OutcomeCode.UnknownNode, Why.UnknownMember.Of(named(c).Node))),
        Open<TCommand>("no newer response from the same agent process was applied", (asked, vacancy, c) =>
            vacancy.NewestAnswers.TryGetValue(named(c).Node, out CommandId newest) && asked.IsOvertakenBy(newest)
                ? new(OutcomeCode.TooOld, Why.AnswerOvertaken.Of(named(c).Node, newest, asked.Id))
                : null),
    ];

    private static ImmutableArray<Guard> Holds<TCommand>(Func<TCommand, (Epoch Epoch, NodeName Node)> named)
        where TCommand : Command =>
    [
        Leased<TCommand>("the command names the current epoch", (_, lease, c) =>
            lease.Epoch == named(c).Epoch ? null : new(OutcomeCode.StaleEpoch, Why.OtherHoldersEpoch.Of(lease.Epoch, lease.Holder, named(c).Epoch))),
        Leased<TCommand>("the member holds the lease", (_, lease, c) =>
            lease.Holder == named(c).Node ? null : new(OutcomeCode.NotHolder, Why.NotHolder.Of(lease.Holder, named(c).Epoch, named(c).Node))),
    ];

    private static Guard IsVacancy<TCommand>(Func<TCommand, VacancyId> named)
        where TCommand : Command => Open<TCommand>("the command refers to the open leader election", (_, vacancy, c) =>
            vacancy.Id == named(c) ? null : new(OutcomeCode.StaleVacancy, Why.OtherVacancy.Of(vacancy.Id, named(c))));

    private static Guard Open<TCommand>(string condition, Func<Asked, Vacancy, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Vacancy is { } vacancy ? refuse(asked, vacancy, c) : null);

    private static Guard Promoted<TCommand>(string condition, Func<Asked, Led, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Leadership is Led led ? refuse(asked, led, c) : null);
}
