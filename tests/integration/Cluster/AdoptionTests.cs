using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Memory;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A PostgreSQL that people started, and that clients write to all the time, becomes the primary of a cluster.</summary>
public sealed class AdoptionTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_running_primary_is_adopted_without_a_restart_or_a_failed_write_and_guarded_from_then_on()
    {
        await using var cluster = new TestCluster(new());
        TestNode first = cluster["node1"];
        await PostgresByHand.RunAsync(cluster, first);
        await PromoteByHandAsync(cluster, first);
        await cluster.RunAsync(async () =>
        {
            int postmaster = first.PostmasterId();
            object started = (await first.SqlAsync("SELECT pg_postmaster_start_time()"))!;
            await using (Writer writer = await Writer.StartAsync(first))
            {
                string file = await PostgresByHand.GenerateAsync(cluster, first);
                foreach (TestNode node in cluster.Nodes) PostgresByHand.Start(cluster, node, file);
                await cluster.WholeAsync();
                await writer.MoreAsync(20);
                Assert.Empty(writer.Failures);
                Assert.Same(first, await cluster.PrimaryAsync());
                Assert.Equal((postmaster, started), (first.PostmasterId(), await first.SqlAsync("SELECT pg_postmaster_start_time()")));
                await cluster.VerifyAsync(writer);
            }
            // The past that only its files know.
            JsonNode row = Assert.Single((JsonArray)(await first.GetAsync("/history")).Json!)!;
            Assert.Equal((1, "no recovery target specified"), ((int)row[0]!, (string?)row[2]));
            Assert.InRange(DateTimeOffset.Parse((string)row[3]!, CultureInfo.InvariantCulture), DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow);

            // Nothing of it was launched by the guard, and yet it is the guard's now.
            var lease = new LeaseFile(first.DataDirectory);
            first.KillAgent();
            HeldLease held = lease.Read() ?? throw new InvalidOperationException("the primary has left no lease");
            await Wait.UntilAsync("PostgreSQL of the primary without an agent to be gone", () => first.PostgresProcesses.Count == 0);
            long gone = BootClock.NowMs;
            output.WriteLine($"all gone was seen {gone - held.DeadlineMs} ms after the deadline");
            await Wait.UntilAsync("another primary", async () => (await cluster.WhereAsync(node => node.IsPrimaryAsync())) is [var one] && one != first);
        });
    }

    [Fact]
    public async Task A_running_primary_that_is_not_adopted_is_left_alone_when_its_agent_ends_and_when_the_cluster_is_of_another_system()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 1 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode stranger = cluster.AddNode("node2", [cluster["node1"].ApiUrl]);
            await PostgresByHand.RunAsync(cluster, stranger);
            int postmaster = stranger.PostmasterId();
            await using Writer writer = await Writer.StartAsync(stranger);
            await AnsweringAsync(stranger);
            stranger.SignalAgent(ProcessControl.SigTerm);
            Assert.Equal(0, await stranger.AgentExitAsync());
            await writer.MoreAsync(20);

            await AnsweringAsync(stranger);
            Printed added = await Product.RunAsync(cluster.Root,
                ["raft", "add", stranger.RaftAddress, "--force", "-c", cluster.File, "-d", cluster["node1"].ApiUrl]);
            Assert.True(added.ExitCode == 0, added.Error + added.Output);
            Assert.NotEqual(0, await stranger.AgentExitAsync());
            await writer.MoreAsync(20);
            Assert.Equal(postmaster, stranger.PostmasterId());
            Assert.Empty(writer.Failures);
        });
    }

    private static Task AnsweringAsync(TestNode node)
    {
        node.Start();
        return Wait.UntilAsync($"the API of {node.Name}", async () => (await node.GetAsync("/liveness")).Status != 0);
    }

    /// <summary>Gives it a past: timeline 2.</summary>
    private static async Task PromoteByHandAsync(TestCluster cluster, TestNode node)
    {
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-w", "stop");
        await File.WriteAllTextAsync(Path.Combine(node.DataDirectory, "standby.signal"), "");
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-l", Path.Combine(node.Directory, "by-hand.log"), "-w", "start");
        await PostgresByHand.ToolAsync(cluster, "pg_ctl", "-D", node.DataDirectory, "-w", "promote");
    }
}
