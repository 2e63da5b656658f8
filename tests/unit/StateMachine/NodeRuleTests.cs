using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The rules of a node, and what is decided by them beside the turns.</summary>
public sealed partial class NodeRuleTests
{
    private static readonly NodeName A = new("a");
    private static readonly PresentData Data = new(TestCluster.Data("a"), TestCluster.SystemIdentifier, new(1), false, false, new(1_000));
    private static readonly PrimaryServer Writing = new(new(1), new(1_000), new(1), new(500), []);

    /// <summary>Who reads a rule in a log finds it in the code by its id, and no rule outlives what decided by it.</summary>
    [Fact]
    public void Each_rule_is_used_and_is_called_what_people_see()
    {
        string[] files = [.. Directory.GetFiles(Path.Combine(RepositoryFiles.Root, "src", "StateMachine"), "*.cs", SearchOption.AllDirectories)];
        HashSet<string> used = [.. files.SelectMany(static file => Names().Matches(File.ReadAllText(file))).Select(static match => match.Groups[1].Value)];
        Assert.Equal(NodeRule.All.Keys.Select(static id => string.Concat(id.Split('.', '-').Select(static word => char.ToUpperInvariant(word[0]) + word[1..])))
            .Order(StringComparer.Ordinal), used.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_configuration_waits_for_what_must_be_judged_or_reported_first()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        HeldLease lease = new(cluster.Lease.Epoch, 10_000, false);
        ConfigurationStep Of(HeldLease? held, ServerView server, DataView? data = null) =>
            ConfigurationWatch.None.Next(A, cluster.State, held, server, data ?? Data, 0);

        Assert.Equal(ConfigurationStep.Files, Of(lease, Writing));
        Assert.Equal(ConfigurationStep.Later, Of(null, Writing));
        Assert.Equal(ConfigurationStep.Settings, Of(null, new ServerStopped()));
        Assert.Equal(ConfigurationStep.Settings, Of(null, new ServerStopped(), new NoData()));
        Assert.Equal(ConfigurationStep.Later, Of(lease, new ServerRemnants(2)));

        cluster.Expire();
        cluster.Accept(cluster.Stand("a", 1_000));
        cluster.Accept(cluster.Stand("b", 900));
        Assert.Equal(A, cluster.State.Leader);
        Assert.Equal(ConfigurationStep.Later, Of(lease, Writing));
        Assert.Equal(ConfigurationStep.Settings, Of(lease, new ServerStopped()));
    }

    [Fact]
    public void A_configuration_is_taken_once_and_again_after_a_change_or_a_failure()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        HeldLease lease = new(cluster.Lease.Epoch, 10_000, false);
        ConfigurationStep Next(ConfigurationWatch watch, long nowMs) => watch.Next(A, cluster.State, lease, Writing, Data, nowMs);

        ConfigurationWatch taken = new(cluster.State.Config.Version, false, 0);
        Assert.Equal(ConfigurationStep.Later, Next(taken, 1_000));
        Assert.Equal(ConfigurationStep.Files, Next(taken.Again(), 1_000));
        Assert.Equal(ConfigurationStep.Later, Next(taken.Failed(1_000), 1_000));
        Assert.Equal(ConfigurationStep.Files, Next(taken.Failed(1_000), 1_000 + ConfigurationWatch.RetryMs));
        // Told to copy slots that it has no more, or not to copy those that it still has.
        Assert.Equal(ConfigurationStep.Files, Next(taken.Observe(hasCopies: true, copiesSlots: false), 1_000));
        Assert.Equal(ConfigurationStep.Later, Next(taken.Observe(hasCopies: true, copiesSlots: true), 1_000));
        Assert.Equal(ConfigurationStep.Files, Next(taken.Observe(true, true).Observe(hasCopies: false, copiesSlots: true), 1_000));
    }

    [Fact]
    public void Before_there_is_a_cluster_a_node_takes_its_own_file()
    {
        ConfigurationStep Next(ServerView server, DataView data) => ConfigurationWatch.None.Next(A, ClusterState.Empty, null, server, data, 0);

        Assert.Equal(ConfigurationStep.File, Next(new ServerStopped(), new NoData()));
        Assert.Equal(ConfigurationStep.Later, Next(new ServerStopped(), Data));
        Assert.Equal(ConfigurationStep.Later, Next(Writing, Data));
    }

    [GeneratedRegex(@"\bNodeRule\.([A-Z][A-Za-z]+)")]
    private static partial Regex Names();
}
