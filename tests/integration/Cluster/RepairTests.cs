using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>What fails again and again backs off and says why; what waits for a restart gets it; what cannot recover is cloned.</summary>
public sealed class RepairTests
{
    [Fact]
    public async Task A_bootstrap_that_always_fails_backs_off_keeps_two_directories_and_says_why()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        TestNode node = cluster["node1"];
        string wal = Path.Combine(node.Directory, "wal"), attempts = Path.Combine(cluster.Root, "attempts"), script = Path.Combine(cluster.Root, "fails.sh");
        await File.WriteAllTextAsync(script,
            $"#!/bin/sh\necho again >> '{attempts}'\ntest -e '{attempts}.end' && exit 0\necho the application is not there >&2\nexit 3\n");
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        cluster.Document["bootstrap"]!["post_init"] = script;
        ((JsonArray)cluster.Document["bootstrap"]!["initdb"]!).Add(new JsonObject { ["waldir"] = wal });
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            node.Start();
            await Wait.UntilAsync("three attempts", () => Attempts() >= 3);
            await Wait.UntilAsync("the reason in GET /cluster, between attempts and during them", async () =>
                Member(await node.GetAsync("/cluster")) is { } member && (string?)member["state"] == "initdb failed"
                && (string?)member["raft"]?["note"] is { } note && note.Contains("the application is not there", StringComparison.Ordinal)
                && note.Contains("in a row", StringComparison.Ordinal));
            Printed list = await cluster.CommandAsync("list");
            Assert.Contains("the application is not there", list.Output);
            // The next one is there a moment before the oldest goes.
            foreach (string failed in new[] { "pgdata.failed-*", "wal.failed-*" })
                await Wait.UntilAsync($"two of {failed} at most to be kept", () => Directory.GetDirectories(node.Directory, failed).Length is 1 or 2);
            // And it ends as soon as the cause is gone.
            await File.WriteAllTextAsync(attempts + ".end", "");
            await cluster.WholeAsync();
            Assert.Equal(wal, new FileInfo(Path.Combine(node.DataDirectory, "pg_wal")).LinkTarget);
            await Wait.UntilAsync("nothing more to be told of the member",
                async () => Member(await node.GetAsync("/cluster")) is { } member && member["raft"] is null);
        });
        int Attempts() => File.Exists(attempts) ? File.ReadAllLines(attempts).Length : 0;
    }

    [Fact]
    public async Task A_saved_data_directory_keeps_its_wal_directory_until_the_operator_frees_it_for_a_clone()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2 });
        foreach (TestNode node in cluster.Nodes)
            cluster.Document["nodes"]![node.Name]!["postgresql"]!["basebackup"] = new JsonArray(
                new JsonObject { ["waldir"] = Path.Combine(node.Directory, "wal") });
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode replica = await cluster.ReplicaAsync();
            string wal = Path.Combine(replica.Directory, "wal");
            replica.Crash();
            string saved = replica.DataDirectory + ".saved";
            Directory.Move(replica.DataDirectory, saved);
            string own = Path.Combine(wal, "00000063.history");
            File.WriteAllText(own, "");

            replica.Start();
            await Wait.UntilAsync("the refusal in GET /cluster", async () => (await replica.GetAsync("/cluster")).Body.Contains(wal, StringComparison.Ordinal));
            Assert.True(File.Exists(Path.Combine(saved, "pg_wal", Path.GetFileName(own))));

            Directory.Move(wal, wal + ".saved");
            await cluster.WholeAsync();
            Assert.Equal(wal, new FileInfo(Path.Combine(replica.DataDirectory, "pg_wal")).LinkTarget);
        });
    }

    /// <summary>PostgreSQL wants the standbys restarted first; who restarts the primary first stops the replay of all of them.</summary>
    [Fact]
    public Task Standbys_whose_replay_waits_for_higher_settings_restart_themselves_and_can_take_over() =>
    TestCluster.RunAsync(new() { DataNodes = 3, Ttl = 10 }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await Wait.UntilAsync("the patch",
            async () => (await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"max_connections": 80}}}""")!)).Status == 200);
        await Wait.UntilAsync("the pending restart of all", async () => (await cluster.WhereAsync(async node =>
            ((await node.GetAsync("/patroni")).Json?["pending_restart"]) is not null)).Length == 3);
        TestNode[] replicas = [.. cluster.DataNodes.Where(node => node != primary)];
        string[] started = [.. await Task.WhenAll(replicas.Select(StartAsync))];
        ApiAnswer restart = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/restart", new JsonObject(), Wait.Seconds);
        Assert.True(restart.Status == 200, restart.ToString());
        foreach ((TestNode replica, string before) in replicas.Zip(started))
        {
            await Wait.UntilAsync($"{replica.Name} to be restarted with the new value", async () =>
                await StartAsync(replica) is { Length: > 0 } now && now != before && await HasRaisedAsync(replica));
        }
        await cluster.WholeAsync();
        ApiAnswer switched = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/switchover",
            new JsonObject { ["leader"] = primary.Name, ["candidate"] = replicas[0].Name }, Wait.Seconds);
        Assert.True(switched.Status == 200, switched.ToString());
        await cluster.WholeAsync();

        static async Task<string> StartAsync(TestNode node) => (string?)(await node.GetAsync("/patroni")).Json?["postmaster_start_time"] ?? "";
    });

    /// <summary>All standbys wait, and the primary is lost: each restarts itself before it stands.</summary>
    [Fact]
    public Task A_primary_that_is_lost_right_after_it_raised_its_settings_is_replaced() =>
    TestCluster.RunAsync(new() { DataNodes = 3, Ttl = 10 }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync();
        await Wait.UntilAsync("the patch",
            async () => (await cluster.PatchConfigAsync(JsonNode.Parse("""{"postgresql": {"parameters": {"max_connections": 80}}}""")!)).Status == 200);
        await Wait.UntilAsync("the pending restart of all",
            async () => (await cluster.WhereAsync(async node => ((await node.GetAsync("/patroni")).Json?["pending_restart"]) is not null)).Length == 3);
        TestNode[] replicas = [.. cluster.DataNodes.Where(node => node != primary)];
        // A stopped agent sees nothing of it until the primary is gone.
        replicas[1].SignalAgent(ProcessControl.SigStop);
        ApiAnswer restart = await Rest.SendAsync(HttpMethod.Post, primary.ApiUrl + "/restart", new JsonObject(), Wait.Seconds);
        Assert.True(restart.Status is 200 or 503, restart.ToString());
        await Wait.UntilAsync("the replay to wait, and nobody to see it", () => ReplayWaitsAsync(replicas[1]));
        await Wait.UntilAsync("the other to be restarted", async () => await replicas[0].StreamsAsync() && await HasRaisedAsync(replicas[0]));
        primary.Crash();
        replicas[1].SignalAgent(ProcessControl.SigCont);
        TestNode next = await Wait.ForAsync("another primary",
            async () => (await cluster.WhereAsync(node => node.IsPrimaryAsync())).SingleOrDefault(node => node != primary));
        Assert.Equal("80", await next.SqlAsync("SHOW max_connections"));
        primary.Start();
        await cluster.WholeAsync();
    });

    /// <summary>The primary's WAL is damaged on its way: recovery refuses the record for ever.</summary>
    [Fact]
    public Task A_replica_that_stops_over_a_bad_record_is_cloned_anew() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync();
        await cluster.CaughtUpAsync();
        replica.KillAgent();
        replica.KillGuard();
        await replica.QuitPostgresAsync();
        string at = (string)(await primary.SqlAsync("SELECT pg_current_wal_insert_lsn()::text"))!;
        await primary.SqlAsync("CREATE TABLE filled AS SELECT n, repeat('x', 500) AS text FROM generate_series(1, 2000) n");
        string segment = (string)(await primary.SqlAsync($"SELECT pg_walfile_name('{at}')"))!;
        long offset = Convert.ToInt64(await primary.SqlAsync($"SELECT (pg_walfile_name_offset('{at}')).file_offset"));
        string end = (string)(await primary.SqlAsync("SELECT pg_current_wal_insert_lsn()::text"))!;
        TestNode other = cluster.DataNodes.Single(node => node != primary && node != replica);
        await Wait.UntilAsync("the other replica to have it",
            async () => await other.TrySqlAsync($"SELECT pg_last_wal_replay_lsn() >= '{end}'::pg_lsn") is true);
        // Since version 17 a primary sends from memory what it still has there: two whole segments are more than it keeps.
        for (int segments = 0; segments < 2; segments++) await primary.SqlAsync("SELECT pg_switch_wal()::text FROM (SELECT txid_current()) AS written");
        // The primary's agent reads a sample of the new WAL, and could find the damage first. A new agent begins after it.
        Assert.Equal(0, (await cluster.CommandAsync("restart-agent", primary.Name)).ExitCode);
        await using (FileStream file = new(Path.Combine(primary.DataDirectory, "pg_wal", segment), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite))
        {
            // Some way into what the replica lacks, so that it begins well and then stops. Pages of an index have zeros there already.
            file.Seek(offset + 40_000, SeekOrigin.Begin);
            await file.WriteAsync(Enumerable.Repeat((byte)0x55, 256).ToArray());
        }
        ulong life = Life(replica);
        replica.Start();
        await Wait.UntilAsync("the replica to be cloned anew", () => Life(replica) is var now && now != 0 && now != life, 240);
        await cluster.WholeAsync();
        await cluster.CaughtUpAsync();
        Assert.Equal(2000L, await replica.SqlAsync("SELECT count(*) FROM filled"));

        // 0 in the middle of the clone.
        static ulong Life(TestNode node) => DataIncarnation.Read(node.DataDirectory, new(node.Name)).Value;
    });

    /// <summary>Whether it runs with the raised value; it may be in the middle of its restart.</summary>
    private static async Task<bool> HasRaisedAsync(TestNode node)
    {
        try
        {
            return (string)(await node.SqlAsync("SHOW max_connections"))! == "80";
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }

    /// <summary>Whether higher settings of the primary have stopped the replay; before version 14 they stop the whole standby.</summary>
    private static async Task<bool> ReplayWaitsAsync(TestNode standby)
    {
        try
        {
            return (bool)(await standby.SqlAsync("SELECT pg_is_wal_replay_paused()"))!;
        }
        catch (NpgsqlException)
        {
            return standby.PostgresProcesses.Count == 0;
        }
    }

    private static JsonNode? Member(ApiAnswer cluster) => (cluster.Json?["members"] as JsonArray)?.FirstOrDefault();
}
