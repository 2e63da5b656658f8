using System.Diagnostics;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The check of replication connections in a cluster with two quorum standbys.</summary>
public sealed class ForeignConnectionQuorumTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private static readonly TimeSpan Lag = TimeSpan.FromSeconds(2);

    [Fact]
    public Task Healthy_cluster_reports_no_foreign_or_unchecked_connection() => shared.RunAsync(async cluster =>
    {
        await using BackgroundCheck problems = ForeignConnectionTests.WatchProblems(cluster);
        await cluster.StartQuorumModeAsync(strict: false);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();

        // The agents restart first. A slow restart during the check of a new connection would rightly be reported.
        foreach (TestNode node in new[] { standby, primary })
        {
            node.KillAgent();
            node.Start();
            await SettleAsync();
        }
        await standby.RestartPostgresAsync();
        await SettleAsync();
        await primary.TerminateSenderAsync(standby);
        await SettleAsync();
        // An orderly reboot and a power loss, first of a standby and then of the primary.
        foreach (bool isPrimary in new[] { false, true })
        {
            TestNode node = await (isPrimary ? cluster.PrimaryAsync() : cluster.ReplicaAsync());
            await node.StopServiceAsync();
            node.Start();
            await SettleAsync();
            node = await (isPrimary ? cluster.PrimaryAsync() : cluster.ReplicaAsync());
            node.Crash();
            node.Start();
            await SettleAsync();
        }
        await cluster.SwitchOverAsync();
        await SettleAsync();

        await cluster.VerifyAsync(writer);
        await problems.VerifyAsync();

        async Task SettleAsync()
        {
            await cluster.WholeAsync();
            await cluster.FullSetAsync();
            await writer.MoreAsync(100);
        }
    });

    [Fact]
    public Task Removed_server_does_not_confirm_commits_for_a_new_member_with_its_name() => shared.RunAsync(async cluster =>
    {
        await cluster.StartQuorumModeAsync(strict: false);
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync(), raftLeader = await cluster.RaftLeaderAsync();
        TestNode removed = cluster.DataNodes.Last(node => node != primary && node != raftLeader);
        TestNode lagging = cluster.DataNodes.Single(node => node != primary && node != removed);
        string? message;
        try
        {
            TestNode replacement = await ReplaceAsync(cluster, removed);
            message = await primary.AwaitProblemAsync(ForeignConnectionTests.Foreign);
            if (message is not null) await ForeignConnectionTests.ExcludedAsync(cluster, primary, replacement);
            await cluster.ShortenLeaseAsync();
            await primary.SuspendSenderAsync(lagging);
            long before = writer.Acknowledged;
            var lag = Stopwatch.StartNew();
            await Wait.UntilAsync("the end of the lag", () => writer.Acknowledged > before + 30 || lag.Elapsed > Lag);
            primary.Crash();

            await cluster.ElectionResultAsync(writer);
        }
        finally
        {
            removed.KillAgent();
            await removed.QuitPostgresAsync();
            removed.Crash();
            new GuardFiles(removed.DataDirectory).Remove();
        }
        Assert.Contains("127.0.0.1", message, StringComparison.Ordinal);
        primary.Start();
        await cluster.FullSetAsync();
        await cluster.VerifyAsync(writer);
    });

    /// <summary>Removes a member that keeps running and streaming, and adds a new machine with the same name.</summary>
    private static async Task<TestNode> ReplaceAsync(TestCluster cluster, TestNode removed)
    {
        // If the slot is created again, the removed server takes it before the new member has finished its clone.
        await removed.SqlAsync("ALTER SYSTEM SET wal_retrieve_retry_interval = 100");
        await removed.SqlAsync("SELECT pg_reload_conf()");
        Printed removal = await cluster.CommandAsync("raft", "remove", removed.Name, "--force");
        Assert.True(removal.ExitCode == 0, removal.Output + removal.Error);
        cluster.DropNode(removed);

        TestNode replacement = cluster.AddReplacement(removed.Name, [.. cluster.Nodes.Select(static node => node.ApiUrl)]);
        replacement.Start();
        await Wait.UntilAsync("the new agent", async () => (await replacement.GetAsync("/liveness")).Status != 0);
        Printed addition = await cluster.CommandAsync("raft", "add", replacement.RaftAddress, "--force");
        Assert.True(addition.ExitCode == 0, addition.Output + addition.Error);
        await Wait.UntilAsync("PostgreSQL on the new member", () => replacement.PassesAsync("/health"));
        await (await cluster.PrimaryAsync()).ReceivedAsync(removed);
        return replacement;
    }
}
