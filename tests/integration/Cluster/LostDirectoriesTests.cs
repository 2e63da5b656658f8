using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A cluster that lost what every node had of one kind: all data directories, or all Raft directories.</summary>
public sealed class LostDirectoriesTests
{
    [Fact]
    public async Task A_cluster_without_any_data_comes_back_from_its_backup_by_itself()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2 });
        string archive = Path.Combine(cluster.Root, "archive"), backup = Path.Combine(cluster.Root, "backup"),
            script = Path.Combine(cluster.Root, "restore.sh");
        Directory.CreateDirectory(archive);
        await File.WriteAllTextAsync(script, $"for a; do case $a in --datadir=*) exec cp -a {backup}/. \"${{a#--datadir=}}\";; esac; done; exit 1\n");
        JsonNode dynamic = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!;
        dynamic["parameters"]!["archive_mode"] = "on";
        // Whole or not at all: a file that is there may be taken, and its copy killed with everything else.
        dynamic["parameters"]!["archive_command"] = $"cp %p {archive}/%f.part && mv {archive}/%f.part {archive}/%f";
        dynamic["create_replica_methods"] = new JsonArray("shelf", "basebackup");
        dynamic["shelf"] = new JsonObject
        {
            ["command"] = $"/bin/sh {script}", ["no_leader"] = 1, ["recovery_conf"] = new JsonObject { ["restore_command"] = $"cp {archive}/%f %p" },
        };
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            await primary.SqlAsync("CREATE TABLE t AS SELECT 1 AS i");
            Printed made = await Product.RunProgramAsync(cluster.Root, Path.Combine(Product.PostgresBinaries, "pg_basebackup"),
                ["-D", backup, "-c", "fast", "-d",
                    $"host=127.0.0.1 port={primary.PostgresPort} user={TestCluster.ReplicationUser} password=replicator-of-test"]);
            Assert.True(made.ExitCode == 0, made.Error);
            await primary.SqlAsync("INSERT INTO t VALUES (2)");
            string segment = (string)(await primary.SqlAsync("SELECT pg_walfile_name(pg_switch_wal())"))!;
            await Wait.UntilAsync($"{segment} in the archive", () => File.Exists(Path.Combine(archive, segment)));

            foreach (TestNode node in cluster.Nodes) node.Crash();
            foreach (TestNode node in cluster.Nodes) Directory.Delete(node.DataDirectory, recursive: true);
            foreach (TestNode node in cluster.Nodes) node.Start();
            await cluster.WholeAsync();
            await cluster.CaughtUpAsync();
            foreach (TestNode node in cluster.Nodes) Assert.Equal(2L, await node.SqlAsync("SELECT count(*) FROM t"));
        });
    }

    [Fact]
    public async Task A_cluster_that_lost_its_log_keeps_the_configuration_that_its_data_bring()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2 });
        // The lines of the bootstrap alone, in a directory for the configuration files.
        var bootstrap = (JsonObject)cluster.Document["bootstrap"]!;
        var dynamic = (JsonObject)bootstrap["dcs"]!["postgresql"]!;
        bootstrap["pg_hba"] = dynamic["pg_hba"]!.DeepClone();
        dynamic.Remove("pg_hba");
        foreach (TestNode node in cluster.Nodes)
        {
            JsonNode section = cluster.Document["nodes"]![node.Name]!["postgresql"]!;
            section["config_dir"] = Path.Combine(node.Directory, "etc");
            section["config_base_name"] = "main";
        }
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            foreach (TestNode node in cluster.Nodes)
                Assert.Contains("host replication replicator 127.0.0.1/32 scram-sha-256",
                    await File.ReadAllLinesAsync(Path.Combine(node.Directory, "etc", "pg_hba.conf")));
            Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"max_connections": 61}}}""")!)).Status);
            // A clone that began before the primary had written its copy has none until the next change.
            await Wait.UntilAsync("the configuration beside the data", () => cluster.Nodes
                .Select(static node => Path.Combine(node.DataDirectory, "patroni.dynamic.json"))
                .All(static copy => File.Exists(copy) && File.ReadAllText(copy).Contains("61", StringComparison.Ordinal)));

            foreach (TestNode node in cluster.Nodes) node.Crash();
            foreach (TestNode node in cluster.Nodes) Directory.Delete(node.RaftDirectory, recursive: true);
            foreach (TestNode node in cluster.Nodes) node.Start();
            await cluster.WholeAsync();
            Assert.Equal(61, (int)(await cluster.Nodes[0].GetAsync("/config")).Json!["postgresql"]!["parameters"]!["max_connections"]!);
        });
    }
}
