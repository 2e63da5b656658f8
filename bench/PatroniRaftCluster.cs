using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>Agents of this project; their Raft group is inside them.</summary>
/// <param name="transport"><c>raft.transport</c>: tcp or http.</param>
internal sealed class PatroniRaftCluster(Workplace workplace, ClusterPlan plan, string transport = "tcp") : ManagedCluster(workplace, "prbr", plan)
{
    /// <summary>Runs a command of <c>patroni-raft</c> on the first node and returns what it printed.</summary>
    public async Task<string> CommandAsync(params string[] arguments)
    {
        string file = Path.Combine(Nodes[0].Directory, "patroni.yml");
        Printed printed = await Shell.RunAsync(Workplace.PatroniRaft, ["-c", file, .. arguments], seconds: ProductionProfile.Patience);
        return printed.ExitCode == 0 ? printed.Output : throw new InvalidOperationException($"{arguments[0]} failed: {printed}");
    }

    protected override IEnumerable<string> AgentCommand(NodeAddress node)
    {
        var settings = Settings.Common(node, Plan, Workplace.PostgresBin);
        settings["raft"] = new JsonObject
        {
            ["transport"] = transport,
            ["self_addr"] = node.Consensus,
            ["partner_addrs"] = new JsonArray([.. Nodes.Where(n => n != node).Select(n => (JsonNode)n.Consensus)]),
            ["data_dir"] = Path.Combine(node.Directory, "raft"),
        };
        if (Plan.IsApart || Plan.HasPassword)
        {
            // Needed beyond loopback.
            settings["raft"]!["password"] = "only-for-this-measurement-and-long-enough";
        }

        Plan.Adjust?.Invoke(node, settings);
        var file = Path.Combine(node.Directory, "patroni.yml");
        File.WriteAllText(file, settings.ToJsonString());
        return [Workplace.PatroniRaft, "run", file];
    }
}
