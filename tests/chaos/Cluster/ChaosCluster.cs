using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Network;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>A cluster in network namespaces, with addresses that follow its primary.</summary>
internal sealed partial class ChaosCluster : HarnessCluster<ChaosNode>
{
    /// <summary>Where the runtime directory of every node's service is, in its own mount namespace.</summary>
    public const string RuntimeDirectory = "/run/patroni-raft";

    public ChaosCluster(ChaosOptions options) : base(options)
    {
        Options = options;
        Network = new(options.Nodes);
        Addresses = new(Network.Namespaces, Network.PrimaryAddresses.Select(static address => address.Split('/')[0]));
        Directory.CreateDirectory(RuntimeDirectory);
        Document.Merge(Differences());
        if (options.Dynamic is { } dynamic) Document["bootstrap"]!["dcs"]!.Merge(JsonNode.Parse(dynamic)!);
        for (int number = 1; number <= options.Nodes; number++) Add(new(this, number, options.Witness && number == options.Nodes));
    }

    public ChaosOptions Options { get; }
    public NodeNetwork Network { get; }
    /// <summary>Where the addresses are that follow the primary.</summary>
    public AddressWatch Addresses { get; }
    public ChaosNode this[int number] => Nodes[number - 1];

    /// <summary>Forms a cluster and runs a scenario on it.</summary>
    public static async Task RunAsync(ChaosOptions options, Func<ChaosCluster, Task> scenario) => await FormAndRunAsync(new ChaosCluster(options), scenario);

    public override async Task FormAsync()
    {
        await base.FormAsync();
        if (!Options.Synchronous) return;
        int standbys = DataNodes.Count - 1;
        if (Options.SynchronousMode is not { } mode) await MakeSynchronousAsync(standbys);
        // In mode on there is one of them, unless synchronous_node_count asks for more.
        else await ChangeModeAsync(mode == "on" ? 1 : standbys, $$"""{ "synchronous_mode": "{{mode}}" }""");
    }

    /// <summary>The one node that holds the lease now, as primary or as standby leader, or null.</summary>
    public Task<ChaosNode?> FindLeaderAsync() => FindOnlyAsync(static node => node.PassesAsync("/leader"));

    protected override Task<bool> HasSettledAsync()
    {
        // As the service manager would: an agent that was started while its disk was full ends when the disk is free again.
        StartAll();
        return IsWholeAsync();
    }

    protected override async Task EndAsync()
    {
        foreach (ChaosNode node in Nodes) node.KillAll();
        foreach (Disk disk in Nodes.SelectMany(static node => node.Disks)) disk.Remove();
        Addresses.Dispose();
        Network.Dispose();
        CrashWatch.Check(Root);
        if (Environment.GetEnvironmentVariable("CHAOS_KEEP") != "1") await RemoveAsync(Root);
    }

    /// <summary>What the cluster file says otherwise than that of every test: networks of its own, small disks, nobody who repairs by hand.</summary>
    private JsonNode Differences() => JsonNode.Parse($$"""
        {
          "bootstrap": {
            "dcs": {
              "failsafe_mode": {{(Options.Failsafe ? "true" : "false")}},
              "postgresql": {
                "parameters": { "max_connections": 60, "wal_level": "{{Options.WalLevel}}", "wal_keep_size": "64MB", "max_wal_size": "128MB", "wal_log_hints": "on", "log_min_messages": "log", "log_min_error_statement": "panic" },
                "pg_hba": [ "local all all trust", "host all all fd77::/16 scram-sha-256", "host all all 127.0.0.1/32 scram-sha-256", "host all all 10.77.0.0/16 scram-sha-256", "host replication replicator 10.77.0.0/16 scram-sha-256" ]
              }
            }
          },
          "postgresql": { "remove_data_directory_on_rewind_failure": true },
          "vip": { "addresses": [ {{string.Join(", ", Network.PrimaryAddresses.Select(static address => $"\"{address}\""))}} ], "interface": "eth0" }
        }
        """)!;
}
