using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>The situation while no voter knows a Raft leader. The replicated state is then the past.</summary>
public static class LostQuorum
{
    /// <summary>Why no member can take over, whatever it reported last.</summary>
    public static TakeoverObstacle Obstacle { get; } = new(ProblemCodes.NoQuorum, "the Raft group has no quorum", ObstacleKind.Lasting);

    /// <summary>Null if a voter knows a Raft leader, or if the voters are unknown.</summary>
    internal static Situation? Of(ClusterState state, ImmutableArray<VoterHealth> voters, long? leaseAgeMs, bool mayBeFailsafe)
    {
        if (voters.IsEmpty || voters.Any(static voter => voter.SeesLeader)) return null;
        int answering = voters.Count(static voter => voter.Answers), needed = voters.Length / 2 + 1;
        int notChecked = voters.Count(static voter => voter.NotChecked is not null);
        ImmutableArray<string> reasons = [.. voters.Select(Describe)];
        // force-new-cluster can lose data, so only a voter's own word that it has no Raft leader justifies that advice.
        if (answering == 0 || (answering < needed && answering + notChecked >= needed))
        {
            return new(SituationKind.NoQuorum, $"the quorum was not checked, because only {answering} of {voters.Length} voters "
                + "could be asked. Run this command on a voter", reasons);
        }
        string writes = Writes(state, leaseAgeMs, mayBeFailsafe, mayBeCutOff: voters.Length - answering >= needed);
        if (state is { Lease: { Unbounded: true, Holder: var holder }, Settings.ClusterStopped: false, IsStandbyCluster: false }
            && voters.Any(voter => voter is { Answers: false, NotChecked: null } && voter.Name == holder.Value))
            writes += $". {holder} is unreachable, so writes have stopped unless its PostgreSQL still runs";
        if (answering >= needed)
        {
            return new(SituationKind.NoQuorum, $"there is no Raft leader, although {answering} of {voters.Length} voters are reachable. "
                + $"If this lasts longer than a Raft election, check the network between the Raft ports{writes}", reasons);
        }
        return new(SituationKind.NoQuorum,
            $"the Raft group has no quorum: {answering} of {voters.Length} voters are reachable and {needed} are needed, "
                + $"so no failover is possible{writes}",
            reasons.Add("start or reconnect the missing voters. If they are permanently lost, recover on one surviving node with "
                + "'patroni-raft raft force-new-cluster'; see docs/membership.md"));
    }

    private static string Describe(VoterHealth voter) => voter.NotChecked is { } cause
        ? $"{voter.Name} was not checked: {cause}"
        : $"{voter.Name} {(voter.Answers ? "is reachable, but sees no Raft leader" : "is unreachable")}";

    /// <summary>The end of the headline. A node cannot tell voters that are down from a majority that it cannot reach.</summary>
    private static string Writes(ClusterState state, long? leaseAgeMs, bool mayBeFailsafe, bool mayBeCutOff)
    {
        string stopped = state.IsStandbyCluster ? ""
            : $". Writes have stopped{(mayBeCutOff ? ", unless the unreachable voters run and have a quorum" : "")}";
        if (state.Lease is not { } lease) return state.Vacancy is null ? "" : stopped;
        string last = $". The last leader was {lease.Holder}";
        if (state.Settings.ClusterStopped) return $"{last}. The cluster was stopped with stop-cluster";
        if (lease.Unbounded) return $"{last}, whose lease does not expire because the cluster was paused or stopped";
        if (leaseAgeMs >= lease.TtlMs && !mayBeFailsafe)
            return $"{stopped}{last}, from which no lease renewal has arrived for {TimeText.Span(leaseAgeMs.Value)}";
        return state.IsStandbyCluster ? last
            : $"{last}, which cannot accept writes after its lease expires"
                + (state.FailsafeTopology.IsEmpty ? "" : ", unless failsafe mode keeps the primary");
    }
}
