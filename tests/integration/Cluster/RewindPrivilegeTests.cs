using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Markers;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A replica is ahead of the new primary, and the rewind user lacks a privilege.</summary>
public sealed class RewindPrivilegeTests
{
    private const string Function = "FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean)";

    [Fact]
    public async Task Replica_keeps_its_data_and_names_the_missing_privilege()
    {
        await using var cluster = new TestCluster(new() { Witness = true });
        // The quorum survives the loss of two data nodes.
        cluster.AddNode("witness2", null, witness: true);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await StoryAsync(cluster);
        });
    }

    private static async Task StoryAsync(TestCluster cluster)
    {
        TestNode old = await cluster.PrimaryAsync();
        TestNode[] replicas = [.. cluster.DataNodes.Where(node => node != old)];
        TestNode next = replicas[0], ahead = replicas[1];
        await old.SqlAsync($"REVOKE EXECUTE ON {Function} FROM rewind_user");
        await cluster.CaughtUpAsync();

        next.Crash();
        await old.SqlAsync("CREATE TABLE lost AS SELECT generate_series(1, 500) n");
        string table = Path.Combine(ahead.DataDirectory, await old.SqlAsync<string>("SELECT pg_relation_filepath('lost')"));
        await Wait.UntilAsync("the rows on the replica", async () => await ahead.TrySqlAsync("SELECT count(*) FROM lost") is 500L);
        ahead.SignalAgent(ProcessControl.SigTerm);
        await ahead.AgentExitAsync();
        old.Crash();
        next.Start();
        await Wait.UntilAsync($"{next.Name} to be primary", () => next.IsPrimaryAsync());

        ahead.Start();
        await Wait.UntilAsync("the status to name the privilege", async () => !File.Exists(table)
            || (await ahead.GetAsync("/patroni")).Json?.ToJsonString().Contains($"GRANT EXECUTE ON {Function}", StringComparison.Ordinal) == true);
        Assert.True(File.Exists(table), "the only copy of the rows was removed");
        Assert.True(SignalFiles.HasStandby(ahead.DataDirectory));

        await next.SqlAsync($"GRANT EXECUTE ON {Function} TO rewind_user");
        await Wait.UntilAsync($"{ahead.Name} to stream", () => ahead.StreamsAsync("2"));
    }
}
