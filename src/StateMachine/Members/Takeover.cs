using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Answers which members can take over from the leader, from their last reports.</summary>
public static class Takeover
{
    /// <summary>The problem that an election would have no winner now.</summary>
    public const string NoCandidateCode = "availability.no-candidate";

    /// <summary>The problem that no replica could be elected even if all of them ran and had caught up.</summary>
    public const string NoEligibleMemberCode = "availability.no-eligible-member";

    /// <summary>How long a candidate gets to catch up before the primary stops, and again to answer in the election, in milliseconds.</summary>
    internal const long CandidateWaitMs = 10_000;

    /// <summary>Judges and ranks every member but the leader.</summary>
    public static TakeoverAssessment Assess(ClusterState state, TakeoverPurpose purpose)
    {
        TakeoverVerdict[] verdicts =
            [.. state.Members.Values.Where(member => member.Name != state.Leader).Select(member => Check(state, member, purpose))];
        if (purpose == TakeoverPurpose.AutomaticFailover) return PredictElection(state, verdicts);
        // A primary that stops sends all its WAL to every standby, so the positions in reports of different ages decide last.
        Lsn? end = purpose == TakeoverPurpose.ManualFailover ? null : new(long.MaxValue);
        return new([.. verdicts.OrderBy(one => CandidacyOf(state, one.Member, end), new CandidateOrder(state, state.Leader, isPlanned: true))
            .ThenByDescending(static one => one.Member.Report.ReachedLsn)]);
    }

    /// <summary>The verdict on one member.</summary>
    public static TakeoverVerdict Judge(ClusterState state, Member member, TakeoverPurpose purpose) => purpose == TakeoverPurpose.AutomaticFailover
        ? Assess(state, purpose).Verdicts.Single(one => one.Member.Name == member.Name)
        : Check(state, member, purpose);

    /// <summary>Whether an election would have a winner other than the leader.</summary>
    public static bool IsFailoverPossible(ClusterState state) => Assess(state, TakeoverPurpose.AutomaticFailover).Best() is not null;

    /// <summary>The state as if an operator had just requested a failover to a member.</summary>
    public static ClusterState WithFailoverTo(ClusterState state, NodeName candidate, bool acceptsDataLoss) => state with
    { Handover = new(HandoverKind.Failover, null, candidate, null, null, long.MaxValue) { AcceptsDataLoss = acceptsDataLoss } };

    /// <summary>The member to which a request would go if the primary were down, or null.</summary>
    public static NodeName? CandidateFor(ClusterState state, HandoverRequest request) =>
        Assess(state, TakeoverPurpose.ManualFailover).Only(request.Candidate).Best();

    /// <summary>Why no member could replace a working leader, or null. A pause and a cluster of one member have their own warnings.</summary>
    public static MemberProblem? Problem(ClusterState state)
    {
        if (state is not { Leadership: Led, Settings: { Pause: false, ClusterStopped: false }, Members.Count: > 1 }) return null;
        TakeoverAssessment now = Assess(state, TakeoverPurpose.AutomaticFailover);
        // Under load, the age of a report alone can look like lag.
        if (now.Best(ObstacleKind.Lag) is not null) return null;
        TakeoverAssessment ever = Assess(state, TakeoverPurpose.InPrinciple);
        return ever.Best() is null && !ever.Verdicts.Any(MayOnlyHaveStopped)
            ? new(NoEligibleMemberCode, $"no member can take over ({ever.Refusals}); remove one of these causes, or add a member")
            : new(NoCandidateCode, $"no member can take over now ({now.Refusals}); 'patroni-raft list' shows what the replicas are doing");
    }

    /// <summary>A synchronous standby may not confirm commits while it stops, and its last report says so.</summary>
    private static bool MayOnlyHaveStopped(TakeoverVerdict verdict) =>
        verdict.Obstacles is [{ Code: TakeoverChecks.NoSyncCode }] && !verdict.Member.Report.Tags.NoStream
        && verdict.Member is not { Presence: MemberPresence.Alive, Report.State: PostgresState.Running };

    /// <summary>The bytes of WAL that a member has received and not yet replayed.</summary>
    public static long ReplayLag(MemberReport report) => report.ReplayLsn.IsValid ? Lsn.Lag(report.ReplayLsn, report.ReachedLsn) : 0;

    private static TakeoverVerdict Check(ClusterState state, Member member, TakeoverPurpose purpose) =>
        new(member, TakeoverChecks.Run(state, member, purpose))
        {
            // An election has its own rule for such a member.
            IsLastResort = purpose != TakeoverPurpose.AutomaticFailover && CollationRules.DiffersFromPrimary(state, member.Name),
        };

