using System.Diagnostics;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Settings, health checks and habits that are common in Patroni installations.</summary>
public sealed class PatroniSetupTests
{
    [Fact]
    public async Task Cluster_forms_from_a_file_with_ignored_settings_and_passes_malformed_HAProxy_checks()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm);
        JsonNode dcs = cluster.Document["bootstrap"]!["dcs"]!;
        (dcs["pg_cluster"], dcs["postgresql"]!["parameters"]!["checkpoint_segments"]) = ("x", 30);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync();
            Printed doctor = await cluster.CommandAsync("doctor");
            foreach (string key in new[] { "bootstrap.dcs.pg_cluster", "checkpoint_segments" })
                Assert.Contains(key, await File.ReadAllTextAsync(primary.Log));
            // The first configuration has no effect any more, unlike the parameter that it has brought into the cluster.
            Assert.Contains("checkpoint_segments", doctor.Output);
            Assert.DoesNotContain("bootstrap.dcs", doctor.Output);
            Assert.Equal(400, (await cluster.PatchConfigAsync(new JsonObject { ["loop_wiat"] = 1 })).Status);
            await CheckWithHaproxyAsync(cluster, primary);

            // The change goes to a replica, and the restart to the primary.
            ApiAnswer changed = await Rest.SendAsync(HttpMethod.Patch, (await cluster.ReplicaAsync()).ApiUrl + "/config", JsonNode.Parse("""
                {"postgresql": {"parameters": {"wal_level": "logical"}},
                 "slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}}
                """), Wait.Seconds);
            Assert.True(changed.Status == 200, changed.Body);
            var ifPending = new JsonObject { ["restart_pending"] = true };
            Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/restart", ifPending, Wait.Seconds)).Status);
            Assert.Equal("logical", await primary.SqlAsync("SHOW wal_level"));
            await Wait.UntilAsync("the slot", async () => await primary.TrySqlAsync("SELECT 1 FROM pg_replication_slots WHERE slot_name = 'feed'") is 1);
        });
    }

    [Fact]
    public async Task Data_survives_sockets_in_the_data_directory_and_a_clone_that_cannot_succeed()
    {
        await using var cluster = new TestCluster(new());
        cluster.Document["postgresql"]!["parameters"]!["unix_socket_directories"] = ".";
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode old = await cluster.PrimaryAsync();
            old.Crash();
            await cluster.OtherPrimaryAsync(old);
            TestNode next = await cluster.PrimaryAsync();
            // All nodes of an installation use one port, so the stale socket has the name of the new primary's.
            using (var stale = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
            {
                stale.Bind(new UnixDomainSocketEndPoint(Path.Combine(cluster.Root, "socket")));
                File.Move(Path.Combine(cluster.Root, "socket"), Path.Combine(old.DataDirectory, $".s.PGSQL.{next.PostgresPort}"));
            }
            // Crash recovery ends with a checkpoint, which the new primary lacks.
            await Shell.MustAsync("sh", "-c", $"{cluster.PostgresBinaries}/postgres --single -D {old.DataDirectory} postgres </dev/null");
            old.Start();
            await cluster.WholeAsync();
            Assert.Contains("Rewound ", await File.ReadAllTextAsync(old.Log));
            Assert.Equal(2, Directory.GetFiles(old.DataDirectory, ".s.PGSQL.*").Length);
            using var local = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await local.ConnectAsync(new UnixDomainSocketEndPoint(Path.Combine(next.DataDirectory, $".s.PGSQL.{next.PostgresPort}")));

            string unreadable = Path.Combine(next.DataDirectory, "postgresql.conf.bak"), witness = Path.Combine(old.DataDirectory, "kept");
            await Task.WhenAll(File.WriteAllTextAsync(unreadable, "copied by root"), File.WriteAllTextAsync(witness, "data"));
            File.SetUnixFileMode(unreadable, UnixFileMode.None);
            Printed reinit = await cluster.CommandAsync("reinit", TestCluster.Scope, old.Name, "--force", "--wait");
            Assert.Contains("postgresql.conf.bak", reinit.Output + reinit.Error);
            await Wait.UntilAsync("the replica to stream again", () => old.StreamsAsync());
            Assert.True(File.Exists(witness));
        });
    }

    [Fact]
    public async Task Delta_restore_by_the_agent_is_no_revert()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2 });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            (TestNode primary, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            string backup = Path.Combine(cluster.Root, "backup");
            await PostgresByHand.ToolAsync(cluster, "pg_basebackup", "-D", backup, "-c", "fast", "-N", "-d",
                $"host=127.0.0.1 port={primary.PostgresPort} user=replicator password=replicator-of-test");
            await primary.SqlAsync("CREATE TABLE later AS SELECT generate_series(1, 10000)");
            await cluster.PositionsReportedAsync();
            await cluster.ConfigureAsync($$"""
                {"postgresql": {"create_replica_methods": ["delta"], "delta": {"keep_data": true, "no_params": true,
                  "command": "sh -c 'cd {{replica.DataDirectory}} && rm -r pg_wal base && cp -a {{backup}}/. .'" } } }
                """);
            Assert.Equal(0, (await cluster.CommandAsync("reinit", TestCluster.Scope, replica.Name, "--force", "--wait")).ExitCode);
            await Wait.UntilAsync("the later rows", async () => await replica.TrySqlAsync("SELECT count(*) FROM later") is 10000L);
            string log = await File.ReadAllTextAsync(replica.Log);
            Assert.Contains("with delta", log);
            Assert.DoesNotContain("back in time", log + (await primary.GetAsync("/events")).Body);
        });
    }

    [Fact]
    public async Task Synchronized_standby_slots_are_managed_on_request()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, PostgresBinaries = await OtherPostgres.BinariesAsync(17) });
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            (TestNode primary, TestNode replica) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            foreach (bool manages in new[] { true, false })
            {
                await cluster.ConfigureAsync($$"""{"synchronous_mode": true, "manage_synchronized_standby_slots": {{(manages ? "true" : "false")}} }""");
                await Wait.UntilAsync("the parameter", async () =>
                    await primary.SqlAsync<string>("SHOW synchronized_standby_slots") == (manages ? replica.Name : ""));
            }
        });
    }

    private static async Task CheckWithHaproxyAsync(TestCluster cluster, TestNode primary)
    {
        string[] checks = ["option httpchk OPTIONS/master", "option httpchk GET master", "option httpchk GET /primary HTTP/1.1"];
        int stats = Ports.Free();
        string file = Path.Combine(cluster.Root, "malformed.cfg");
        await File.WriteAllLinesAsync(file,
        [
            "defaults", "timeout connect 20s", "timeout client 20s", "timeout server 20s", "timeout check 20s",
            "listen stats", "mode http", $"bind 127.0.0.1:{stats}", "stats uri /",
            .. checks.SelectMany((check, i) => cluster.DataNodes
                .Select(node => $"server {node.Name} 127.0.0.1:{node.PostgresPort} check inter 200ms port {node.ApiPort}")
                .Prepend(check).Prepend($"backend check{i}")),
        ]);
        using Process haproxy = Product.StartProgramLogged(cluster.Root, Path.ChangeExtension(file, "log"), ["haproxy", "-db", "-f", file]);
        try
        {
            await Wait.UntilAsync("each check to pass on the primary alone", async () =>
            {
                string[] rows = (await Rest.SendAsync(HttpMethod.Get, $"http://127.0.0.1:{stats}/;csv")).Body.Split('\n');
                return cluster.DataNodes.All(node => checks.Length
                    == rows.Count(row => row.Contains($",{node.Name},") && row.Contains(node == primary ? ",L7OK,200," : ",L7STS,503,")));
            });
        }
        finally
        {
            haproxy.Kill();
        }
    }
}
