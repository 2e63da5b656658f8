using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// A new WAL receiver reports its replay position as flushed. A standby with unreplayed WAL beyond the fork would
/// therefore confirm commits that it never received, so it must get no upstream before it is rewound.
/// </summary>
public sealed class UnreplayedWalTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private const int Sessions = 10;

    /// <summary>Enough time for a standby with an upstream to replay its WAL, connect and confirm.</summary>
    private static readonly TimeSpan AgentDelay = TimeSpan.FromSeconds(2);

    [Fact]
    public Task Standby_gets_no_upstream_when_the_blocking_query_ends() => RunAsync(async (standby, query, _) =>
    {
        await ReactedAsync(standby);
        standby.SignalAgent(ProcessControl.SigStop);
        await query.EndAsync();
        // This is the injected fault, a slow agent. The test does not depend on what happens meanwhile.
        await Task.Delay(AgentDelay);
        standby.SignalAgent(ProcessControl.SigCont);
    });

    [Fact]
    public Task Standby_whose_replay_stays_blocked_is_restarted_without_an_upstream() =>
        RunAsync(async (standby, _, postmaster) =>
    {
        await ReactedAsync(standby);
        Assert.True(await standby.TrySqlAsync("SHOW primary_conninfo") is null or "" || HasRestarted(),
            $"{standby.Name} got an upstream while its replay was blocked");
        await Wait.UntilAsync($"{standby.Name} to restart", HasRestarted);

        bool HasRestarted() => ProcessControl.PostmasterOf(standby.DataDirectory) != postmaster;
    });

    [Fact]
    public Task Stopped_standby_is_started_without_an_upstream() =>
        RunAsync(crashes: true, scenario: static (standby, _, _) =>
    {
        standby.Start();
        return Task.CompletedTask;
    });

    /// <summary>Promotes the standby with less WAL, and runs the scenario on the other one while commits wait.</summary>
    /// <param name="scenario">Gets the diverged standby, the query that blocks its replay, and its postmaster.</param>
    /// <param name="crashes">Whether the diverged standby crashes right after the promotion.</param>
    private Task RunAsync(Func<TestNode, BlockingQuery, int, Task> scenario, bool crashes = false) =>
        shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: true);
        TestNode old = await cluster.PrimaryAsync(), winner = await cluster.ReplicaAsync();
        TestNode diverged = cluster.DataNodes.Single(node => node != old && node != winner);
        await old.SqlAsync("DROP TABLE IF EXISTS written; CREATE TABLE written (id bigint PRIMARY KEY)");
        // Streaming starts at the beginning of a segment, which must be before the fork.
        await old.SqlAsync("SELECT pg_switch_wal()::text");
        await using var query = new BlockingQuery();
        await query.StartAsync(cluster, diverged);
        await cluster.SetTtlAsync(15);
        await old.ReceivedAsync(winner);
        await old.SuspendSenderAsync(winner);
        // About 500 kB of WAL, which is more than the new primary writes before the commits.
        await old.SqlAsync("INSERT INTO written SELECT -generate_series(1, 4000)");
        await old.ReceivedAsync(diverged);
        (string life, int postmaster) = (diverged.Life, diverged.PostmasterId());

        old.Crash();
        await cluster.RestoreTtlAsync();
        Task<ApiAnswer> failover = Rest.SendAsync(HttpMethod.Post, winner.ApiUrl + "/failover",
            new JsonObject { ["candidate"] = winner.Name, ["accept_data_loss"] = true }, Wait.Seconds);
        await Wait.UntilAsync($"the promotion of {winner.Name}", async () =>
        {
            if (failover.IsCompleted) Assert.True((await failover).Status is 200 or 202, (await failover).ToString());
            return await winner.IsPrimaryAsync() && (string?)(await cluster.StateAsync())["lifecycle"]!["phase"] == "led";
        });
        if (crashes) diverged.Crash();
        Assert.Equal(0, await winner.SqlAsync<long>("SELECT count(*) FROM written"));

        string session = winner.ConnectionString() + ";Command Timeout=300;Cancellation Timeout=-1";
        await using var writer = new Writer(Enumerable.Repeat(session, Sessions), TimeSpan.FromMilliseconds(100));
        await using var check = new BackgroundCheck(() => ViolationsAsync(winner, diverged, life, writer), pauseMs: 50);
        await Wait.UntilAsync("commits that wait for a standby", async () => writer.Acknowledged > 0
            || await winner.TrySqlAsync(
                "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") is >= (long)Sessions);
        await scenario(diverged, query, postmaster);
        await Wait.UntilAsync($"the rewind of {diverged.Name}", () => !HasLife(diverged, life));
        await check.VerifyAsync();

        await writer.MoreAsync(Sessions);
        old.Start();
        await cluster.VerifyAsync(writer);
    });

    /// <summary>Waits until the agent of the standby has decided how to follow the new primary.</summary>
    private static Task ReactedAsync(TestNode standby) =>
        Wait.UntilAsync($"{standby.Name} to react to the promotion", async () =>
            (string?)(await standby.GetAsync("/patroni")).Json?["raft"]?["rule"] == "follow.replay-first"
            || await standby.TrySqlAsync("SHOW primary_conninfo") is not "");

    /// <summary>Finds everything that must not happen before the rewind of the standby.</summary>
    private static async Task<IEnumerable<string>> ViolationsAsync(
        TestNode primary, TestNode standby, string life, Writer writer)
    {
        List<string> found = [];
        if (writer.Acknowledged > 0)
            found.Add($"commits were acknowledged while {standby.Name} had no WAL of the new timeline");
        if (await standby.TrySqlAsync("SHOW primary_conninfo") is string upstream
            && upstream.Contains($"{primary.PostgresPort}", StringComparison.Ordinal))
            found.Add($"{standby.Name} had an upstream before its rewind");
        string senders = $"SELECT count(*) FROM pg_stat_replication WHERE application_name = '{standby.Name}'";
        if (await primary.TrySqlAsync(senders) is > 0L)
            found.Add($"{standby.Name} connected to the new primary before its rewind");
        // This is read last, so the data was not rewound yet when the observations above were made.
        return HasLife(standby, life) ? found : [];
    }

    private static bool HasLife(TestNode node, string life)
    {
        try
        {
            return node.Life == life;
        }
        catch (Exception e) when (e is IOException or InvalidOperationException)
        {
            // pg_rewind is replacing the file.
            return false;
        }
    }
}
