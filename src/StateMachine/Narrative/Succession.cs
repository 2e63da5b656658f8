using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>The failover that follows unless the leader renews its lease again.</summary>
/// <param name="Candidate">The member that is expected to win, judged by the latest reports; null when no member can be elected.</param>
/// <param name="InMs">Milliseconds until the lease expires.</param>
public sealed record ExpectedFailover(NodeName? Candidate, long InMs);

/// <summary>Predicts the failover of a leader that has stopped renewing its lease.</summary>
public static class Succession
{
    private const long LongestDelayMs = 2_000;

    /// <summary>The expected failover; null while the lease is renewed in time, and when its age is not known.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="leaseAgeMs">Time since the last renewal on one node's monotonic clock, so that a wrong wall clock causes no false alarm.</param>
    public static ExpectedFailover? Of(ClusterState state, long? leaseAgeMs)
    {
        if (state.Leadership is not Led { Lease: { Unbounded: false } lease } led || leaseAgeMs is not { } age
            || age <= state.Settings.RenewalIntervalMs + Math.Min(state.Settings.RetryTimeoutMs, LongestDelayMs)) return null;
        return new(state.Settings.Pause ? null : Candidate(state, led), Math.Max(0, lease.TtlMs - age));
    }

    /// <summary>The problem of a leader that has stopped renewing its lease, and whose last report may be untrue; null otherwise.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="leaseAgeMs">Time since the last renewal, as for <see cref="Of"/>.</param>
    public static MemberProblem? Problem(ClusterState state, long leaseAgeMs) => Of(state, leaseAgeMs) is { } failover
        ? new(ProblemCodes.LeaseOverdue, $"the leader has not renewed its lease for {leaseAgeMs / 1000} s and may be down; {Describe(state, failover)}")
        : null;

    /// <summary>Why a member could not take over, or null. Once the primary is lost, the rules are those of an election and not of a switchover.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="member">The member.</param>
    /// <param name="isLeaderLost">Whether the leader is known to be lost for a reason that the state does not show.</param>
    public static string? WhyUnfit(ClusterState state, Member member, bool isLeaderLost)
    {
        TimelineId timeline = (state.Leadership as Led)?.Promotion.Timeline ?? default;
        bool primaryRuns = !isLeaderLost && state.Leader is { } leader
            && state.Members.GetValueOrDefault(leader) is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running };
        return SwitchoverRules.WhyUnfit(isLeaderLost ? ForElection(state) : state, member, timeline, primaryRuns);
    }

    /// <summary>The sentence that says which member takes over, and when.</summary>
    internal static string Describe(ClusterState state, ExpectedFailover failover)
    {
        string when = failover.InMs > 0 ? $"in {(failover.InMs + 999) / 1000} s" : "now";
        string unless = state.FailsafeTopology.IsEmpty ? "" : ", unless failsafe mode keeps the primary";
        return failover.Candidate is { } candidate ? $"{candidate} is expected to take over when the lease expires {when}{unless}"
            : $"the lease expires {when}{unless}, and {(state.Settings.Pause ? "the cluster is paused" : "no replica can take over")}";
    }

    /// <summary>Whether too few synchronous standbys run for an election to find the one with all acknowledged commits.</summary>
    internal static bool LacksStandbys(ClusterState state) => state.Sync.Quorum > 0 && state.Sync.Quorum >= state.Sync.Standbys.Count(standby =>
        state.Members.GetValueOrDefault(standby.Node) is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running });

    private static NodeName? Candidate(ClusterState state, Led led)
    {
        if (LacksStandbys(state)) return null;
        NodeName? Best(ClusterState among) => SwitchoverRules.Choose(ForElection(among), led.Lease.Holder, null, led.Promotion.Timeline, false, null).Candidate;
        // A member in maintenance is elected when no other can be.
        return Best(state) ?? Best(state with
        {
            Members = state.Members.SetItems(state.Members.Select(static pair => KeyValuePair.Create(pair.Key, pair.Value with { Maintenance = null }))),
        });
    }

    /// <summary>An election does not apply <c>maximum_lag_on_failover</c> to synchronous standbys, nor in a standby cluster.</summary>
    private static ClusterState ForElection(ClusterState state) =>
        state.Sync.Leader is not null || state.IsStandbyCluster ? SwitchoverRules.WithoutLag(state) : state;
}
