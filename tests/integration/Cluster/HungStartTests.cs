using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>An agent starts while its data disk hangs and its Raft disk does not: it votes, and takes no turn.</summary>
public sealed class HungStartTests
{
    /// <summary>The first file is read by the first look at PostgreSQL, the second before there is a loop or an API.</summary>
    [Theory]
    [InlineData("postmaster.pid")]
    [InlineData("patroni.dynamic.json")]
    public async Task A_Raft_leader_that_never_saw_its_PostgreSQL_does_not_hold_up_a_failover_and_ends_when_it_is_told_to(string name)
    {
        await using var cluster = new TestCluster(new());
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), hung = await cluster.ReplicaAsync();
            hung.SignalAgent(ProcessControl.SigTerm);
            Assert.Equal(0, await hung.AgentExitAsync());
            using var file = new HungFile(Path.Combine(hung.DataDirectory, name));
            hung.Start();
            await Wait.UntilAsync("it to lead the group", async () => (await cluster.CommandAsync("raft", "transfer", hung.Name, "--force")).ExitCode == 0);

            primary.Crash();
            await cluster.OtherPrimaryAsync(primary);

            hung.SignalAgent(ProcessControl.SigTerm);
            Assert.Equal(1, await hung.AgentExitAsync());
        });
    }

    [Fact]
    public async Task An_agent_that_ends_without_a_turn_leaves_a_primary_alone_whose_lease_still_runs()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { Ttl = 90 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            int postmaster = primary.PostmasterId();
            primary.KillAgent();
            await primary.AgentExitAsync();
            using var file = new HungFile(Path.Combine(primary.DataDirectory, "patroni.raft.following"));
            primary.Start();
            await Wait.UntilAsync("its API to answer", async () => (await primary.GetAsync("/patroni")).Status != 0);

            primary.SignalAgent(ProcessControl.SigTerm);
            Assert.Equal(1, await primary.AgentExitAsync());
            Assert.Equal((postmaster, false), (primary.PostmasterId(), await primary.SqlAsync<bool>("SELECT pg_is_in_recovery()")));
        });
    }
}
