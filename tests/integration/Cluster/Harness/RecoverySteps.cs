using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Steps of the scenarios in which a member's data is reverted, diverged or incomplete.</summary>
internal static class RecoverySteps
{
    public static async Task ConfigureAsync(this TestCluster cluster, string patch)
    {
        ApiAnswer answer = await cluster.PatchConfigAsync(JsonNode.Parse(patch)!);
        Assert.True(answer.Status == 200, answer.ToString());
    }

    /// <summary>Changes the ttl and waits until the lease has it.</summary>
    public static async Task SetTtlAsync(this TestCluster cluster, int seconds)
    {
        await cluster.ConfigureAsync($$"""{"ttl": {{seconds}}, "retry_timeout": {{seconds / 3}}}""");
        await Wait.UntilAsync($"a lease of {seconds} s", async () => (long?)(await cluster.StateAsync())["lifecycle"]!["lease"]?["ttl_ms"] == seconds * 1000);
    }

    /// <summary>Pauses or resumes, and waits until the lease says so and every node knows: an agent that ends without knowing stops its PostgreSQL.</summary>
    public static async Task PauseAsync(this TestCluster cluster, bool value)
    {
        await Wait.UntilAsync("the patch of pause", async () =>
            (await cluster.PatchConfigAsync(new JsonObject { ["pause"] = value ? true : null })).Status == 200);
        await Wait.UntilAsync("the lease that fits", async () => (bool?)(await cluster.StateAsync())["lifecycle"]?["lease"]?["unbounded"] == value);
        await Wait.UntilAsync("every node to know", async () => (await cluster.WhereAsync(async node =>
            (await node.GetAsync("/patroni")).Json is { } status && (status["pause"] is not null) == value)).Length == cluster.Nodes.Count);
    }

    /// <summary>Turns strict synchronous mode on and returns the synchronous standby.</summary>
    public static async Task<TestNode> StrictStandbyAsync(this TestCluster cluster)
    {
        await cluster.ConfigureAsync("""{"synchronous_mode": true, "synchronous_mode_strict": true}""");
        return await Wait.ForAsync("one synchronous standby", async () =>
        {
            TestNode primary = await cluster.PrimaryAsync();
            object? name = await primary.TrySqlAsync("SELECT string_agg(application_name, ',') FROM pg_stat_replication WHERE sync_state = 'sync'");
            return await cluster.FindOnlyAsync(static node => node.PassesAsync("/sync")) is { } standby && standby.Name.Equals(name) ? standby : null;
        });
    }

    /// <summary>Waits until every node lists each standby with all WAL that the primary has written by now.</summary>
    public static async Task PositionsReportedAsync(this TestCluster cluster)
    {
        string end = await (await cluster.PrimaryAsync()).SqlAsync<string>("SELECT pg_current_wal_flush_lsn()::text");
        await cluster.CaughtUpAsync();
        await cluster.ReportedAsync(end);
    }

    /// <summary>Waits until every node lists each standby at the position or beyond.</summary>
    public static async Task ReportedAsync(this TestCluster cluster, string end)
    {
        foreach (TestNode node in cluster.DataNodes)
        {
            await Wait.UntilAsync($"{node.Name} to list the standbys at {end}", async () =>
                (await node.GetAsync("/cluster")).Json?["members"] is JsonArray members
                && members.Count(member => Position((string?)member!["receive_lsn"]) >= Position(end)) == cluster.DataNodes.Count - 1);
        }
    }

    /// <summary>Waits until <c>explain</c> prints all of the texts, and fails if a member is promoted meanwhile.</summary>
    public static Task LeaderlessAsync(this TestCluster cluster, params string[] texts) =>
        Wait.UntilAsync($"explain to print: {string.Join(" | ", texts)}", async () =>
        {
            string output = (await cluster.CommandAsync("explain")).Output;
            Assert.True(await cluster.FindPrimaryAsync() is null, $"a member was promoted:\n{output}");
            return texts.All(text => output.Contains(text, StringComparison.Ordinal));
        });

    /// <summary>What <c>explain</c> says about the change of leadership to the given primary.</summary>
    public static Task<JsonNode> LastChangeAsync(this TestCluster cluster, TestNode primary) => Wait.ForAsync($"the change to {primary.Name}", async () =>
        await cluster.CommandAsync("explain", "-f", "json") is { ExitCode: 0 } asked && JsonNode.Parse(asked.Output)!["changes"] is JsonArray { Count: > 0 } changes
        && (string?)changes[0]!["to"] == primary.Name
            ? changes[0]
            : null);

    /// <summary>The copies of the data directory that the agent has set aside.</summary>
    public static string[] KeptDirectories(this TestNode node) => Directory.GetDirectories(node.Directory, Path.GetFileName(node.DataDirectory) + ".kept-*");

    private static ulong Position(string? lsn) =>
        lsn?.Split('/') is [var high, var low] ? (Convert.ToUInt64(high, 16) << 32) | Convert.ToUInt64(low, 16) : 0;
}
