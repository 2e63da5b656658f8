using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Two sites on their bad days: an archive instead of a line, one that takes nothing, an old password, and a failover that nobody here sees.</summary>
public sealed class TroubledSitesTests
{
    /// <summary>About 33 MB of WAL: more than a promotion is left with.</summary>
    private const long ManyRows = 30_000;

    /// <summary>The second site knows the first by its archive alone. It takes over all the same, and the first one follows it and applies late.</summary>
    [Fact]
    public async Task A_site_that_has_nothing_but_the_archive_takes_over_when_that_has_everything()
    {
        await using var first = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        string archive = Path.Combine(first.Root, "archive"), gate = Path.Combine(first.Root, "closed"), backup = Path.Combine(first.Root, "backup");
        Directory.CreateDirectory(archive);
        JsonNode parameters = first.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        parameters["archive_mode"] = "on";
        parameters["archive_command"] = $"test ! -e {gate} && cp %p {archive}/%f.part && mv {archive}/%f.part {archive}/%f";
        parameters["wal_retrieve_retry_interval"] = "500ms";
        first.WriteFile();
        await first.RunAsync(async () =>
        {
            await first.FormAsync();
            TestNode old = await first.PrimaryAsync();
            await old.SqlAsync("CREATE TABLE kept (i int)");
            Printed made = await Product.RunProgramAsync(first.Root, Path.Combine(Product.PostgresBinaries, "pg_basebackup"),
                ["-D", backup, "-c", "fast", "-d", $"host=127.0.0.1 port={old.PostgresPort} user={TestCluster.ReplicationUser} password=replicator-of-test"]);
            Assert.True(made.ExitCode == 0, made.Error);
            await using TestCluster second = await FedByAsync(archive, backup);
            await second.RunAsync(async () =>
            {
                TestNode next = second.Nodes[0];
                next.Start();
                await second.FollowsAsync();
                await KeepAsync(old, 1);
                await Wait.UntilAsync("the archive to bring a row", async () => await next.TrySqlAsync("SELECT i FROM kept") is 1);

                await DemoteAsync(first, old, next, gate);
                await PromoteAsync(second, "--token", (string)(await old.GetAsync("/site")).Json!["token"]!);
                Assert.Equal(5L, await next.SqlAsync("SELECT count(*) FROM kept"));

                await first.ReceivesAsync(second);
                await LoseLateAsync(first, old, next);
            });
        });
    }

    /// <summary>A cluster of one node that gets its data from a backup, and knows no host.</summary>
    private static async Task<TestCluster> FedByAsync(string archive, string backup)
    {
        var second = new TestCluster(SecondSite.Options(new JsonObject
        {
            ["restore_command"] = $"cp {archive}/%f %p", ["create_replica_methods"] = new JsonArray("shelf"),
        }, nodes: 1));
        string script = Path.Combine(second.Root, "restore.sh");
        await File.WriteAllTextAsync(script, $"for a; do case $a in --datadir=*) exec cp -a {backup}/. \"${{a#--datadir=}}\";; esac; done; exit 1\n");
        JsonNode postgresql = second.Document["bootstrap"]!["dcs"]!["postgresql"]!;
        postgresql["shelf"] = new JsonObject { ["command"] = $"/bin/sh {script}", ["no_leader"] = 1 };
        postgresql["parameters"]!["wal_retrieve_retry_interval"] = "500ms";
        second.WriteFile();
        return second;
    }

    /// <summary>Writes a row, and has its segment archived.</summary>
    private static async Task KeepAsync(TestNode primary, int row)
    {
        await primary.SqlAsync($"INSERT INTO kept VALUES ({row})");
        await primary.SqlAsync("SELECT pg_switch_wal()");
    }

    /// <summary>A primary whose archive_command fails is not stopped, says why, and serves; it is demoted as soon as the archive takes its WAL.</summary>
    private static async Task DemoteAsync(TestCluster first, TestNode old, TestNode next, string gate)
    {
        await File.WriteAllTextAsync(gate, "");
        for (int row = 2; row <= 4; row++) await KeepAsync(old, row);
        await Wait.UntilAsync("the failure of archive_command to be reported",
            async () => (await old.GetAsync("/cluster")).Body.Contains("WAL is not being archived", StringComparison.Ordinal));
        Assert.Matches(@"(?m)^patroni_raft_archiving_fails\{.*\} 1$", (await old.GetAsync("/metrics")).Body);
        var section = new JsonObject { ["standby_cluster"] = new JsonObject { ["host"] = "127.0.0.1", ["port"] = next.PostgresPort } };
        await Wait.UntilAsync("the wish to follow the other site", async () => (await first.PatchConfigAsync(section)).Status == 200);
        await Wait.UntilAsync("what the demotion waits for",
            async () => (await old.GetAsync("/cluster")).Body.Contains("the demotion is waiting for archive_command", StringComparison.Ordinal));
        Assert.True(await old.IsPrimaryAsync());
        await old.SqlAsync("INSERT INTO kept VALUES (5)");
        File.Delete(gate);
        // PostgreSQL rests for a minute after failures, unless there is something new. It may be stopped already.
        await old.TrySqlAsync("SELECT pg_switch_wal()");
        await first.StandbyLeaderAsync();
    }

