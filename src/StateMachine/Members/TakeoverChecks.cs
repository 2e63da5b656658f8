using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>The checks that judge one member by its last report.</summary>
internal static class TakeoverChecks
{
    internal const string NoSyncCode = "member.nosync";

    private const TakeoverPurpose Requested = TakeoverPurpose.ManualFailover | TakeoverPurpose.Switchover;
    private const TakeoverPurpose Now = Requested | TakeoverPurpose.AutomaticFailover, Always = Now | TakeoverPurpose.InPrinciple;

    private static readonly Check[] Table =
    [
        new("member.absent", Now, static (_, member) => member.Presence != MemberPresence.Alive ? "the agent is not reporting" : null),
        new("member.maintenance", Requested, InMaintenance),
        new("member.diverged", Now, static (state, member) =>
            DataVerdict.Of(state, member.Name).Revokes(DataUse.Stand)?.Finding is { } found
                ? $"its data {found.Summary}; see the problem {found.Code}"
                : null),
        new("member.stopped", Now, IsStopped),
        new("member.not-replica", Now, IsNoReplica, ObstacleKind.Reconnection),
        new("member.non-voter", Always, static (state, member) => NonVoterRules.WhyNotPromoted(state, member.Name)),
        new("member.declines", Always, static (state, member) => Fitness.WhyDeclines(member.Report, Fitness.IsLastResort(state, member.Name))),
        // Such a member restarts before it stands in an election, so it stays a candidate once the leader is gone.
        new("member.logins-fail", Now, static (state, member) =>
            state.Leadership is Led && RehearsalRules.LoginsFail(member.Report) ? "all new logins to its PostgreSQL fail" : null),
        new("member.refuses-agent", Now, static (state, member) =>
            Fitness.RejectsAgent(member.Report) && !Fitness.MayLeadWithoutSql(state, member.Name)
            ? $"PostgreSQL rejects the agent; see the problem {ProblemCodes.RefusesAgent}"
            : null),
        new("member.recovery-target", Requested, static (state, member) =>
            state.Leadership is Led && Fitness.HasRecoveryTarget(state, member.Name)
            ? "PostgreSQL runs with a recovery target; restart the member first, which removes the target"
            : null),
        new("member.foreign-connection", TakeoverPurpose.Switchover, HasForeignConnection),
        new("member.rejects-standbys", TakeoverPurpose.Switchover, RehearsalRules.WhyCommitsWouldBlock),
        new(NoSyncCode, TakeoverPurpose.InPrinciple, IsNeverSynchronous),
        new("member.not-streaming", TakeoverPurpose.Switchover, IsNotStreaming, ObstacleKind.Reconnection),
        new("member.timeline", Requested, IsOnOtherTimeline, ObstacleKind.Reconnection),
        new("member.no-position", TakeoverPurpose.AutomaticFailover,
            static (_, member) => member.Report.Timeline.IsKnown ? null : "PostgreSQL has not reported its WAL position"),
        new("member.unsafe", Requested, static (state, member) => ElectionRefusal(state, member)?.Why.Sentence),
        new("member.shutdown-lsn", TakeoverPurpose.ManualFailover, LacksShutdownCheckpoint),
        // A standby that confirms every commit has them all, although its report can be older than the primary's.
        new("member.lag", TakeoverPurpose.Switchover,
            static (state, member) => state.Sync.Quorum == 0 && IsSynchronous(state, member) ? null : Lags(state, member), ObstacleKind.Lag),
        new("member.lag", TakeoverPurpose.ManualFailover, static (state, member) => IsSynchronous(state, member) ? null : Lags(state, member), ObstacleKind.Lag),
    ];

    public static ImmutableArray<TakeoverObstacle> Run(ClusterState state, Member member, TakeoverPurpose purpose)
    {
        ImmutableArray<TakeoverObstacle> found = [];
        foreach (Check check in Table)
            if (check.Purposes.HasFlag(purpose) && check.Why(state, member) is { } reason) found = found.Add(new(check.Code, reason, check.Kind));
        return found;
    }

    private static string? InMaintenance(ClusterState state, Member member) =>
        Fitness.IsWanted(state, member.Name) ? null : member.Maintenance?.After("the member was put into node maintenance");

