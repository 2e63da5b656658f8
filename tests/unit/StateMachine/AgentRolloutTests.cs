using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The decisions of <c>restart-agent --all</c>, in a cluster with the leader a, the replica b and the witness w.</summary>
public sealed class AgentRolloutTests
{
    private const string Old = "0.9.0", New = "0.10.0";
    private static readonly NodeName A = new("a"), B = new("b"), W = new("w");

    private readonly TestCluster cluster = TestCluster.Led("a", "b");
    private readonly Dictionary<NodeName, string> ready = [];
    private readonly HashSet<NodeName> restarted = [];

    public AgentRolloutTests()
    {
        cluster.Accept(new RegisterPeer(TestCluster.PeerOf("w") with { Kind = PeerKind.Witness }));
        foreach (NodeName node in (NodeName[])[A, B, W]) Run(node, Old);
    }

    private AgentRollout Rollout => new(cluster.State, ready, New);

    private RolloutStep Next => Rollout.Next(restarted);

    [Fact]
    public void Witness_restarts_first_and_the_leader_last_and_then_the_downgrade_ends()
    {
        Assert.Equal([W, B, A], Rollout.Older.Select(static agent => agent.Node));
        foreach (NodeName node in (NodeName[])[W, B, A])
        {
            Assert.True(Rollout.EndsDowngrade);
            Assert.Equal(new RolloutStep.Restart(node), Next);
            Run(node, New);
            restarted.Add(node);
        }

        Assert.IsType<RolloutStep.AwaitRaise>(Next);
        cluster.Accept(new RaiseFeatureLevel(FeatureLevels.SupportedFeatureLevel));
        Assert.IsType<RolloutStep.Finished>(Next);
        Assert.False(Rollout.EndsDowngrade);
    }

    [Fact]
    public void Repeated_rollout_skips_the_upgraded_agents()
    {
        Run(W, New);
        Assert.Equal(new RolloutStep.Restart(B), Next);
    }

    [Fact]
    public void Next_restart_waits_for_the_first_report_of_the_new_agent()
    {
        Run(W, New);
        ready[B] = New;
        restarted.Add(B);
        Assert.IsType<RolloutStep.Unhealthy>(Next);
    }

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    [InlineData("w")]
    public void Agent_that_is_not_ready_stops_the_rollout(string node)
    {
        ready.Remove(new(node));
        Assert.IsType<RolloutStep.Unhealthy>(Next);
    }

    [Fact]
    public void Stopped_PostgreSQL_stops_the_rollout_also_on_an_upgraded_node()
    {
        Run(B, New, PostgresState.Stopped);
        Assert.IsType<RolloutStep.Unhealthy>(Next);
    }

    [Theory]
    [InlineData(BackupKind.Full)]
    [InlineData(BackupKind.Verify)]
    public void Only_the_owner_of_a_run_waits_for_its_end(BackupKind kind)
    {
        cluster.Accept(new PatchConfig("""{"backup": {"repository": "/r#1"}}""", 0));
        Record(BackupRules.Start(cluster.State, BackupKind.Full, BackupCause.Operator));
        Succeed();
        Record(BackupRules.Start(cluster.State, kind, BackupCause.Operator));
        Assert.Equal(new RolloutStep.Restart(W), Next);

        Run(W, New);
        Run(B, New);
        Assert.Equal(kind, Assert.IsType<RolloutStep.AwaitBackup>(Next).Run.Kind);

        Succeed();
        Assert.Equal(new RolloutStep.Restart(A), Next);

        void Record(BackupRun run) => cluster.Accept(new RecordBackup(cluster.State.Backups!.Version, run));
        void Succeed() => Record(cluster.State.Backups!.Open! with { Status = BackupStatus.Succeeded });
    }

    [Fact]
    public void Cluster_without_a_leader_stops_the_rollout()
    {
        cluster.Expire();
        Assert.IsType<RolloutStep.NoLeader>(Next);
    }

    [Fact]
    public void Newer_agent_stops_the_rollout()
    {
        Run(A, "0.10.1");
        Assert.Equal(new RolloutStep.NewerAgent(new(A, "0.10.1")), Next);
    }

    [Fact]
    public void Versions_have_the_order_of_their_releases()
    {
        string[] versions = ["0.6.0", "0.7.0-dev.99.gf00", "0.7.0-dev.100.gabc", "0.7.0-dev.100.gabc.changed", "0.7.0", "0.7.1", "0.10.0", "1.0.0"];
        foreach ((int first, string version) in versions.Index())
        {
            foreach ((int second, string other) in versions.Index()) Assert.Equal(first < second, AgentVersions.IsOlder(version, other));
        }
    }

    private void Run(NodeName node, string version, PostgresState state = PostgresState.Running)
    {
        ready[node] = version;
        if (node == W) return;
        cluster.Accept(new TouchMember(node, new()
        {
            AgentVersion = version,
            FeatureLevel = version == Old ? FeatureLevels.OldestActiveLevel : FeatureLevels.SupportedFeatureLevel,
            State = state,
            Role = node == A ? PostgresRole.Primary : PostgresRole.Replica,
            ReplicationState = ReplicationState.Streaming,
        }));
    }
}