    /// <summary>The site that writes is lost while an hour of WAL waits at the other one to be applied.</summary>
    private static async Task LoseLateAsync(TestCluster late, TestNode leader, TestNode lost)
    {
        Assert.Equal(200, (await late.PatchConfigAsync(
            new JsonObject { ["standby_cluster"] = new JsonObject { ["recovery_min_apply_delay"] = "1h" } })).Status);
        await Wait.UntilAsync("the delay", async () => await leader.TrySqlAsync("SHOW recovery_min_apply_delay") is "1h");
        // Only commits wait, and everything behind the first that does.
        await lost.SqlAsync("INSERT INTO kept VALUES (6)");
        await lost.SqlAsync($"CREATE TABLE late AS SELECT repeat('x', 1000) FROM generate_series(1, {ManyRows})");
        object? end = await lost.SqlAsync("SELECT pg_current_wal_flush_lsn()::text");
        await Wait.UntilAsync("all WAL to be here", async () => await leader.TrySqlAsync($"SELECT pg_last_wal_receive_lsn() >= '{end}'") is true);
        await Wait.UntilAsync("that to be told", async () => (await leader.GetAsync("/state")).Json?["standby_cluster"] is { } site
            && (string?)site["receiver"] == "streaming" && (long?)site["lag"] == 0);
        Assert.True(await leader.SqlAsync("SELECT to_regclass('late') IS NULL") is true);

        lost.Crash();
        await PromoteAsync(late);
        Assert.Equal(ManyRows, await leader.SqlAsync("SELECT count(*) FROM late"));
    }

    private static async Task PromoteAsync(TestCluster cluster, params string[] options)
    {
        Printed result = await cluster.CommandAsync(["promote-cluster", "--force", .. options]);
        Assert.True(result.ExitCode == 0, result.Output + result.Error);
    }

    [Fact]
    public Task The_other_site_fails_over_while_nobody_follows_it_and_then_a_password_is_wrong() =>
        TestCluster.RunAsync(new() { DataNodes = 2, Witness = true }, async first =>
    {
        await using var second = new TestCluster(SecondSite.Options(SecondSite.Behind(first), nodes: 1));
        await second.RunAsync(async () =>
        {
            TestNode leader = second.Nodes[0];
            leader.Start();
            await second.FollowsAsync();
            await second.ReceivesAsync(first);
            string life = leader.Life;

            leader.Crash();
            TestNode old = await first.PrimaryAsync();
            // Else the next primary there may lack what is here already, and this site is rewound.
            await first.CaughtUpAsync();
            old.Crash();
            await Wait.UntilAsync("another primary over there", async () => await first.PrimaryAsync() != old);

            string password = SetPassword(second, "of yesterday");
            leader.Start();
            await Wait.UntilAsync("the refused login to be told",
                async () => (await leader.GetAsync("/cluster")).Body.Contains("password authentication failed", StringComparison.Ordinal));
            // PostgreSQL itself may be refused before the node has its lease back, and who does not lead tells nothing of the other site.
            string silent = $"patroni_raft_site_silent{{scope=\"{SecondSite.Scope}\",name=\"{leader.Name}\"}} 1\n";
            await Wait.UntilAsync("the other site to be called silent",
                async () => (await leader.GetAsync("/metrics")).Body.Contains(silent, StringComparison.Ordinal));
            SetPassword(second, password);
            Assert.Equal(202, (await Rest.SendAsync(HttpMethod.Post, leader.ApiUrl + "/reload")).Status);
            await second.ReceivesAsync(first);
            Assert.Equal(life, leader.Life);
        });
    });

    /// <summary>Changes the password of replication in a cluster's file, and returns the former one.</summary>
    private static string SetPassword(TestCluster cluster, string password)
    {
        JsonNode replication = cluster.Document["postgresql"]!["authentication"]!["replication"]!;
        string former = (string)replication["password"]!;
        replication["password"] = password;
        cluster.WriteFile();
        return former;
    }
}
