using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>A firewall blocks one port of one node, and stays in place until the clients commit again. It joins the collection to keep the load low.</summary>
[Collection("one cluster at a time")]
public sealed class BlockedPortTests
{
    private const int PostgresPort = 5432;
    private static readonly ChaosOptions Options = new() { Dynamic = """{"primary_stall_timeout": 5}""" };

    [Fact]
    public Task Synchronous_primary_that_nobody_reaches_is_replaced_and_loses_nothing() => RunAsync(Options with { SynchronousMode = "on" }, async cluster =>
    {
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, 1);
        foreach (bool rejects in new[] { false, true })
        {
            ChaosNode old = await cluster.PrimaryAsync();
            await Wait.UntilAsync("a synchronous standby", async () => (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).Length > 0);
            cluster.Network.BlockPort(old.Number, PostgresPort, rejects);
            await cluster.OtherPrimaryAsync(old);
            await workload.MoreAsync(20);
            cluster.Network.Heal();
            await cluster.WholeAsync();
        }
        Assert.Empty(Checker.Judge(await workload.EndAsync()).Anomalies);
    });

    /// <summary>The long lease keeps the automatic failover from coming first.</summary>
    [Fact]
    public Task Operator_can_fail_over_from_a_primary_that_nobody_reaches() => RunAsync(new() { Ttl = 300, SynchronousMode = "on" }, async cluster =>
    {
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, 1);
        ChaosNode old = await cluster.PrimaryAsync();
        ChaosNode candidate = await Wait.ForAsync("a synchronous standby", async () =>
            (await cluster.WhereAsync(static node => node.PassesAsync("/sync"))).FirstOrDefault());
        cluster.Network.BlockPort(old.Number, PostgresPort, rejects: true);
        await Wait.UntilAsync("the candidate to lose its stream", async () =>
            (await candidate.GetAsync("/patroni")).Json is { } status && (string?)status["replication_state"] != "streaming");

        await Wait.UntilAsync("the failover to be accepted", async () => await candidate.IsPrimaryAsync()
            || (await Rest.SendAsync(HttpMethod.Post, old.ApiUrl + "/failover", new JsonObject { ["candidate"] = candidate.Name })).Status == 200);
        await workload.MoreAsync(20);
        cluster.Network.Heal();
        await cluster.WholeAsync();
        Assert.Empty(Checker.Judge(await workload.EndAsync()).Anomalies);
    });

    [Fact]
    public Task Asynchronous_primary_stays_while_clients_commit_and_a_blocked_Raft_leader_takes_proposals() =>
        RunAsync(Options with { Synchronous = false }, async cluster =>
    {
        ChaosNode raftLeader = await cluster.RaftLeaderAsync();
        if (await cluster.PrimaryAsync() == raftLeader)
        {
            Assert.Equal(200, (await raftLeader.AskForSwitchoverAsync(null, Wait.Seconds)).Status);
            await cluster.WholeAsync();
        }
        ChaosNode primary = await cluster.PrimaryAsync();
        string epoch = await primary.EpochAsync();
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, 1);

        cluster.Network.RefusePostgres(primary.Number);
        await Wait.UntilAsync("the primary to report it", async () => (await cluster.NoteOfAsync(primary))?.Contains("stays primary") == true);
        cluster.Network.BlockPort(raftLeader.Number, NodeNetwork.RaftPort);
        // Each renewal is a proposal. Together they outlast the lease and primary_stall_timeout.
        HashSet<string?> renewals = [];
        await Wait.UntilAsync("eight renewals of the lease", async () =>
        {
            renewals.Add((await raftLeader.GetAsync("/state")).Json?["lifecycle"]?["lease"]?["last_renewal_index"]?.ToString());
            return renewals.Count > 8;
        });
        await workload.MoreAsync(20);
        Assert.Equal(epoch, await primary.EpochAsync());
        Assert.True(await primary.IsPrimaryAsync());
    });

    private static async Task RunAsync(ChaosOptions options, Func<ChaosCluster, Task> scenario)
    {
        await using var cluster = new ChaosCluster(options);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await scenario(cluster);
        });
    }
}
