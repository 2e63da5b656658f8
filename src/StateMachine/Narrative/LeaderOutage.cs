using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>A leader that holds its lease, but is not known to serve clients.</summary>
/// <param name="Headline">The outage and its cause.</param>
/// <param name="Outlook">What happens next. Can be empty.</param>
internal sealed record LeaderOutage(string Headline, string Outlook = "")
{
    /// <summary>The outage of a promoted leader, or null if the leader serves.</summary>
    public static LeaderOutage? Of(ClusterState state, ImmutableArray<Condition> conditions, long? leaseAgeMs)
    {
        NodeName leader = state.Leader!.Value;
        string stopped = state.IsStandbyCluster ? "" : "writes have stopped: ";
        if (state.Settings.ClusterStopped)
            return new($"{stopped}the cluster was stopped with stop-cluster", "To start it, run 'patroni-raft start-cluster'.");
        if (state.Restored is { } restored)
        {
            return new($"{stopped}the data of {restored.Name} was restored",
                "The cluster waits until an operator keeps or undoes the restore.");
        }
        if (Holder(state) is not { Presence: MemberPresence.Alive, Report: var report }) return WhenAbsent(state, leader, stopped);
        // The last report counts for a whole ttl, and this lease does not expire.
        if (Succession.IsOverdue(state, leaseAgeMs))
            return new($"the leader {leader} has not renewed its lease for {leaseAgeMs / 1000} s, and may be down");
        if (report.State != PostgresState.Running)
        {
            return new($"{stopped}the PostgreSQL state on the leader {leader} is '{EventSentences.Words(report.State.ToString())}'",
                StaysStopped(state) ? "The cluster is paused, so the agent does not start PostgreSQL, and no failover follows." : "");
        }
        if (state is { Settings.Pause: true, IsStandbyCluster: false } && report.Role == PostgresRole.Replica)
        {
            return new($"{stopped}PostgreSQL on the leader {leader} runs as a standby",
                "The cluster is paused, so the agent does not promote it.");
        }
        return BlockingProblem(conditions, leader) is { } problem ? new($"{stopped}{problem.Describe()}") : null;
    }

    /// <summary>The absent holder of a non-expiring lease, unless a replica proves that its PostgreSQL runs.</summary>
    public static NodeName? LostHolder(ClusterState state) =>
        state is { Leadership: Led { Lease.Unbounded: true }, Settings.ClusterStopped: false }
        && Holder(state) is not { Presence: MemberPresence.Alive } && !DirectReplicas(state).Any(IsConnected)
            ? state.Leader
            : null;

    /// <summary>Whether the leader's PostgreSQL is down, and a pause keeps the agent from starting it.</summary>
    public static bool StaysStopped(ClusterState state) =>
        state is { Leadership: Led, Settings: { Pause: true, ClusterStopped: false }, HoldsPrimary: false }
        && state.Handover is not { ScheduledAtUnixMs: null }
        && Holder(state) is
        {
            Presence: MemberPresence.Alive, Fence: null,
            Report.State: PostgresState.Stopped or PostgresState.Crashed or PostgresState.StartFailed,
        };

    /// <summary>The leader as a member, or null.</summary>
    public static Member? Holder(ClusterState state) => state.Leader is { } leader ? state.Members.GetValueOrDefault(leader) : null;

    /// <summary>During a pause, PostgreSQL outlives its agent. Only the replicas show whether it still runs.</summary>
    private static LeaderOutage WhenAbsent(ClusterState state, NodeName leader, string stopped)
    {
        if (state.Lease!.IsParked)
        {
            return new($"{stopped}the leader {leader} has not returned after start-cluster",
                $"A leader election starts {LeaderLease.ReturnMs / 1000} s after start-cluster.");
        }
        if (!state.Lease.Unbounded)
            return new($"the leader {leader} is not reporting", "A leader election starts when its lease expires.");
        if (DirectReplicas(state).FirstOrDefault(IsConnected) is { } replica)
        {
            return new($"the agent of the leader {leader} is not reporting, but {replica.Name} still streams from its PostgreSQL",
                $"No switchover or failover is possible. Start the agent on {leader}.");
        }
        string outlook = "No automatic failover follows, because the lease of a cluster pause does not expire. "
            + $"If {leader} is only cut off, its PostgreSQL may still run.";
        return DirectReplicas(state).Any()
            ? new($"{stopped}the leader {leader} is not reporting, and no replica streams from it", outlook)
            : new($"the leader {leader} is not reporting, and the state of its PostgreSQL is unknown", outlook);
    }

    private static Condition? BlockingProblem(ImmutableArray<Condition> conditions, NodeName leader) => conditions.FirstOrDefault(one =>
        one is { IsMemberProblem: true, Code: ProblemCodes.Stalled or ProblemCodes.CommitsBlocked } && one.Members.Contains(leader));

    private static IEnumerable<Member> DirectReplicas(ClusterState state) => state.Members.Values.Where(member =>
        member is { Presence: MemberPresence.Alive, Report: { State: PostgresState.Running, Tags.NoStream: false } }
        && WalSources.Of(state, member.Name, member.Report.Tags.ReplicateFrom, state.Leader!.Value) == state.Leader);

    /// <summary>A WAL receiver notices a lost host only after its timeout, and the agent's probe notices it sooner.</summary>
    private static bool IsConnected(Member replica) =>
        replica.Report is { ReplicationState: ReplicationState.Streaming or ReplicationState.Untrusted, CannotReachLeader: false };
}
