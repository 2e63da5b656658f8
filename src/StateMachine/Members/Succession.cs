using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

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
        if (state.Leadership is not Led { Lease: { Unbounded: false } lease } || leaseAgeMs is not { } age || !IsOverdue(state, age))
            return null;
        return new(Takeover.Assess(state, TakeoverPurpose.AutomaticFailover).Best(), Math.Max(0, lease.TtlMs - age));
    }

    /// <summary>Whether a working leader would have renewed a lease of that age.</summary>
    internal static bool IsOverdue(ClusterState state, long? leaseAgeMs) =>
        leaseAgeMs > state.Settings.RenewalIntervalMs + Math.Min(state.Settings.RetryTimeoutMs, LongestDelayMs);

    /// <summary>The problem of a leader that has stopped renewing its lease, and whose last report may be untrue; null otherwise.</summary>
    /// <param name="state">The replicated state.</param>
    /// <param name="leaseAgeMs">Time since the last renewal, as for <see cref="Of"/>.</param>
    public static MemberProblem? Problem(ClusterState state, long leaseAgeMs) => Of(state, leaseAgeMs) is { } failover
        ? new(ProblemCodes.LeaseOverdue, $"the leader has not renewed its lease for {leaseAgeMs / 1000} s and may be down; {Describe(state, failover)}")
        : null;

    /// <summary>Why a member could not take over, or null. Once the primary is lost, the rules are those of an election and not of a switchover.</summary>
    public static TakeoverObstacle? ObstacleOf(ClusterState state, Member member, bool isLeaderLost)
    {
        // A standby cannot stream from a primary that is down or out of reach, and a failover does not ask that of it.
        bool primaryRuns = !isLeaderLost && !member.Report.CannotReachLeader && state.Leader is { } leader
            && state.Members.GetValueOrDefault(leader) is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running };
        TakeoverPurpose purpose = primaryRuns ? TakeoverPurpose.Switchover
            : isLeaderLost && !state.Settings.Pause ? TakeoverPurpose.AutomaticFailover : TakeoverPurpose.ManualFailover;
        return Takeover.Judge(state, member, purpose).Obstacle();
    }

    /// <summary>The sentence that says which member takes over, and when.</summary>
    internal static string Describe(ClusterState state, ExpectedFailover failover)
    {
        string when = failover.InMs > 0 ? $"in {(failover.InMs + 999) / 1000} s" : "now";
        string unless = state.FailsafeTopology.IsEmpty ? "" : ", unless failsafe mode keeps the primary";
        return failover.Candidate is { } candidate ? $"{candidate} is expected to take over when the lease expires {when}{unless}"
            : $"the lease expires {when}{unless}, and {(state.Settings.Pause ? "the cluster is paused" : "no replica can take over")}";
    }
}
