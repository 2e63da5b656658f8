using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The member list between the death of the leader and the expiry of its lease.</summary>
public sealed class OverdueLeaseTests
{
    [Theory]
    [InlineData(1_000, null)]
    [InlineData(5_000, ProblemCodes.LeaseOverdue)]
    public void Only_a_leader_that_missed_its_renewal_has_the_problem(long lateMs, string? code)
    {
        NodeSnapshot replica = RecordedCluster.Snapshot(RecordedCluster.Create(), 1);
        replica = replica with { LeaseAtMs = 1, LastTurnMs = replica.State.Settings.RenewalIntervalMs + lateMs };
        JsonArray members = JsonNode.Parse(new StatusView(replica).Cluster)!["members"]!.AsArray();
        Assert.Equal([code, null, null], members.Select(static member => (string?)member!["raft"]?["problems"]?[0]?["code"]));
    }
}
