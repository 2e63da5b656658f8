using System.Diagnostics;
using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Steps of the scenarios that check whether a failover keeps every acknowledged commit.</summary>
internal static class QuorumSteps
{
    private const int ShortTtl = 10;
    private const int ReportSeconds = 60;

    /// <summary>An election that has a winner promotes it well within this time.</summary>
    private static readonly TimeSpan ElectionTime = TimeSpan.FromSeconds(8);

    /// <summary>Starts quorum mode from an empty synchronous set, and waits until every standby is admitted.</summary>
    public static async Task StartQuorumModeAsync(this TestCluster cluster, bool strict)
    {
        await cluster.StopSynchronousModeAsync();
        await cluster.ConfigureAsync(new JsonObject
        {
            ["synchronous_mode"] = "quorum",
            ["synchronous_mode_strict"] = strict,
            // Blocked commits must not cause a failover.
            ["primary_stall_timeout"] = 300,
        }.ToJsonString());
        await cluster.FullSetAsync();
    }

    public static async Task StopSynchronousModeAsync(this TestCluster cluster)
    {
        await cluster.ConfigureAsync("""{"synchronous_mode": null, "synchronous_mode_strict": null}""");
        await Wait.UntilAsync("the end of synchronous mode", async () =>
            (await cluster.StateAsync())["sync"]?["leader"] is null
            && await (await cluster.PrimaryAsync()).TrySqlAsync("SHOW synchronous_standby_names") is "");
    }

    /// <summary>The standbys of the recorded synchronous set.</summary>
    public static async Task<string[]> RecordedSetAsync(this TestCluster cluster) =>
        ((string?)(await cluster.StateAsync())["sync"]?["sync_standby"] ?? "")
            .Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Waits until every standby is in the recorded set, and PostgreSQL counts its confirmations.</summary>
    public static Task FullSetAsync(this TestCluster cluster) => Wait.UntilAsync("a full synchronous set", async () =>
    {
        int standbys = cluster.DataNodes.Count - 1;
        object? counted = await (await cluster.PrimaryAsync()).TrySqlAsync(
            "SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum') AND state = 'streaming'");
        return counted as long? == standbys && (await cluster.RecordedSetAsync()).Length == standbys
            && (int?)(await cluster.StateAsync())["sync_set"]?["quorum"] == standbys - 1;
    });

    /// <summary>Shortens the lease, so that the next crash of the primary soon leads to an election.</summary>
    public static Task ShortenLeaseAsync(this TestCluster cluster) => cluster.SetTtlAsync(ShortTtl);

    /// <summary>Gives the next primary the usual long lease. The lease of a crashed primary stays short.</summary>
    public static Task RestoreTtlAsync(this TestCluster cluster) => cluster.ConfigureAsync(
        $$"""{"ttl": {{ClusterOptions.Calm.Ttl}}, "retry_timeout": {{ClusterOptions.Calm.RetryTimeout}}}""");

    /// <summary>Waits for the successor of a crashed primary, and checks that it has every acknowledged row.</summary>
    public static async Task<TestNode> SuccessorAsync(this TestCluster cluster, Writer writer)
    {
        await cluster.RestoreTtlAsync();
        TestNode promoted = await cluster.PrimaryAsync();
        await promoted.VerifyAcknowledgedRowsAsync(writer);
        return promoted;
    }

    /// <summary>
    /// Waits for the result of the election after a crash of the primary. Returns the new primary, which must have
    /// every acknowledged row, or null if the decision is left to the operator.
    /// </summary>
    public static async Task<TestNode?> ElectionResultAsync(this TestCluster cluster, Writer writer)
    {
        await cluster.RestoreTtlAsync();
        var vacant = new Stopwatch();
        TestNode? promoted = null;
        await Wait.UntilAsync("a new primary, or the advice to accept a data loss", async () =>
        {
            if ((promoted = await cluster.FindPrimaryAsync()) is not null) return true;
            if ((await cluster.StateAsync())["lifecycle"]?["lease"] is null) vacant.Start();
            else vacant.Reset();
            return vacant.Elapsed > ElectionTime
                && (await cluster.CommandAsync("explain")).Output.Contains("--accept-data-loss", StringComparison.Ordinal);
        });
        if (promoted is not null) await promoted.VerifyAcknowledgedRowsAsync(writer);
        return promoted;
    }

