using System.Globalization;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;
using Xunit.Abstractions;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// Applications behind PgBouncer and HAProxy, both with the files that the product ships. No client may see an error, whatever becomes of the switchover.
/// SWITCHOVERS (3) says how many, and POOLER_REPORT names a file for the measurements.
/// </summary>
public sealed class PoolerTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Clients_behind_a_pooler_see_no_error_in_a_switchover_that_succeeds_is_given_up_or_loses_its_agent()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm);
        await using Haproxy haproxy = await Haproxy.StartAsync(cluster);
        await using PgBouncer pooler = await PgBouncer.StartAsync(cluster, haproxy.WritePort);
        cluster.Document["pooler"] = PgBouncer.Section(pooler);
        // Nobody lets clients go on behind the back of an agent that takes long to start.
        cluster.Document["pooler"]!["resume_timeout"] = Wait.Seconds;
        // On a slow machine there must be time to find clients waiting.
        cluster.Document["pooler"]!["pause_timeout"] = 10;
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await Wait.UntilAsync("the log to know of clients that wait",
                async () => (int)(await cluster.StateAsync())["feature_level"]! >= StateMachine.Values.FeatureLevels.ClientsHeldLevel);
            await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE paid (id bigint, at timestamptz)");
            await pooler.ServesAsync();
            // Another cluster with the same pooler switches over at the same time.
            await pooler.OrderAsync($"PAUSE {PgBouncer.Foreign}");
            await SwitchedOverAsync(cluster, haproxy, pooler);
            Assert.True(await pooler.HoldsBackAsync(PgBouncer.Foreign), "the clients of another cluster went on");

            await using Pgbench clients = await Pgbench.StartAsync(cluster, pooler.Port, PgBouncer.Database);
            await GivenUpAsync(cluster, pooler);
            await ContinuedAsync(cluster, pooler);
            await RolledAsync(cluster);
            await StopPrimaryAsync(cluster);

            // An open transaction does not prevent the stop, and causes no error for the other clients.
            await using var connection = new NpgsqlConnection(pooler.ConnectionString);
            await connection.OpenAsync();
            await using var begin = new NpgsqlCommand("BEGIN; INSERT INTO paid VALUES (-3, now())", connection);
            await begin.ExecuteNonQueryAsync();
            await StopPrimaryAsync(cluster);
            await pooler.ServesAsync();
            PgbenchResult result = await clients.EndAsync();
            Assert.True(result.ExitCode == 0, result.Said);
        });
    }

    /// <summary>Beside the clients of the pooler one writes through HAProxy alone: it is interrupted every time, or there would be nothing to prove.</summary>
    private async Task SwitchedOverAsync(TestCluster cluster, Haproxy haproxy, PgBouncer pooler)
    {
        await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE routed (id bigint PRIMARY KEY)");
        await using Pgbench clients = await Pgbench.StartAsync(cluster, pooler.Port, PgBouncer.Database);
        await using var alone = new RoutedLoad(haproxy);
        await alone.MoreWritesAsync(1);
        int rounds = Number("SWITCHOVERS", 3);
        for (int round = 0; round < rounds; round++)
        {
            await cluster.SwitchOverAsync();
            await cluster.WholeAsync();
            await alone.MoreWritesAsync(1);
        }
        PgbenchResult result = await clients.EndAsync();
        Assert.True(result.ExitCode == 0, result.Said);
        Assert.NotEmpty(alone.Describe());
        string figures =
            $"{rounds} switchovers: {result.Statements} statements of 16 clients, none failed, the longest took {result.Longest.TotalSeconds:0.000} s; "
            + $"one writer through HAProxy alone was interrupted for up to {alone.LongestGap.TotalSeconds:0.000} s:\n{alone.Describe()}\n";
        output.WriteLine(figures);
        if (Environment.GetEnvironmentVariable("POOLER_REPORT") is { Length: > 0 } report) await File.AppendAllTextAsync(report, figures);
    }

    /// <summary>Stops the primary's agent as its service would, and starts it again when another member leads.</summary>
    private static async Task StopPrimaryAsync(TestCluster cluster)
    {
        await cluster.WholeAsync();
        TestNode old = await cluster.PrimaryAsync();
        old.SignalAgent(ProcessControl.SigTerm);
        await old.AgentExitAsync();
        Assert.NotSame(old, await cluster.PrimaryAsync());
        old.Start();
        await cluster.WholeAsync();
    }

    /// <summary>A raised limit needs a switchover, and a lowered limit a restart of the primary in place.</summary>
    private static async Task RolledAsync(TestCluster cluster)
    {
        foreach (int connections in new[] { 80, 70 })
        {
            await cluster.PatchConfigAsync(JsonNode.Parse($$$$"""{"postgresql": {"parameters": {"max_connections": {{{{connections}}}}}}}""")!);
            Printed printed = await cluster.CommandAsync("restart", TestCluster.Scope, "--rolling", "--pending", "--drain", "0", "--force");
            Assert.True(printed.ExitCode == 0, printed.ToString());
            Assert.Equal($"{connections}", await (await cluster.PrimaryAsync()).SqlAsync("SHOW max_connections"));
        }
    }

    /// <summary>A transaction that stays open costs the switchover and nothing else.</summary>
    private static async Task GivenUpAsync(TestCluster cluster, PgBouncer pooler)
    {
        (TestNode old, TestNode target) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await using var connection = new NpgsqlConnection(pooler.ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await using var command = new NpgsqlCommand("INSERT INTO paid VALUES (-1, now())", connection, transaction);
        await command.ExecuteNonQueryAsync();

        Assert.Equal(503, (await SwitchAsync(old, target)).Status);
        Assert.Same(old, await cluster.PrimaryAsync());
        await command.ExecuteNonQueryAsync();
        await transaction.CommitAsync();
        await pooler.ServesAsync();
        await Wait.UntilAsync("the log to know that clients go on", async () => await LastAsync(old, "clients_resumed") > await LastAsync(old, "clients_held"));
        Assert.Equal(2L, await old.SqlAsync("SELECT count(*) FROM paid WHERE id = -1"));
    }

    /// <summary>An agent that dies while its clients wait leaves them to the next one, which finds in the log what was begun.</summary>
    private static async Task ContinuedAsync(TestCluster cluster, PgBouncer pooler)
    {
        (TestNode old, TestNode target) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
        await using var connection = new NpgsqlConnection(pooler.ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await using var command = new NpgsqlCommand("SELECT txid_current()", connection, transaction);
        await command.ExecuteScalarAsync();

        Task<ApiAnswer> asked = SwitchAsync(old, target);
        await Wait.UntilAsync("clients to wait", () => pooler.HoldsBackAsync(PgBouncer.Database));
        old.KillAgent();
        await transaction.CommitAsync();
        await asked;
        old.Start();
        await Wait.UntilAsync($"{target.Name} to lead", () => target.IsPrimaryAsync());
        await cluster.WholeAsync();
        await pooler.ServesAsync();
    }

    /// <summary>Number of the newest event of a type; 0 when there was none.</summary>
    private static async Task<long> LastAsync(TestNode node, string type) => ((await node.GetAsync("/events?since=0&limit=1000")).Json?["events"] as JsonArray)?
        .Where(record => (string?)record!["event"]!["type"] == type).Select(static record => (long)record!["id"]!).DefaultIfEmpty().Max() ?? 0;

    private static Task<ApiAnswer> SwitchAsync(TestNode old, TestNode target) =>
        Rest.SendAsync(HttpMethod.Post, $"{old.ApiUrl}/switchover", new JsonObject { ["leader"] = old.Name, ["candidate"] = target.Name }, Wait.Seconds);

    private static int Number(string name, int usual) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } given ? int.Parse(given, CultureInfo.InvariantCulture) : usual;
}
