using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// Sets nodes up as the manual does for other service managers: <c>init</c> or <c>join</c> with <c>--no-start</c>,
/// an edit of the generated file, and <c>run</c>.
/// </summary>
internal sealed class InitAndJoin(ICluster cluster, ProfileOptions options)
{
    /// <summary>The first node creates the cluster. The other nodes receive the shared settings from <c>join</c>.</summary>
    public async Task PrepareAsync(HarnessNode node)
    {
        HarnessNode first = cluster.Nodes[0];
        string[] verb = node == first
            ? ["init", ProductionProfile.Scope, "--production"]
            : ["join", (await RunAsync(first, ["token", "-c", first.ClusterFile])).Trim()];
        string[] postgres = node.IsWitness
            ? ["--witness"]
            : ["--port", $"{node.PostgresPort}", "--data-dir", node.DataDirectory, "--bin-dir", cluster.PostgresBinaries];
        await RunAsync(node,
        [
            .. verb, "--no-start", "--name", node.Name, "--address", node.Address, "--file", node.ClusterFile,
            "--api-port", $"{node.ApiPort}", "--raft-port", $"{node.RaftPort}", "--raft-dir", node.RaftDirectory, .. postgres,
        ]);
    }

    public async Task StartAsync(HarnessNode node, string site, JsonObject shared, PgBouncer? pooler)
    {
        string written = await File.ReadAllTextAsync(node.ClusterFile);
        JsonNode file = JsonNode.Parse(SettingJson.Write(ConfigurationFiles.Parse(written, node.ClusterFile, [])!))!;
        if (node == cluster.Nodes[0])
        {
            file.Merge(shared);
            file.Merge(JsonNode.Parse(options.FirstNode)!);
            // The tests expect that every voter can take over, as with Patroni.
            file["bootstrap"]!["dcs"]!["synchronous_cross_site"] = "any";
            if (pooler is not null) file["pooler"] = PgBouncer.Section(pooler);
            file["raft"]!["join"] = new JsonArray(node.ApiUrl);
            // The manual asks for ten times the round trip.
            file["raft"]!["election_timeout"] = $"{(int)Math.Max(500, 10_000 * options.MaximumLatency)}ms";
        }
        if (!node.IsWitness) file.Merge(ProfileSettings.Own(node));
        file["site"] = site;
        file["raft"]!["voter"] = node.IsVoter;
        await File.WriteAllTextAsync(node.ClusterFile, file.ToJsonString());
        node.Start();
    }

    public async Task<string> RunAsync(HarnessNode node, string[] arguments)
    {
        string[] command = [.. node.Prefix, .. node.Executable, .. arguments];
        Printed printed = await Product.RunProgramAsync(cluster.Root, command[0], command[1..], seconds: 300);
        return printed.ExitCode == 0
            ? printed.Output
            : throw new InvalidOperationException($"{arguments[0]} failed on {node.Name}: {printed}");
    }
}