    /// <summary>A standby whose start waits for the archive can continue once an operator has accepted the loss.</summary>
    private static string? IsStopped(ClusterState state, Member member) => member.Report.State == PostgresState.Running || IsStartedByRequest(state, member)
        || (state.Leadership is not Led && Fitness.AcceptsDataLoss(state, member.Name)
            && member.Report.Findings.Has(ProblemCodes.RestoreHangs))
            ? null
            : member.Fence is null ? "PostgreSQL is not running" : "PostgreSQL is not running, because the member is manually fenced";

    private static string? IsNoReplica(ClusterState state, Member member) =>
        member.Report.Role != PostgresRole.Replica && !IsStartedByRequest(state, member) ? "the member is not a replica yet" : null;

    /// <summary>
    /// A server can be stopped after a restore by hand, or because it had to stay out of the election. The request
    /// starts it.
    /// </summary>
    private static bool IsStartedByRequest(ClusterState state, Member member) => member.Report.SystemIdentifier == state.SystemIdentifier
        && (state.Restored is not null
            ? Fitness.IsWanted(state, member.Name)
            : Fitness.IsLastResort(state, member.Name)
                && (member.Report.Tags.FailoverPriority <= 0 || DataVerdict.Of(state, member.Name).StandsAsLastResort));

    private static string? IsNeverSynchronous(ClusterState state, Member member) =>
        state.Sync.Leader is not null && !IsSynchronous(state, member)
        && member.Report is { CanBeSynchronous: false } or { Tags.NoStream: true }
            ? "nosync or nostream is set, and only a synchronous standby can be elected"
            : null;

    private static string? HasForeignConnection(ClusterState state, Member member) =>
        state is { Leadership: Led, Sync.Leader: not null } && member.Connection is { Verdict: ConnectionVerdict.Foreign }
            ? $"another server or tool replicates under its name; see the problem {ProblemCodes.ForeignConnection}"
            : null;

    private static string? IsNotStreaming(ClusterState state, Member member) => member.Report.ReplicationState switch
    {
        ReplicationState.Streaming => null,
        ReplicationState.Untrusted => "the member is streaming, but its WAL is not known to match the leader's history",
        _ when member.Report.State == PostgresState.Running && Fitness.HasUnknownReplication(member.Report) =>
            "the member is not known to stream from the leader",
        _ => "the member is not streaming from the leader",
    };

    private static string? IsOnOtherTimeline(ClusterState state, Member member) =>
        IsJudgedByElection(state, member) ? null
        : state.Leadership is Led { Promotion.Timeline: { IsKnown: true } timeline } && member.Report.Timeline is var own && own != timeline
            ? $"the member is on timeline {own}, {(own < timeline ? "behind" : "ahead of")} the leader's timeline {timeline}"
            : Fitness.OffLineage(state, member.Report.Timeline, null)?.Why.Sentence;

    private static bool IsJudgedByElection(ClusterState state, Member member) => IsStartedByRequest(state, member)
        || (state is { FeatureLevel: >= FeatureLevels.WayOutLevel, Vacancy: { } vacancy }
            && (vacancy.Stands.ContainsKey(member.Name) || Fitness.AcceptsDataLoss(state, member.Name)));

    /// <summary>Only a candidacy has the timeline history. A report shows the timeline that replay has reached.</summary>
    private static (VerdictRule Rule, Grounds Why)? ElectionRefusal(ClusterState state, Member member) =>
        Fitness.Refusal(state, member.Name, member.Report.Incarnation) ?? (state.Vacancy?.Stands.GetValueOrDefault(member.Name) is { } stand
            ? SupersedingRules.Refusal(state, state.Vacancy, stand) ?? Lineages.Unexplained(state, stand)
            : null);

    private static string? LacksShutdownCheckpoint(ClusterState state, Member member) => state.Vacancy?.Stands.GetValueOrDefault(member.Name) is { } stand
        ? ElectionRules.ShutdownRefusal(state, state.Vacancy, stand)?.Why.Sentence
        : null;

    private static bool IsSynchronous(ClusterState state, Member member) => state.Sync.Contains(member.Name, member.Report.Incarnation);

    private static string? Lags(ClusterState state, Member member) =>
        Lsn.Lag(member.Report.ReachedLsn, state.Lease?.KnownLsn ?? default) is var lag && lag > state.Settings.MaximumLagOnFailover
            ? $"replication lag is {lag} bytes; maximum_lag_on_failover is {state.Settings.MaximumLagOnFailover}"
            : null;

    private sealed record Check(string Code, TakeoverPurpose Purposes, Func<ClusterState, Member, string?> Why, ObstacleKind Kind = ObstacleKind.Lasting);
}
