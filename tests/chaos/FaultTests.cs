using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>One cluster with clients for all scenarios. Its judgement is of each scenario alone.</summary>
public sealed class FaultCluster : IAsyncLifetime
{
    internal static readonly TimeSpan Ttl = TimeSpan.FromSeconds(4);
    private ChaosCluster? cluster;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (cluster is not null) await cluster.DisposeAsync();
    }

    internal async Task RunAsync(Func<ChaosCluster, Striker, Task> scenario)
    {
        try
        {
            if (cluster is null)
            {
                cluster = new(new() { Ttl = Ttl.TotalSeconds, LoopWait = 0.8, RetryTimeout = 1.2 });
                await cluster.FormAsync();
            }
            await cluster.RunAsync(async () =>
            {
                await cluster.WholeAsync();
                await using Workload workload = await Workload.StartAsync(cluster.DataNodes, 1);
                await scenario(cluster, new Striker(cluster, workload.Ledger, _ => { }));
                await cluster.WholeAsync();
                await workload.MoreAsync(20);
                Assert.Empty(Checker.Judge(await workload.EndAsync()).Anomalies);
                Assert.Empty(cluster.Addresses.Doubles);
            });
        }
        catch
        {
            // What a failed scenario leaves behind says nothing of the next one.
            if (cluster is not null) await cluster.DisposeAsync();
            cluster = null;
            throw;
        }
    }
}

/// <summary>The lease of 4 s leaves no room for the load of other clusters, so these tests run alone.</summary>
[CollectionDefinition(nameof(FaultCollection), DisableParallelization = true)]
public sealed class FaultCollection : ICollectionFixture<FaultCluster>;

/// <summary>
/// Each fault that is more than a signal or a cut: it is seen to happen, nothing is lost, no two primaries; and what must not harm a primary does not.
/// </summary>
[Collection(nameof(FaultCollection))]
public sealed class FaultTests(FaultCluster shared)
{
    private static readonly TimeSpan Ttl = FaultCluster.Ttl;

