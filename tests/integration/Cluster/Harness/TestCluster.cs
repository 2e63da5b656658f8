using System.Text.Json.Nodes;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A cluster on the loopback address, in which at no time two nodes may answer as primary.</summary>
internal sealed class TestCluster : HarnessCluster<TestNode>
{
    public const string Scope = "badday";

    public TestCluster(ClusterOptions options) : base(options)
    {
        HasOnePort = options.OnePort;
        if (HasOnePort) Document["raft"]!["transport"] = "http";
        Document["postgresql"]!["parameters"] = new JsonObject { ["unix_socket_directories"] = Root };
        if (options.Dynamic is { } dynamic)
        {
            JsonNode bootstrap = Document["bootstrap"]!;
            Document["postgresql"]!["pg_hba"] = bootstrap["dcs"]!["postgresql"]!["pg_hba"]!.DeepClone();
            bootstrap["dcs"] = JsonNode.Parse(dynamic);
            bootstrap["dcs"]!["synchronous_mode"] ??= false;
        }
        for (int i = 1; i <= options.DataNodes; i++) Add(new(this, $"node{i}", false) { RaftProxy = options.RaftProxies ? new() : null });
        if (options.Witness) Add(new(this, "witness1", true) { RaftProxy = options.RaftProxies ? new() : null });
    }

    /// <summary>With what holders of the cluster's secret sign their requests.</summary>
    public static NodeKey NodeKey { get; } = NodeKey.Of(RaftSecurity.Password(RaftSecret, Scope))!;

    public bool HasOnePort { get; }

    /// <summary>Forms a cluster and runs the scenario on it.</summary>
    public static async Task RunAsync(ClusterOptions options, Func<TestCluster, Task> scenario) => await FormAndRunAsync(new TestCluster(options), scenario);

    protected override IEnumerable<WatchedNode> Watched =>
        Nodes.Select(static node => new WatchedNode(node.Name, node.IsPrimaryAsync, static () => Scope));

    /// <summary>Adds a node's section to the file; the node is started by the caller.</summary>
    public TestNode AddNode(string name, IEnumerable<string>? join, bool witness = false, string? joinPolicy = "ask") =>
        Add(new(this, name, witness) { JoinPolicy = joinPolicy }, join);

    /// <summary>Adds a node with the name of a dropped node, and with its own ports and directories.</summary>
    public TestNode AddReplacement(string name, IEnumerable<string> join) =>
        Add(new(this, name, false, Directory.CreateDirectory(Path.Combine(Root, "new")).FullName) { ClusterFile = File },
            join);

    /// <summary>Whole, and all data nodes have heard of that.</summary>
    protected override async Task<bool> HasSettledAsync()
    {
        if (!await IsWholeAsync()) return false;
        var timelines = new HashSet<string>();
        foreach (TestNode node in DataNodes)
        {
            JsonNode? status = (await node.GetAsync("/patroni")).Json;
            if (status is null || (string?)status["state"] != "running") return false;
            timelines.Add(status["timeline"]?.ToString() ?? "");
        }
        return timelines.Count == 1 && (string?)(await StateAsync())["lifecycle"]?["phase"] == "led" && await IsToldAsync(timelines.Single());
    }

    /// <summary>A node streams a moment before the others know it, and whether it may take over is judged by what they know.</summary>
    private async Task<bool> IsToldAsync(string timeline)
    {
        foreach (TestNode node in DataNodes)
        {
            if ((await node.GetAsync("/cluster")).Json?["members"] is not JsonArray members
                || members.Count(member => (string?)member!["state"] == "streaming" && member["timeline"]?.ToString() == timeline) != DataNodes.Count - 1)
                return false;
        }
        return true;
    }

    /// <summary>The replicated state as the first node that answers has applied it.</summary>
    public Task<JsonNode> StateAsync() => Wait.ForAsync("a node that tells the state", async () =>
    {
        foreach (TestNode node in Nodes.Where(node => node.AgentRuns))
            if (await node.GetAsync("/state") is { Status: 200, Json: { } state }) return state;
        return null;
    });

    public async Task<string> EpochAsync() => (await StateAsync())["lifecycle"]!["lease"]!["epoch"]!.ToString();

    /// <summary>Waits until every replica has replayed what the primary has written by now.</summary>
    public async Task CaughtUpAsync()
    {
        TestNode primary = await PrimaryAsync();
        // A record written for it: an idle primary may stand behind the header of an empty page, which no standby replays.
        string end = (string)(await primary.SqlAsync("SELECT pg_create_restore_point('caught up')::text FROM txid_current()"))!;
        foreach (TestNode replica in DataNodes.Where(node => node != primary))
        {
            await Wait.UntilAsync($"{replica.Name} to replay up to {end}", async () =>
                await replica.TrySqlAsync($"SELECT pg_last_wal_replay_lsn() >= '{end}'::pg_lsn") is true);
        }
    }

    protected override async Task EndAsync()
    {
        foreach (TestNode node in Nodes) node.SignalAgent(ProcessControl.SigCont);
        foreach (TestNode node in Nodes) node.KillAgent();
        await Task.WhenAll(DataNodes.Select(static async node =>
        {
            await node.QuitPostgresAsync();
            node.KillGuard();
            // It may have been about to start PostgreSQL for the agent that was killed.
            node.KillPostgres();
            // Those who are killed leave their lease and socket on tmpfs, outside of the cluster's directory.
            new GuardFiles(node.DataDirectory).Remove();
        }));
        foreach (TestNode node in Nodes) node.RaftProxy?.Dispose();
        CrashWatch.Check(Root);
        await RemoveAsync(Root);
    }
}
