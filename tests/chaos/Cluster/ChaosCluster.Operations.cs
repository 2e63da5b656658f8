using System.Text.Json.Nodes;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>What operators do to a cluster: its dynamic configuration, its members.</summary>
internal sealed partial class ChaosCluster
{
    /// <summary>Changes the dynamic configuration at any node that can; false when none can.</summary>
    public async Task<bool> PatchAsync(string patch) => (await PatchConfigOnceAsync(JsonNode.Parse(patch)!, seconds: 5)).Status == 200;

    /// <summary>Sets <c>synchronous_mode</c>, and waits until the primary has applied it and has its standbys.</summary>
    public async Task SetModeAsync(string mode, bool isStrict)
    {
        var patch = new JsonObject { ["synchronous_mode"] = mode, ["synchronous_mode_strict"] = isStrict };
        int standbys = mode switch { "off" => 0, "on" => 1, _ => DataNodes.Count(static node => node.IsVoter) - 1 };
        await ChangeModeAsync(standbys, patch.ToJsonString());
        await Wait.UntilAsync("the primary to have the new configuration", async () =>
            (bool?)(await (await PrimaryAsync()).GetAsync("/config")).Json?["synchronous_mode_strict"] == isStrict);
    }

    /// <summary>
    /// Whether the Raft log has that many synchronous standbys. PostgreSQL shows a standby's <c>sync_state</c> earlier,
    /// when the standby may still lack commits and cannot be elected.
    /// </summary>
    public async Task<bool> HasSyncStandbysAsync(int count) => (await WhereAsync(IsSyncStandbyAsync)).Length == count;

    private async Task ChangeModeAsync(int standbys, string patch)
    {
        await MakeSynchronousAsync(standbys, "'sync', 'quorum'", patch);
        await Wait.UntilAsync("the Raft log to have the synchronous standbys", () => HasSyncStandbysAsync(standbys));
    }

    public Task<ChaosNode> SyncStandbyAsync() =>
        Wait.ForAsync("a synchronous standby", async () => (await WhereAsync(IsSyncStandbyAsync)).FirstOrDefault());

    private static async Task<bool> IsSyncStandbyAsync(ChaosNode node) => await node.PassesAsync("/sync") || await node.PassesAsync("/quorum");

    /// <summary>Whether the configuration that a node knows has failsafe mode; null when no node answers.</summary>
    public async Task<bool?> IsFailsafeAsync()
    {
        foreach (ChaosNode node in Nodes)
            if (await node.GetAsync("/config") is { Status: 200, Json: { } config }) return (bool?)config["failsafe_mode"] == true;
        return null;
    }

    /// <summary>The names or addresses of the voters, as a node that is not the given one tells; empty when none does.</summary>
    public async Task<IReadOnlyList<string>> VotersAsync(ChaosNode but)
    {
        Printed result = await CommandWithoutAsync(but, "raft", "members", "-f", "json");
        if (result.ExitCode != 0) return [];
        return JsonNode.Parse(result.Output)?["members"] is JsonArray members ? [.. members.Select(member => member!.ToJsonString())] : [];
    }

    /// <summary>Takes a node out of the group, asking the others; again and again while they cannot.</summary>
    public Task RemoveAsync(ChaosNode node) =>
        ChangeAsync(node, $"{node.Name} to be removed from the group", voters => !voters.Any(voter => voter.Contains(node.RaftAddress)), "remove");

    /// <summary>From now on the node joins a group that exists, with a file of its own. What it knew of the group is gone.</summary>
    public void Forget(ChaosNode node)
    {
        if (Directory.Exists(node.RaftDirectory)) Directory.Delete(node.RaftDirectory, recursive: true);
        JsonNode own = Document.DeepClone();
        own["nodes"]![node.Name] = node.Section(Nodes.Where(other => other != node).Select(static other => other.ApiUrl));
        string file = Path.Combine(Root, node.Name + ".json");
        System.IO.File.WriteAllText(file, own.ToJsonString());
        node.ClusterFile = file;
    }

    public Task AddAsync(ChaosNode node) =>
        ChangeAsync(node, $"{node.Name} to be added to the group", voters => voters.Any(voter => voter.Contains(node.RaftAddress)), "add");

    private async Task ChangeAsync(ChaosNode node, string what, Func<IReadOnlyList<string>, bool> done, string verb)
    {
        Printed result = new(0, "", "");
        try
        {
            await Wait.UntilAsync(what, async () =>
            {
                result = await CommandWithoutAsync(node, "raft", verb, node.RaftAddress, "--force");
                if (result.ExitCode == 0) return true;
                // An answer may be lost, and the change done.
                if (await VotersAsync(node) is { Count: > 0 } voters && done(voters)) return true;
                foreach (ChaosNode other in Nodes)
                    if (other != node || verb == "add") other.Start();
                await Task.Delay(500);
                return false;
            });
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message}: {result.Output}{result.Error}", e);
        }
    }

    /// <summary>A command of the product as somebody types it who has the cluster's file.</summary>
    /// <param name="input">What is typed when it asks.</param>
    /// <param name="command">The command and its arguments.</param>
    public Task<Printed> TypeAsync(string input, IEnumerable<string> command) =>
        Shell.ToEndAsync(Product.Prepare(Root, Product.Executable[0], [.. Product.Executable[1..], .. command, "-c", File]), input, Wait.Seconds);

    /// <summary>What the cluster's list says below its table about a member; null when it says nothing.</summary>
    public async Task<string?> NoteOfAsync(ChaosNode node)
    {
        if ((await node.GetAsync("/cluster")).Json?["members"] is not JsonArray members) return null;
        return (string?)members.FirstOrDefault(member => (string?)member!["name"] == node.Name)?["raft"]?["note"];
    }
}
