using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests.HostLoss;

/// <summary>A cluster from <c>init --production</c> with backups and clients, whose hosts can be lost and return.</summary>
internal sealed class ProductionCluster
{
    /// <summary>Only tests/chaos/run keeps the production timings, which a busy machine cannot meet.</summary>
    private static readonly bool IsStrict = Settings.Has("CHAOS_STRICT");

    private readonly HashSet<ChaosNode> lost = [], keptStopped = [];
    private readonly EventHistory events = new();
    private readonly BackupArchive archive;
    private NewClient client = null!;

    private ProductionCluster(ChaosCluster cluster) => (Cluster, archive) = (cluster, new(cluster.Root));

    /// <summary><c>ttl</c> and ten seconds, or more on a machine that may be busy.</summary>
    public static TimeSpan Bound => TimeSpan.FromSeconds(IsStrict ? 19 : 90);

    /// <summary>The same if <c>start-cluster</c> waits 60 s for a lost primary, in place of <c>ttl</c>.</summary>
    public static TimeSpan BoundAfterStart => Bound + TimeSpan.FromSeconds(51);

    public ChaosCluster Cluster { get; }

    public ChaosNode[] Present => [.. Cluster.Nodes.Where(node => !IsLost(node))];

    /// <summary>Forms the cluster, runs a scenario, and judges what the clients saw and what the archive holds.</summary>
    /// <param name="members">The number of nodes with PostgreSQL. Two nodes get a witness.</param>
    /// <param name="scenario">It must end on a cluster without a lost host.</param>
    public static async Task RunAsync(int members, Func<ProductionCluster, Task> scenario)
    {
        await using var cluster =
            new ChaosCluster(new() { Nodes = members | 1, Witness = members == 2, SynchronousMode = "quorum" });
        var production = new ProductionCluster(cluster);
        History history = new Ledger().ToHistory(new Dictionary<int, long[]>());
        try
        {
            await cluster.RunAsync(async () =>
            {
                await production.FormAsync();
                await using Workload workload = await Workload.StartAsync(cluster.DataNodes, seed: 1, isPinned: true);
                await using (production.client = await NewClient.StartAsync(cluster)) await scenario(production);
                history = await workload.EndAsync();
                Assert.Empty(Checker.Judge(history).Anomalies.Take(30));
                Assert.Empty(await new RestoreCheck(cluster, production.archive, Wait.Seconds)
                    .RunAsync(await cluster.PrimaryAsync()));
            });
        }
        finally
        {
            Results.Save(cluster, history, $"host-loss-{members}");
        }
    }

    public bool IsLost(ChaosNode node)
    {
        lock (lost) return lost.Contains(node);
    }

    /// <summary>The host falls silent, without closing a connection.</summary>
    public void Lose(ChaosNode node)
    {
        lock (lost)
        {
            lost.Add(node);
            Cluster.Network.Unplug(node.Number);
            node.Reboot();
        }
    }

    /// <summary>Starts the service, unless the host is lost or the service is kept stopped.</summary>
    public void Start(ChaosNode node)
    {
        lock (lost)
            if (!lost.Contains(node) && !keptStopped.Contains(node)) node.Start();
    }

    /// <summary>Disables the service until <see cref="Release"/>.</summary>
    public void KeepStopped(ChaosNode node)
    {
        lock (lost) keptStopped.Add(node);
    }

    public void Release(ChaosNode node)
    {
        lock (lost) keptStopped.Remove(node);
        Start(node);
    }

    public static Task StopAsync(ChaosNode node)
    {
        node.SignalAgent(ProcessControl.SigTerm);
        return Wait.UntilAsync($"the service of {node.Name} to stop", () => !node.AgentRuns, seconds: 300);
    }

    /// <summary>Lets all hosts return, waits until every standby can take over, and returns the primary.</summary>
    public async Task<ChaosNode> SettleAsync()
    {
        Cluster.Network.Heal();
        foreach (ChaosNode node in Cluster.Nodes.Where(IsLost)) Cluster.Network.Plug(node.Number);
        lock (lost) lost.Clear();
        await Wait.UntilAsync("a healthy cluster without an operation", async () =>
        {
            Array.ForEach(Present, Start);
            return await Cluster.IsWholeAsync() && await Cluster.HasSyncStandbysAsync(Cluster.DataNodes.Count - 1)
                && await Cluster.FindPrimaryAsync() is { } primary
                && (await primary.GetAsync("/cluster")).Json is { } json && json["raft"]?["operation"] is null;
        }, seconds: 180);
        await client.OutageAsync(Ledger.Now);
        return await Cluster.PrimaryAsync();
    }

    /// <summary>The longest time without a commit from now on, until commits succeed; null if that exceeds the bound.</summary>
    public async Task<TimeSpan?> OutageAsync(TimeSpan? bound = null)
    {
        TimeSpan limit = bound ?? Bound;
        long since = Ledger.Now;
        Task<TimeSpan> outage = client.OutageAsync(since);
        return await Task.WhenAny(outage, Task.Delay(limit + TimeSpan.FromSeconds(3))) == outage && await outage <= limit
            ? await outage
            : null;
    }

    public async Task ServesAsync() =>
        Assert.True(await OutageAsync() is not null, $"no client could commit within {Bound.TotalSeconds} s");

    /// <summary>The changes of the synchronous set since the last call.</summary>
    public async Task<SetChange[]> TakeSetChangesAsync()
    {
        int known = events.All.Count;
        await events.FetchAsync(await Cluster.FindPrimaryAsync() ?? Present.First(static node => node.AgentRuns));
        return [.. events.All.Skip(known).Where(static one => one.Type == "sync_state_changed").Select(SetChange.Of)];
    }

    /// <summary>Runs a command beside the cluster, as an operator's workstation does.</summary>
    public Task<Printed> CommandAsync(ChaosNode node, params string[] arguments) => Product.RunProgramAsync(
        Cluster.Root, node.Executable[0], [.. node.Executable.Skip(1), .. arguments, "-c", node.ClusterFile], seconds: 300);

    private async Task FormAsync()
    {
        var options = new ProfileOptions
        {
            Dynamic = $$"""
                { {{(IsStrict ? "" : "\"ttl\": 20, \"retry_timeout\": 6,")}}
                  "postgresql": { "parameters": { "wal_level": "replica", "shared_buffers": "16MB" } } }
                """,
        };
        var commands = new InitAndJoin(Cluster, options);
        foreach (ChaosNode node in Cluster.Nodes)
        {
            (node.ClusterFile, node.ApiScheme) = (Path.Combine(Cluster.Root, node.Name + ".yml"), "https");
            await commands.PrepareAsync(node);
            Rest.Trust(node.ApiUrl, Path.Combine(Cluster[1].RaftDirectory, "tls", "ca.crt"),
                ProfileSettings.ApiUser, ProfileSettings.ApiPassword);
            JsonObject shared = ProfileSettings.Shared(options);
            shared["bootstrap"]!["dcs"]!.AsObject().Remove("slots");
            await commands.StartAsync(node, "east", shared, null);
            await Wait.UntilAsync($"{node.Name} to run", () => node.PassesAsync(node.IsWitness ? "/cluster" : "/read-only"));
        }
        await Cluster.WholeAsync();
        await commands.RunAsync(Cluster[1],
            ["backup", "setup", "--repo", archive.Repository, "--retention", "9999", "-c", Cluster[1].ClusterFile]);
        await Cluster.PatchConfigAsync(
            JsonNode.Parse("""{ "backup": { "schedule": null, "full_schedule": null, "verify_schedule": null } }""")!);
        archive.UseNewestBackup();
    }
}
