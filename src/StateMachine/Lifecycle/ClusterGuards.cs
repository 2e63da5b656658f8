using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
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
            Leased<ReleaseLeader>("no later life of the holder's agent renewed, which may have started PostgreSQL again", static (asked, lease, c) =>
                c.Epoch.Generation == asked.State.Generation && lease.OwnRenewal && lease.RenewedBy.Proposer != asked.Id.Proposer
                    ? new(OutcomeCode.LeaseRenewed, Why.RestartedSinceRelease.Of(c.Node, lease.LastRenewalIndex))
                    : null),
        ],
        [ClusterTrigger.Expire] = [InForce<ExpireLeader>(static c => c.Epoch), .. Expires],
        [ClusterTrigger.Promote] =
        [
            .. Holds<ReportPromoted>(static c => (c.Epoch, c.Node)),
            Leased<ReportPromoted>("the cluster follows nobody", static (asked, _, c) =>
                asked.State.IsStandbyCluster ? new(OutcomeCode.RequestConflict, Why.FollowsAnother.Of(c.Node)) : null),
            Leased<ReportPromoted>("its timeline grows out of the newest recorded promotion", static (asked, _, c) =>
                ClusterStateMachine.PromotionProblem(asked.State, c) is { } problem ? new(OutcomeCode.Invalid, problem) : null),
            Leased<ReportPromoted>("the holder has renewed since it was elected", static (_, lease, c) =>
                lease.OwnRenewal ? null : new(OutcomeCode.NotReady, Why.MayNotWriteYet.Of(c.Node, c.Epoch))),
        ],
        [ClusterTrigger.Checkpoint] =
        [
            .. Holds<ReportCheckpointed>(static c => (c.Epoch, c.Node)),
            Guard.For<ReportCheckpointed>("the checkpoint lies behind the fork of its timeline", static (asked, c) =>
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
    };

    /// <summary>A condition of a command that names an epoch: what another leadership was told counts for nothing.</summary>
    public static Guard InForce<TCommand>(Func<TCommand, Epoch> named)
        where TCommand : Command => Leased<TCommand>("its epoch is in force", (_, lease, c) =>
            lease.Epoch == named(c) ? null : new(OutcomeCode.StaleEpoch, Why.OtherEpoch.Of(lease.Epoch, named(c))));

    /// <summary>A condition that judges the lease in force.</summary>
    public static Guard Leased<TCommand>(string condition, Func<Asked, LeaderLease, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Lease is { } lease ? refuse(asked, lease, c) : null);

    /// <summary>A stand must speak of the data directory that the node reported last, and of this database cluster.</summary>
    private static ImmutableArray<Guard> Stands =>
    [
        Open<StandForElection>("its position is known", static (_, _, c) =>
            c.EndOfWal.IsValid && c.Timeline.IsKnown ? null : new(OutcomeCode.Invalid, Why.PositionUnknown.Of(c.Node, c.Timeline, c.EndOfWal))),
        Open<StandForElection>("it speaks of the data that the node reported last", static (asked, _, c) =>
        {
            Incarnation reported = asked.State.Members[c.Node].Report.Incarnation;
            return c.Incarnation != Incarnation.None && reported == c.Incarnation
                ? null
                : new(OutcomeCode.StaleVersion, Why.OtherData.Of(c.Node, c.Incarnation, reported));
        }),
        Open<StandForElection>("they are the cluster's", static (asked, _, c) =>
        {
            ulong reported = asked.State.Members[c.Node].Report.SystemIdentifier;
            return reported == asked.State.SystemIdentifier
                ? null
                : new(OutcomeCode.SystemIdentifierMismatch, Why.OtherSystem.Of(c.Node, reported, asked.State.SystemIdentifier));
        }),
    ];

    private static ImmutableArray<Guard> Renews =>
    [
        Leased<RenewLeader>("the lease has a term", static (_, _, c) => c.TtlMs > 0 ? null : new(OutcomeCode.Invalid, Why.LeaseTtl.Of(c.TtlMs))),
        // The log of a group that was formed anew may lack that another node led since: the leadership runs out, and an election finds out who has what.
        Leased<RenewLeader>("the group was not formed anew since", static (asked, _, c) =>
            c.Epoch.Generation == asked.State.Generation ? null : new(OutcomeCode.StaleEpoch, Why.EarlierGeneration.Of(c.Epoch, asked.State.Generation))),
        Leased<RenewLeader>("it follows the renewal that the holder knew",
            static (_, lease, c) => c.LastRenewalIndex == 0 || c.LastRenewalIndex == lease.LastRenewalIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.LeaseRenewed.Of(lease.LastRenewalIndex, c.LastRenewalIndex))),
        Leased<RenewLeader>("no newer renewal of the same life of the holder's agent came before it", static (asked, lease, c) =>
            asked.IsOvertakenBy(lease.RenewedBy) ? new(OutcomeCode.TooOld, Why.RenewalOvertaken.Of(c.Node, lease.RenewedBy, asked.Id)) : null),
    ];

    private static ImmutableArray<Guard> Expires =>
    [
        Leased<ExpireLeader>("it was not renewed since", static (_, lease, c) => lease.LastRenewalIndex == c.LastRenewalIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.LeaseRenewed.Of(lease.LastRenewalIndex, c.LastRenewalIndex))),
        Leased<ExpireLeader>("a lease without end is taken back by an operator, and no other is", static (_, lease, c) => (lease.Unbounded, c.Force) switch
        {
            (true, false) => new(OutcomeCode.LeaseUnbounded, Why.Unbounded.Of(lease.Holder)),
            (false, true) => new(OutcomeCode.RequestConflict, Why.Bounded.Of(lease.Holder, lease.TtlMs)),
            _ => null,
        }),
        Leased<ExpireLeader>("its holder does not report then", static (asked, lease, c) =>
            c.Force && asked.State.Members.GetValueOrDefault(lease.Holder) is { Presence: MemberPresence.Alive }
                ? new(OutcomeCode.RequestConflict, Why.HolderReports.Of(lease.Holder))
                : null),
    ];

    private static ImmutableArray<Guard> Pledges =>
    [
        InForce<PledgeDetached>(static c => c.Epoch),
        // Whoever connects again relies on it that no earlier pledge of it can come into force.
        Leased<PledgeDetached>("the holder gave no sign of life since", static (_, lease, c) => lease.LastSignIndex == c.LastSignIndex
            ? null
            : new(OutcomeCode.LeaseRenewed, Why.SignOfLife.Of(lease.Holder, lease.LastSignIndex, c.LastSignIndex))),
        Leased<PledgeDetached>("every member knows of pledges", static (asked, _, _) => asked.State.FeatureLevel >= ClusterStateMachine.PledgesLevel
            ? null
            : new(OutcomeCode.FeatureLevel, Why.PledgesLater.Of(asked.State.FeatureLevel, ClusterStateMachine.PledgesLevel))),
    ];

    private static ImmutableArray<Guard> Blocks =>
    [
        InForce<ReportBlocked>(static c => c.Epoch),
        Leased<ReportBlocked>("every member knows of it", static (asked, _, _) => asked.State.FeatureLevel >= ClusterStateMachine.SyncReasonsLevel
            ? null
            : new(OutcomeCode.FeatureLevel, Why.BlocksLater.Of(asked.State.FeatureLevel, ClusterStateMachine.SyncReasonsLevel))),
    ];

    private static ImmutableArray<Guard> Detached =>
    [
        Promoted<PledgeDetached>("a failover without waiting for the lease is possible", static (asked, _, _) =>
            PledgeRules.ArePossible(asked.State) ? null : new(OutcomeCode.RequestConflict, Why.PledgesOff.Of())),
        Promoted<PledgeDetached>("the standby is in the synchronous set", static (asked, led, c) =>
            asked.State.Sync.Contains(c.Node, c.Incarnation) ? null : new(OutcomeCode.NotReady, Why.PledgeOutsideSet.Of(c.Node, led.Lease.Holder))),
        Promoted<PledgeDetached>("no later life of its agent reported, which may have connected it again", static (asked, _, c) =>
            asked.State.Members.GetValueOrDefault(c.Node)?.LastTouch.Proposer == asked.Id.Proposer
                ? null
                : new(OutcomeCode.LeaseRenewed, Why.RestartedSincePledge.Of(c.Node))),
    ];

    private static ImmutableArray<Guard> Stopped =>
    [
        Leased<FollowRemote>("the wish to follow another is the newest", static (asked, _, c) =>
            asked.State.Following is { HasBegun: false } wanted && wanted.RequestIndex == c.RequestIndex
                ? null
                : new(OutcomeCode.RequestConflict, Why.NobodyToFollow.Of())),
        Promoted<FollowRemote>("no later life of the holder's agent renewed, which may have started PostgreSQL again", static (asked, led, c) =>
            led.Lease.RenewedBy.Proposer == asked.Id.Proposer
                ? null
                : new(OutcomeCode.LeaseRenewed, Why.RestartedSinceRelease.Of(c.Node, led.Lease.LastRenewalIndex))),
        Promoted<FollowRemote>("what the cluster acknowledged ends there", static (_, led, c) =>
            c.Timeline == led.Promotion.Timeline && c.ShutdownLsn.IsValid
                ? null
                : new(OutcomeCode.Invalid, Why.NoEnd.Of(c.Timeline, c.ShutdownLsn, led.Promotion.Timeline))),
    ];

    private static ImmutableArray<Guard> Follows =>
    [
        Leased<ReportStandbyLeader>("the cluster follows another", static (asked, _, _) =>
            asked.State.IsStandbyCluster ? null : new(OutcomeCode.RequestConflict, Why.NobodyToFollow.Of())),
        Leased<ReportStandbyLeader>("its timeline and the history of it are known",
            static (_, _, c) => WhyNoHistory(c) is { } problem ? new(OutcomeCode.Invalid, problem) : null),
        Leased<ReportStandbyLeader>("the holder has renewed since it was elected", static (_, lease, c) =>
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
        Open<TCommand>("no newer answer of the same life of its agent came before it", (asked, vacancy, c) =>
            vacancy.NewestAnswers.TryGetValue(named(c).Node, out CommandId newest) && asked.IsOvertakenBy(newest)
                ? new(OutcomeCode.TooOld, Why.AnswerOvertaken.Of(named(c).Node, newest, asked.Id))
                : null),
    ];

    private static ImmutableArray<Guard> Holds<TCommand>(Func<TCommand, (Epoch Epoch, NodeName Node)> named)
        where TCommand : Command =>
    [
        Leased<TCommand>("its epoch is in force", (_, lease, c) =>
            lease.Epoch == named(c).Epoch ? null : new(OutcomeCode.StaleEpoch, Why.OtherHoldersEpoch.Of(lease.Epoch, lease.Holder, named(c).Epoch))),
        Leased<TCommand>("the node holds it", (_, lease, c) =>
            lease.Holder == named(c).Node ? null : new(OutcomeCode.NotHolder, Why.NotHolder.Of(lease.Holder, named(c).Epoch, named(c).Node))),
    ];

    private static Guard IsVacancy<TCommand>(Func<TCommand, VacancyId> named)
        where TCommand : Command => Open<TCommand>("it speaks of the open vacancy", (_, vacancy, c) =>
            vacancy.Id == named(c) ? null : new(OutcomeCode.StaleVacancy, Why.OtherVacancy.Of(vacancy.Id, named(c))));

    private static Guard Open<TCommand>(string condition, Func<Asked, Vacancy, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Vacancy is { } vacancy ? refuse(asked, vacancy, c) : null);

    private static Guard Promoted<TCommand>(string condition, Func<Asked, Led, TCommand, Refusal?> refuse)
        where TCommand : Command => Guard.For<TCommand>(condition, (asked, c) => asked.State.Leadership is Led led ? refuse(asked, led, c) : null);
}
