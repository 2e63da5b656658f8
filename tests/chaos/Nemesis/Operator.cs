using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.StateMachine.Narrative;

namespace Patroni.Raft.ChaosTests.Nemesis;

/// <summary>Does what an operator does after a data fault: follows the status messages, removes kept directories, and reads <c>explain</c>.</summary>
internal sealed class Operator(ChaosCluster cluster, Action<string> say)
{
    /// <summary>A note also names <c>reinit</c> between two attempts of the agent, and the next attempt gets its chance.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    private readonly Dictionary<ChaosNode, Stopwatch> asking = [];
    private readonly Dictionary<string, LossClaim> claims = [];

    /// <summary>What <c>explain</c> said about the changes of leadership so far.</summary>
    public IReadOnlyList<LossClaim> LossClaims => [.. claims.Values];

    /// <summary>Waits until the cluster is whole, and returns its primary. The operator never accepts data loss.</summary>
    public async Task<ChaosNode> RepairAsync()
    {
        asking.Clear();
        ChaosNode primary = await Wait.ForAsync("one primary and all others streaming on its timeline", async () =>
        {
            cluster.StartAll();
            if (await cluster.FindPrimaryAsync() is not { } found) return null;
            if (await cluster.IsWholeAsync()) return await ReadExplanationsAsync(found) ? found : null;
            foreach (ChaosNode node in cluster.DataNodes.Where(node => node != found)) await ReinitializeIfAskedAsync(node);
            return null;
        }, 180);
        foreach (string kept in cluster.DataNodes.SelectMany(static node => Directory.GetDirectories(node.DataDisk.Path, "pgdata.kept-*")))
        {
            say($"            the operator removes {Path.GetRelativePath(cluster.Root, kept)}");
            Directory.Delete(kept, recursive: true);
        }
        return primary;
    }

    /// <summary>Runs <c>patroni-raft reinit</c>; false when it is refused.</summary>
    public async Task<bool> ReinitializeAsync(ChaosNode node) =>
        (await cluster.CommandAsync("reinit", cluster.Options.Scope, node.Name, "--force")).ExitCode == 0;

    private async Task ReinitializeIfAskedAsync(ChaosNode node)
    {
        if (await cluster.NoteOfAsync(node) is not { } note || !note.Contains("reinit", StringComparison.Ordinal)) return;
        asking.TryAdd(node, Stopwatch.StartNew());
        if (asking[node].Elapsed < Patience) return;
        say($"            the operator reinitializes {node.Name}, which says: {note}");
        if (await ReinitializeAsync(node)) asking.Remove(node);
    }

    /// <summary>The event log is bounded, so the explanations are collected after every fault.</summary>
    private async Task<bool> ReadExplanationsAsync(ChaosNode node)
    {
        if ((await node.GetAsync("/explain?limit=20")).Json?["changes"] is not JsonArray changes) return false;
        foreach (JsonNode? change in changes)
        {
            if ((string?)change!["epoch"] is not { } epoch || (bool?)change["complete"] != true) continue;
            claims[epoch] = new((int)change["timeline"]!, Enum.Parse<LossKind>((string)change["loss"]!["kind"]!));
        }
        return true;
    }
}