    [Fact]
    public Task Agent_and_guard_are_killed_together_and_PostgreSQL_goes_on() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        await striker.StrikeAsync(FaultKind.KillAgentAndGuard, primary, Ttl * 0.25, seen: async () =>
        {
            await Wait.UntilAsync("both to be gone", () => !primary.AgentRuns && primary.Guards.Count == 0);
            Assert.True(primary.PostgresRuns);
        });
    });

    [Fact]
    public Task Agent_and_guard_stand_still_beyond_the_lease_and_fence_when_they_go_on() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        await striker.StrikeAsync(FaultKind.StopAgentAndGuard, old, Ttl * 2, seen: () => StoppedAsync(old));
        await cluster.OtherPrimaryAsync(old);
    });

    [Fact]
    public Task A_guard_that_stands_still_for_less_than_its_lease_harms_nobody() =>
    HarmlessAsync(FaultKind.StopGuard, Ttl * 0.25, (primary, _) => StoppedAsync(primary));

    /// <summary>A signal is sent in an instant; a busy machine takes its time to carry it out.</summary>
    private static Task StoppedAsync(ChaosNode node) => Wait.UntilAsync("the guard to stand still", () => node.GuardIsStopped);

    [Fact]
    public Task A_rebooted_primary_whose_PostgreSQL_is_started_by_others_and_that_hears_nobody_is_fenced() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        // As long as it hears nobody: afterwards the group would end it too.
        await striker.StrikeAsync(FaultKind.RebootAlone, old, Ttl * 3, dose: 0.05, seen: () => ForeignAsync(old),
            last: () => Wait.UntilAsync("the foreign PostgreSQL to be fenced", () => !old.ForeignPostgresRuns));
        await cluster.OtherPrimaryAsync(old);
    });

    [Fact]
    public Task A_rebooted_primary_whose_PostgreSQL_is_started_by_others_comes_back() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode old = await cluster.PrimaryAsync();
        await striker.StrikeAsync(FaultKind.Reboot, old, Ttl * 0.5, dose: 0.1, seen: () => ForeignAsync(old));
    });

    [Fact]
    public Task A_full_place_for_the_lease_does_not_harm_a_healthy_primary() => HarmlessAsync(FaultKind.FullVolatile, Ttl * 1.5, (primary, _) =>
        Wait.UntilAsync("the place to be full", () =>
        {
            // Whoever removed a file of his has made room.
            primary.FillVolatile();
            return primary.VolatileIsFull;
        }));

    [Fact]
    public Task The_directory_of_the_lease_is_removed_and_a_healthy_primary_goes_on() =>
    shared.RunAsync((cluster, striker) => SteadyAsync(cluster, async primary =>
    {
        // The new one has the same name: only what was in the old one tells them apart.
        string[] marks = [.. primary.VolatileEntries.Where(Directory.Exists).Select(static entry => Path.Combine(entry, "mark"))];
        Assert.NotEmpty(marks);
        foreach (string mark in marks) await File.WriteAllTextAsync(mark, "");
        await striker.StrikeAsync(FaultKind.RemoveVolatile, primary, Ttl * 1.5,
            last: () => Wait.UntilAsync("the directory to be made anew", () => primary.VolatileEntries.Count > 0));
        Assert.DoesNotContain(marks, File.Exists);
    }));

    [Fact]
    public Task Idle_connections_to_the_REST_API_do_not_harm_a_healthy_primary() =>
    HarmlessAsync(FaultKind.IdleConnections, Ttl * 1.5, async (primary, striker) =>
    {
        Assert.True(striker.Idle >= 500, $"only {striker.Idle} connections");
        // 503 is an answer too. Whether the primary kept its lease is judged after the fault.
        await Wait.UntilAsync("an answer to a health check", async () => (await primary.GetAsync("/primary")).Status is 200 or 503);
        // More than the agent may have descriptors.
    }, dose: 1);

    [Fact]
    public Task Few_descriptors_and_little_memory_for_agent_and_guard_never_make_two_primaries() => shared.RunAsync(async (cluster, striker) =>
    {
        foreach (FaultKind kind in new[] { FaultKind.FewDescriptors, FaultKind.LittleMemory })
        {
            ChaosNode primary = await cluster.PrimaryAsync();
            await striker.StrikeAsync(kind, primary, Ttl, dose: 0, seen: () =>
            {
                Assert.True(primary.Limited > 0 || !primary.AgentRuns);
                return Task.CompletedTask;
            });
            await cluster.WholeAsync();
        }
    });

    [Fact]
    public Task Failsafe_mode_carries_the_primary_while_no_log_reaches_anybody() => shared.RunAsync(async (cluster, striker) =>
    {
        await SwitchFailsafeAsync(cluster, striker, true);
        await Wait.UntilAsync("all three in the topology",
            async () => await (await cluster.PrimaryAsync()).GetAsync("/failsafe") is { Status: 200, Json: System.Text.Json.Nodes.JsonObject { Count: 3 } });
        await SteadyAsync(cluster, primary => striker.StrikeAsync(FaultKind.CutAllLogs, primary, Ttl * 1.5, seen: () => Wait.UntilAsync(
            "failsafe mode on the primary, or its end",
            async () => !await primary.IsPrimaryAsync() || (bool?)(await primary.GetAsync("/patroni")).Json?["failsafe_mode_is_active"] == true)));
        await SwitchFailsafeAsync(cluster, striker, false);
    });

    /// <summary>While the group elects a leader it takes no change; whoever asked too early asks again.</summary>
    private static async Task SwitchFailsafeAsync(ChaosCluster cluster, Striker striker, bool on)
    {
        await striker.BeginAsync(FaultKind.SwitchFailsafe, await cluster.PrimaryAsync());
        await Wait.UntilAsync($"failsafe mode to be {(on ? "on" : "off")}", async () =>
            await cluster.IsFailsafeAsync() == on
                || (await cluster.PatchAsync($$"""{ "failsafe_mode": {{(on ? "true" : "false")}} }""") && await cluster.IsFailsafeAsync() == on));
    }

    [Fact]
    public Task A_primary_that_is_cut_off_in_the_log_alone_is_succeeded() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode old = await cluster.PrimaryAsync(), other = cluster.Nodes.First(node => node != old);
        await striker.StrikeAsync(FaultKind.CutLog, old, Ttl, seen: async () =>
        {
            foreach (int port in (int[])[8008, 5432])
                await Wait.UntilAsync($"{old.Name} to reach port {port} of {other.Name}", () => cluster.Network.Reaches(old.Number, other.Number, port));
            Assert.False(cluster.Network.Reaches(old.Number, other.Number, NodeNetwork.RaftPort));
            Assert.False(cluster.Network.Reaches(other.Number, old.Number, NodeNetwork.RaftPort));
        }, last: () => cluster.OtherPrimaryAsync(old));
    });

    [Fact]
    public Task A_node_is_replaced_while_another_nodes_link_is_bad() => shared.RunAsync(async (cluster, striker) =>
    {
        ChaosNode node = await cluster.PrimaryAsync();
        await striker.StrikeAsync(FaultKind.Replace, node, Ttl * 0.25, dose: 0.5, seen: () => Wait.UntilAsync("two voters", async () =>
            await cluster.VotersAsync(node) is { Count: 2 } voters && !voters.Any(voter => voter.Contains(node.Address))));
        await Wait.UntilAsync("it to be a voter again", async () => (await cluster.VotersAsync(node)).Any(voter => voter.Contains(node.Address)));
    });

    private static Task ForeignAsync(ChaosNode node) => Wait.UntilAsync("PostgreSQL that nobody asked for", () => node.ForeignPostgresRuns);

    /// <summary>Whom a fault must not harm is still the same leader of the same epoch afterwards, and its PostgreSQL the same.</summary>
    private Task HarmlessAsync(FaultKind kind, TimeSpan length, Func<ChaosNode, Striker, Task> seen, double dose = 0.5) =>
        shared.RunAsync((cluster, striker) => SteadyAsync(cluster, primary => striker.StrikeAsync(kind, primary, length, dose, () => seen(primary, striker))));

    /// <summary>A busy machine may cost a lease of four seconds once; a fault that harms the primary costs it every time.</summary>
    private static async Task SteadyAsync(ChaosCluster cluster, Func<ChaosNode, Task> fault)
    {
        for (int round = 1; ; round++)
        {
            ChaosNode primary = await cluster.PrimaryAsync();
            (string Epoch, DateTime Started) before = (await primary.EpochAsync(), await primary.StartedAsync());
            await fault(primary);
            ChaosNode now = await cluster.PrimaryAsync();
            if (now == primary && (await now.EpochAsync(), await now.StartedAsync()) == before) return;
            Assert.True(round < 3, $"{primary.Name} lost its epoch {before.Epoch} or its PostgreSQL in each of {round} attempts");
            await cluster.WholeAsync();
        }
    }
}
