using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>The reserve in <c>pg_wal</c> keeps an agent running whose Raft log is on PostgreSQL's full disk.</summary>
public sealed class RaftLogSpaceTests
{
    private static readonly ChaosOptions Options = new() { OneDisk = true, Synchronous = false, Ttl = 30 };

    [Fact]
    public Task Agent_extends_and_rewrites_its_Raft_log_on_a_full_disk() => ChaosCluster.RunAsync(Options, static async cluster =>
    {
        ChaosNode node = await cluster.ReplicaAsync();
        string reserve = $"{node.DataDirectory}/pg_wal/{SpaceReserve.FileName}";
        await Wait.UntilAsync("the reserve", () => File.Exists(reserve));

        // The log grows to 3 MB, which is more than one step of the reserve. A start writes all of it again.
        for (int count = 0; count < 15; count++)
        {
            if (count >= 12) node.DataDisk.Fill();
            await AppendAsync(cluster, node);
        }
        node.KillAll();
        node.DataDisk.Fill();
        // An order to refill the reserve can be older than the full disk.
        long held = new FileInfo(reserve).Length;
        SpaceReserve.ForWal(node.DataDirectory).Fill();
        Assert.Equal(held, new FileInfo(reserve).Length);
        node.Start();
        await AppendAsync(cluster, node);
    });

    /// <summary>Adds an entry of 200 kB to the Raft log, and waits until the node has applied it.</summary>
    private static async Task AppendAsync(ChaosCluster cluster, ChaosNode node)
    {
        string mark = Guid.NewGuid().ToString();
        var filler = new JsonObject { ["verify_command"] = $"true {mark}".PadRight(200_000, 'x') };
        ApiAnswer answer = await cluster.PatchConfigAsync(new JsonObject { ["backup"] = filler });
        Assert.True(answer.Status == 200, answer.Body);
        await Wait.UntilAsync($"{node.Name} to apply the entry", async () =>
        {
            Assert.True(node.AgentRuns, $"the agent of {node.Name} has exited");
            return (await node.GetAsync("/config")).Body.Contains(mark, StringComparison.Ordinal);
        });
    }
}
