using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>On one host, every member has the same storage at a tablespace's path, as on a share that all mount.</summary>
public sealed class SharedLocationTests
{
    [Fact]
    public Task Clone_leaves_a_shared_tablespace_alone_until_the_standby_has_its_own_storage() =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        string share = Directory.CreateDirectory(Path.Combine(cluster.Root, "share")).FullName, life = standby.Life;
        await primary.SqlAsync($"CREATE TABLESPACE shared LOCATION '{share}'");
        await cluster.CaughtUpAsync();
        await standby.SqlAsync("SELECT pg_wal_replay_pause()::text");
        await primary.SqlAsync("CREATE TABLE kept TABLESPACE shared AS SELECT generate_series(1, 1000)");
        await primary.SqlAsync("CHECKPOINT");
        string table =
            Path.Combine(primary.DataDirectory, await primary.SqlAsync<string>("SELECT pg_relation_filepath('kept')"));
        byte[] content = await File.ReadAllBytesAsync(table);

        Printed refused = await cluster.CommandAsync("reinit", TestCluster.Scope, standby.Name, "--force", "--wait");
        Assert.Equal(content.Length, new FileInfo(table).Length);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains($"{share} is the same storage", refused.ToString(), StringComparison.Ordinal);
        Assert.Equal(life, standby.Life);

        // The leader's PostgreSQL answers for its missing agent, and a new agent remembers nothing.
        await cluster.PauseAsync(true);
        primary.KillAgent();
        standby.KillAgent();
        standby.Start();
        await Wait.UntilAsync("the new agent to catch up", async () =>
            (string?)(await standby.GetAsync("/patroni")).Json?["raft"]?["rule"] is not (null or "raft.catching-up"));
        refused = await cluster.CommandAsync("reinit", TestCluster.Scope, standby.Name, "--force", "--wait");
        Assert.Equal(content.Length, new FileInfo(table).Length);
        Assert.Contains($"{share} is the same storage", refused.ToString(), StringComparison.Ordinal);
        primary.Start();
        await cluster.PauseAsync(false);

        // An emptied data directory must not make the agent rename what that directory pointed to.
        await standby.StopServiceAsync();
        Directory.Delete(standby.DataDirectory, recursive: true);
        standby.Start();
        await RefusalAsync();
        Assert.Contains(standby.Name, await primary.AwaitProblemAsync("data.shared-location"), StringComparison.Ordinal);

        // A new node has no record of the location.
        await standby.StopServiceAsync();
        File.Delete(Path.Combine(standby.DataDirectory + ".agent", "attached-directories"));
        standby.Start();
        await RefusalAsync();

        // One host cannot mount two disks at one path, so the standby's storage gets another path.
        await standby.StopServiceAsync();
        string own = Path.Combine(standby.Directory, "tablespace");
        cluster.Document["nodes"]![standby.Name]!["postgresql"]!["basebackup"] =
            new JsonObject { ["tablespace-mapping"] = $"{share}={own}" };
        cluster.WriteFile();
        standby.Start();
        await cluster.WholeAsync();
        await primary.ProblemEndsAsync("data.shared-location");

        // Neither a tablespace of its own nor a silent agent prevents a re-clone.
        await cluster.PauseAsync(true);
        primary.KillAgent();
        Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, standby.Name, "--force", "--wait");
        Assert.True(reinit.ExitCode == 0, reinit.ToString());
        Assert.Equal(1000L, await standby.SqlAsync("SELECT count(*) FROM kept"));
        Assert.Equal(1000L, await primary.SqlAsync("SELECT count(*) FROM kept"));

        async Task RefusalAsync()
        {
            await Wait.UntilAsync("the refusal of the clone", async () =>
                (await standby.GetAsync("/patroni")).Body.Contains("is the same storage", StringComparison.Ordinal));
            Assert.Equal(content.Length, new FileInfo(table).Length);
        }
    });
}