    /// <summary>
    /// Waits for a problem and returns its message, or null after the deadline. A test asserts the result after it has
    /// checked the rows, so that a missing report does not hide a data loss.
    /// </summary>
    public static async Task<string?> AwaitProblemAsync(this TestNode node, string code)
    {
        var waited = Stopwatch.StartNew();
        string? message = null;
        await Wait.UntilAsync($"{node.Name} to report {code}", async () =>
            (message = await node.ProblemAsync(code)) is not null || waited.Elapsed.TotalSeconds > ReportSeconds,
            2 * ReportSeconds);
        return message;
    }

    /// <summary>The message of a problem; null if the node does not report the problem or does not answer.</summary>
    public static async Task<string?> ProblemAsync(this TestNode node, string code) =>
        (string?)((await node.GetAsync("/patroni")).Json?["raft"]?["problems"] as JsonArray)
            ?.FirstOrDefault(problem => (string?)problem!["code"] == code)?["message"];

    public static Task ProblemEndsAsync(this TestNode node, string code) =>
        Wait.UntilAsync($"{node.Name} to stop reporting {code}", async () => !await node.HasProblemAsync(code));

    /// <summary>Stops the agent and its PostgreSQL, as the service manager does.</summary>
    public static async Task StopServiceAsync(this TestNode node)
    {
        node.SignalAgent(ProcessControl.SigTerm);
        Assert.Equal(0, await node.AgentExitAsync());
        await Wait.UntilAsync($"PostgreSQL on {node.Name} to stop", () => node.PostgresProcesses.Count == 0);
    }

    public static Task RestartPostgresAsync(this TestNode node) =>
        Wait.UntilAsync($"a restart of PostgreSQL on {node.Name}", async () =>
            (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", new JsonObject(), Wait.Seconds))
                .Status == 200);

    /// <summary>Suspends the WAL sender of a standby, which receives no more WAL from this primary.</summary>
    public static async Task SuspendSenderAsync(this TestNode primary, TestNode standby) => ProcessControl.Signal(
        await primary.SqlAsync<int>($"SELECT pid FROM pg_stat_replication WHERE application_name = '{standby.Name}'"),
        ProcessControl.SigStop);

    /// <summary>Terminates the WAL sender of a standby, and waits until the standby streams again.</summary>
    public static async Task TerminateSenderAsync(this TestNode primary, TestNode standby)
    {
        string senders = $"pg_stat_replication WHERE application_name = '{standby.Name}'";
        int former = await primary.SqlAsync<int>($"SELECT pid FROM {senders}");
        await primary.SqlAsync($"SELECT pg_terminate_backend({former})");
        await Wait.UntilAsync($"a new connection of {standby.Name}", async () =>
            await primary.TrySqlAsync($"SELECT count(*) FROM {senders} AND pid <> {former} AND state = 'streaming'") is 1L);
    }

    /// <summary>Waits until the standbys have flushed all WAL that the primary has flushed by now.</summary>
    public static async Task ReceivedAsync(this TestNode primary, params TestNode[] standbys)
    {
        string end = await primary.SqlAsync<string>("SELECT pg_current_wal_flush_lsn()::text");
        foreach (TestNode standby in standbys)
        {
            await Wait.UntilAsync($"{standby.Name} to receive WAL up to {end}",
                async () => await standby.TrySqlAsync($"SELECT pg_last_wal_receive_lsn() >= '{end}'") is true);
        }
    }
}