    /// <summary>Whether a standby that cannot win still answers with its WAL position, as a candidate with priority 0.</summary>
    private static bool Confirms(ClusterState state, Member member) =>
        member is { Presence: MemberPresence.Alive, Report: { State: PostgresState.Running, Role: PostgresRole.Replica, DiskTrouble: "" } }
        && (state.Sync.Quorum > 0 || (Fitness.RejectsAgent(member.Report) && Fitness.WhyDeclines(member.Report) is null));

    private static TakeoverAssessment PredictElection(ClusterState state, TakeoverVerdict[] verdicts)
    {
        TakeoverAssessment preferred = PredictElection(state, verdicts, withLastResorts: false);
        return preferred.Best() is null && verdicts.Any(one => LeadsOnlyAlone(state, one.Member))
            ? PredictElection(state, verdicts, withLastResorts: true)
            : preferred;
    }

    /// <summary>Whether a member stands with its priority only if no other member can take over.</summary>
    private static bool LeadsOnlyAlone(ClusterState state, Member member) =>
        Fitness.HasRecoveryTarget(state, member.Name) || Fitness.RejectsAgent(member.Report);

    private static TakeoverAssessment PredictElection(ClusterState state, TakeoverVerdict[] verdicts, bool withLastResorts)
    {
        bool MayWin(TakeoverVerdict one) => one.IsEligible && (withLastResorts || !LeadsOnlyAlone(state, one.Member));
        ImmutableSortedDictionary<NodeName, Stand> stands = verdicts
            .Where(one => one.IsEligible || Confirms(state, one.Member))
            .Select(one => MayWin(one)
                ? CandidacyOf(state, one.Member)
                : CandidacyOf(state, one.Member) with { FailoverPriority = 0 })
            .ToImmutableSortedDictionary(static stand => stand.Node, static stand => stand);
        Vacancy vacancy = ExpectedVacancy(state);
        CandidateVerdict[] ranked =
            [.. ElectionRules.Judge(state, vacancy with { Stands = stands.SetItems(vacancy.Stands).RemoveRange(vacancy.Declines.Keys) }).Verdicts];
        return new([.. from one in verdicts
                       let rank = Array.FindIndex(ranked, result => result.Node == one.Member.Name)
                       orderby rank < 0, rank
                       select one.IsEligible && ranked[rank] is { Eligible: false } refused
                           ? one with { Obstacles = [ObstacleOf(refused, one.Member)] }
                           : one]);
    }

    /// <summary>The open election, or the one that would open if the lease expired now.</summary>
    internal static Vacancy ExpectedVacancy(ClusterState state) => state.Vacancy
        ?? new(default, VacancyReason.LeaseExpired, Grounds.None, state.Leader, null, default, state.Lease?.KnownLsn ?? default,
            ImmutableSortedDictionary<NodeName, Stand>.Empty, ImmutableSortedDictionary<NodeName, Decline>.Empty, state.Lease?.Barred ?? [], 0, 0);

    private static TakeoverObstacle ObstacleOf(CandidateVerdict refused, Member member) => new(
        refused.Why.Code is { Length: > 0 } code ? code : "election.declined", refused.Reason,
        refused.Rule == VerdictRule.Lag && member.Report.IsStreaming ? ObstacleKind.Lag : ObstacleKind.Lasting);

    /// <summary>A report has no timeline history, so the recorded one is assumed.</summary>
    internal static Stand CandidacyOf(ClusterState state, Member member, Lsn? endOfWal = null)
    {
        MemberReport report = member.Report;
        Lsn end = endOfWal ?? report.ReachedLsn;
        Promotion? latest = state.LatestPromotion;
        ImmutableArray<TimelineFork> history = latest is { ParentTimeline.IsKnown: true } && latest.ParentTimeline < report.Timeline
            ? [new(latest.ParentTimeline, latest.ForkLsn)]
            : [];
        if (report.Timeline > latest?.Timeline) history = history.Add(new(latest.Timeline, end));
        bool answersFromFiles = Fitness.RejectsAgent(report) || report.Findings.Has(NodeRule.FollowUnresponsive.Id);
        return new(default, member.Name, report.Incarnation, report.Timeline, end.As<ProvenEnd>(),
            answersFromFiles ? default : new(end.Value - (ulong)ReplayLag(report)),
            report.Tags.FailoverPriority, history, 0)
        { Continuity = report.IsReverted ? DataContinuity.Reverted : DataContinuity.Continuous };
    }
}
