using System.Text;

namespace Patroni.Raft.Tests.Shared;

/// <summary>A cluster of real agents, guards and PostgreSQL in a directory of its own. A subclass makes the nodes, and ends their processes.</summary>
internal abstract partial class HarnessCluster<TNode>(HarnessOptions options) : JudgedCluster, ICluster
    where TNode : HarnessNode
{
    // Replaced, never changed: watches go through it all the time.
    private volatile TNode[] nodes = [];

    /// <summary>The PostgreSQL programs of all nodes.</summary>
    public string PostgresBinaries => options.PostgresBinaries;
    public IReadOnlyList<TNode> Nodes => nodes;
    IReadOnlyList<HarnessNode> ICluster.Nodes => nodes;
    public IReadOnlyList<TNode> DataNodes => [.. nodes.Where(static node => !node.IsWitness)];
    public TNode this[string name] => nodes.Single(node => node.Name == name);

    /// <summary>Forms a cluster, runs a scenario on it, and disposes of it.</summary>
    protected static async Task FormAndRunAsync<TCluster>(TCluster made, Func<TCluster, Task> scenario)
        where TCluster : HarnessCluster<TNode>
    {
        await using TCluster cluster = made;
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await scenario(cluster);
        });
    }

    public virtual Task FormAsync()
    {
        StartAll();
        return WholeAsync();
    }

    /// <summary>Starts the agents that do not run.</summary>
    public void StartAll()
    {
        foreach (TNode node in nodes) node.Start();
    }

    public async Task<TNode[]> WhereAsync(Func<TNode, Task<bool>> condition)
    {
        TNode[] asked = nodes;
        bool[] answers = await Task.WhenAll(asked.Select(condition));
        return [.. asked.Where((_, i) => answers[i])];
    }

    /// <summary>The node that fulfils a condition now; null when none does, or several do.</summary>
    public async Task<TNode?> FindOnlyAsync(Func<TNode, Task<bool>> condition) => await WhereAsync(condition) is [var only] ? only : null;

    /// <summary>The one node that answers as primary now, or null.</summary>
    public Task<TNode?> FindPrimaryAsync() => FindOnlyAsync(static node => node.IsPrimaryAsync());

    /// <summary>Waits for the one node that answers as primary.</summary>
    public Task<TNode> PrimaryAsync(int seconds = Wait.Seconds) => Wait.ForAsync("one primary", FindPrimaryAsync, seconds);

    /// <summary>Waits until a node is primary that is not the given one.</summary>
    public Task OtherPrimaryAsync(TNode old) => Wait.UntilAsync("another primary", async () => await FindPrimaryAsync() is { } found && found != old);

    public async Task<TNode> ReplicaAsync()
    {
        TNode primary = await PrimaryAsync();
        return DataNodes.First(node => node != primary);
    }

    /// <summary>The node that leads the Raft group now, or null when they do not agree.</summary>
    public Task<TNode?> FindRaftLeaderAsync() =>
        FindOnlyAsync(static async node => (string?)(await node.GetAsync("/patroni")).Json?["raft"]?["role"] == "leader");

    public Task<TNode> RaftLeaderAsync() => Wait.ForAsync("a Raft leader", FindRaftLeaderAsync);

    /// <summary>Waits until one node is primary and every other data node streams on its timeline.</summary>
    public Task WholeAsync(int seconds = 180) => Wait.UntilAsync("one primary and all others streaming on its timeline", HasSettledAsync, seconds);

    /// <summary>Whether one node leads and all others stream on its timeline.</summary>
    /// <param name="leads">The health check of the one: a cluster that follows another site has no primary, but a standby leader.</param>
    public async Task<bool> IsWholeAsync(string leads = "/primary")
    {
        if (await FindOnlyAsync(node => node.PassesAsync(leads)) is not { } leader) return false;
        string timeline = (await leader.GetAsync("/patroni")).Json?["timeline"]?.ToString() ?? "";
        return (await WhereAsync(node => node.StreamsAsync(timeline))).Length == DataNodes.Count - 1;
    }

    /// <summary>One look of <see cref="WholeAsync"/>: <see cref="IsWholeAsync"/>, and what a subclass does or asks beside it.</summary>
    protected abstract Task<bool> HasSettledAsync();

    protected override async Task<string> DescribeAsync()
    {
        // The summary comes first, because the list of failed tests shows only the beginning of a message.
        StringBuilder summary = new(), text = new();
        foreach (TNode node in nodes)
        {
            ApiAnswer status = await node.GetAsync("/patroni");
            summary.AppendLine(status.Json is { } known
                ? $"{node.Name}: {known["state"]} [{known["raft"]?["rule"]}] {known["raft"]?["note"]}"
                : $"{node.Name}: {(node.AgentRuns ? status.Body : "no agent")}; its log ends with: {Shell.Tail(node.Log, 2)}");
            text.AppendLine($"--- {node.Name}: agent {(node.AgentRuns ? "runs" : "does not run")}, processes {string.Join(' ', node.Processes())}, "
                + $"/primary {(await node.GetAsync("/primary")).Status}, /patroni {status.Status}: {status.Body}");
            text.AppendLine(Shell.Tail(node.Log, 60));
            IEnumerable<string> ofPostgres = Directory.Exists(node.Directory)
                ? Directory.EnumerateFiles(node.Directory, "postgres*.log", new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = 0 })
                : [];
            foreach (string log in Directory.EnumerateFiles(Root, node.Name + ".*.log").Concat(ofPostgres))
                text.AppendLine($"--- {log}").AppendLine(Shell.Tail(log, 25));
        }
        return $"{summary}{text}";
    }
}
