using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>Patroni with an etcd of three members, on the first three hosts, etcd with its own defaults.</summary>
internal sealed class PatroniEtcdCluster(Workplace workplace, ClusterPlan plan) : ManagedCluster(workplace, "prbp", plan)
{
    private IReadOnlyList<NodeAddress> Store => [.. Nodes.Take(3)];

    protected override void StartStore() => StartEtcd(Workplace, Directory, Store, Enter);

    /// <summary>Starts the three members; they elect a leader by themselves.</summary>
    /// <param name="enter">What stands before a command that runs on the host of a node.</param>
    public static IReadOnlyList<Process> StartEtcd(Workplace workplace, string directory, IReadOnlyList<NodeAddress> nodes,
        Func<NodeAddress, string[]>? enter = null)
    {
        var group = string.Join(',', nodes.Select(n => $"{n.Name}=http://{n.Consensus}"));
        var environment = new Dictionary<string, string> { ["PATRONI_RAFT_BENCH_CLUSTER"] = directory };
        return [.. nodes.Select(node =>
        {
            var peer = "http://" + node.Consensus;
            var client = "http://" + node.EtcdClient;
            return Processes.Start(
                Path.Combine(directory, node.Name + ".etcd.log"), environment,
                [.. enter?.Invoke(node) ?? [], workplace.Etcd, "--name", node.Name,
                "--data-dir", Path.Combine(directory, node.Name + ".etcd"),
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--initial-cluster", group, "--initial-cluster-state", "new", "--log-level", "warn"]);
        })];
    }

    protected override IEnumerable<string> AgentCommand(NodeAddress node)
    {
        var settings = Settings.Common(node, Plan, Workplace.PostgresBin);
        settings["etcd3"] = new JsonObject { ["hosts"] = string.Join(',', Store.Select(n => n.EtcdClient)) };
        Plan.Adjust?.Invoke(node, settings);
        var file = Path.Combine(node.Directory, "patroni.yml");
        File.WriteAllText(file, settings.ToJsonString());
        return [Workplace.Patroni, file];
    }
}
