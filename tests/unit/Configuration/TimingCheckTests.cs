using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>A lease may not become shorter than an election of the Raft group.</summary>
public sealed class TimingCheckTests : IDisposable
{
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    [Theory]
    [InlineData("5s", """{"ttl": 60}""", """{"ttl": 10}""", true)]
    [InlineData("5s", """{"ttl": 60}""", "{}", true)]
    [InlineData("5s", """{"ttl": 60}""", """{"ttl": 30, "loop_wait": 10, "retry_timeout": 10}""", false)]
    // It is as short already.
    [InlineData("5s", """{"ttl": 10}""", """{"ttl": 10, "loop_wait": 1}""", false)]
    [InlineData("500ms", """{"ttl": 60}""", """{"ttl": 3}""", false)]
    public void A_change_is_refused_with_which_no_primary_would_outlive_an_election(string electionTimeout, string before, string after, bool isRefused)
    {
        ConfigurationResult read = fixture.Load(ConfigurationFixture.Minimal, set: [$"raft.election_timeout={electionTimeout}", "bootstrap.dcs.ttl=60"]);
        string? reason = TimingCheck.WhyRefused(read.Configuration!, after, DynamicConfiguration.Parse(before).Configuration!);
        Assert.Equal(isRefused, reason?.Contains("raft.election_timeout", StringComparison.Ordinal) == true);
    }

    /// <summary>What its file says for a new cluster is of no use to a node of a running one.</summary>
    [Fact]
    public void Only_a_first_start_is_judged_by_the_ttl_in_the_file_of_the_node()
    {
        NodeConfiguration Node(params string[] set) => fixture.Load(ConfigurationFixture.Minimal, set: ["raft.election_timeout=5s", .. set]).Configuration!;
        NodeConfiguration node = Node();
        Assert.Equal("bootstrap.dcs.ttl", Assert.Single(TimingCheck.OfFirstStart(node)).Path);
        Assert.Empty(TimingCheck.OfFirstStart(Node("bootstrap.dcs.ttl=60")));
        Assert.Empty(TimingCheck.OfFirstStart(Node("raft.partner_addrs=null", "raft.join=[http://127.0.0.1:8008]")));
        Directory.CreateDirectory(node.Raft.DataDirectory);
        Assert.NotEmpty(TimingCheck.OfFirstStart(node));
        File.WriteAllText(Path.Combine(node.Raft.DataDirectory, "meta"), "");
        Assert.Empty(TimingCheck.OfFirstStart(node));
    }

    [Theory]
    [InlineData("""{"ttl": 60}""", false)]
    [InlineData("""{"ttl": 10}""", true)]
    public void A_node_of_a_running_cluster_tells_when_the_lease_in_force_is_too_short_for_its_elections(string inForce, bool isTold)
    {
        NodeConfiguration node = fixture.Load(ConfigurationFixture.Minimal, set: ["raft.election_timeout=5s"]).Configuration!;
        Assert.Equal(isTold, TimingCheck.Trouble(node, TestCluster.LedWith(inForce, "node1").State) is not null);
        Assert.Null(TimingCheck.Trouble(node, ClusterState.Empty));
    }
}
