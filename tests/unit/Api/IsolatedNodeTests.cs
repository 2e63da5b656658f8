using System.Text;
using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>The member list of a node that has had no quorum for longer than a ttl.</summary>
public sealed class IsolatedNodeTests
{
    [Theory]
    [InlineData(PostgresState.Crashed, PostgresRole.Primary, "replica crashed")]
    [InlineData(PostgresState.Running, PostgresRole.Replica, "replica running")]
    public void A_fenced_primary_is_not_listed_as_the_leader(PostgresState state, PostgresRole role, string own) =>
        Assert.Equal($"{own} quorum.lost, replica unknown, replica unknown",
            Listed(Isolated(0) with { LeaseDeadlineMs = 1, Report = RecordedCluster.Report(0) with { State = state, Role = role } }));

    [Fact]
    public void A_replica_does_not_list_the_lost_primary_as_the_leader() =>
        Assert.Equal("replica unknown, replica streaming quorum.lost, replica unknown", Listed(Isolated(1)));

    [Fact]
    public void A_primary_that_failsafe_mode_keeps_stays_the_leader() =>
        Assert.Equal("leader running quorum.lost, replica streaming, replica streaming", Listed(Isolated(0) with { FailsafeIsActive = true }));

    [Fact]
    public void The_metric_has_a_problem_only_while_it_lasts()
    {
        var metrics = new RaftMetrics("lab", "node1");
        Assert.Contains("patroni_raft_problem{code=\"quorum.lost\",scope=\"lab\",name=\"node1\"} 1", Encoding.UTF8.GetString(metrics.Write(Isolated(1))));
        Assert.DoesNotContain("patroni_raft_problem{", Encoding.UTF8.GetString(metrics.Write(RecordedCluster.Snapshot(RecordedCluster.Create(), 1))));
    }

    private static NodeSnapshot Isolated(int node) =>
        RecordedCluster.Snapshot(RecordedCluster.Create(), node) with { Raft = new("candidate", 3, 40, 40, "", 3, 1), GroupSilentMs = 30_000 };

    private static string Listed(NodeSnapshot snapshot) => string.Join(", ", JsonNode.Parse(new StatusView(snapshot).Cluster)!["members"]!.AsArray()
        .Select(static member => $"{member!["role"]} {member["state"]} {member["raft"]?["problems"]?[0]?["code"]}".TrimEnd()));
}
