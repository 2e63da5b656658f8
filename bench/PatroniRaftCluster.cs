using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>Agents of this project; their Raft group is inside them.</summary>
/// <param name="transport"><c>raft.transport</c>: tcp or http.</param>
internal sealed class PatroniRaftCluster(Workplace workplace, ClusterPlan plan, string transport) : ManagedCluster(workplace, "prbr", plan)
{
    protected override IEnumerable<string> ListCommand => Command("list");

    /// <summary>Runs a command of <c>patroni-raft</c> on the first node and returns what it printed.</summary>
    public Task<string> CommandAsync(params string[] arguments) => RunAsync(Command(arguments));

    private string[] Command(params string[] arguments) => [Workplace.PatroniRaft, "-c", Path.Combine(Nodes[0].Directory, "patroni.yml"), .. arguments];

    protected override IEnumerable<string> AgentCommand(NodeAddress node)
    {
        var settings = Settings.Common(node, Plan, Workplace.PostgresBin);
        if (Plan.Follows is { } primary)
        {
            settings["bootstrap"]!["dcs"]!["standby_cluster"] = new JsonObject { ["host"] = primary.Host, ["port"] = primary.PostgresPort };
        }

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
