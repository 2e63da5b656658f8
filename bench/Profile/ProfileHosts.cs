using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Profile;

/// <summary>The hosts of one production profile, each in its own network namespace.</summary>
internal sealed class ProfileHosts : ICluster, IDisposable
{
    private const int EtcdClientPort = 2379;
    private readonly NodeNetwork network = new(ProductionProfile.NodeCount);
    private readonly Workplace workplace;
    private readonly Host[] hosts;

    public ProfileHosts(Workplace workplace)
    {
        this.workplace = workplace;
        hosts =
        [
            .. Enumerable.Range(1, ProductionProfile.NodeCount).Select(number => new Host(Root, number, network.Address(number))
            {
                Executable = [workplace.PatroniRaft], Prefix = [.. Enter(number), "env", Mark],
            }),
        ];
        foreach (var host in hosts) host.Prefix = [.. host.Prefix, host.Addresses.Mark];
    }

    public string Root { get; } = Directory.CreateTempSubdirectory("prbp").FullName;

    public string PostgresBinaries => workplace.PostgresBin;

    public IReadOnlyList<HarnessNode> Nodes => hosts;

    public NodeNetwork Network => network;

    private string Mark => "PATRONI_RAFT_BENCH_CLUSTER=" + Root;

    /// <summary>Both systems get the same timing.</summary>
    public ProfileOptions OptionsFor(SystemUnderTest system, Timing timing)
    {
        var dynamic = new JsonObject
        {
            ["ttl"] = Settings.Number(timing.TtlSeconds), ["loop_wait"] = Settings.Number(timing.LoopWaitSeconds),
            ["retry_timeout"] = Settings.Number(timing.RetryTimeoutSeconds),
        };
        var isPatroni = system == SystemUnderTest.Patroni;
        return new() { Network = network, Dynamic = dynamic.ToJsonString(), StartOtherManager = isPatroni ? StartPatroni : null };
    }

    /// <summary>The host neither answers nor archives any more. Its connections are not reset.</summary>
    public void Lose(HarnessNode node)
    {
        var lost = (Host)node;
        Processes.StopAll(lost.Addresses.Mark, lost.Directory);
        network.Unplug(lost.Number);
        Processes.KillAll(lost.Addresses.Mark, lost.Directory);
    }

    /// <summary>Copies the logs to the directory that bench/run saves.</summary>
    public void SaveLogs(string name)
    {
        var target = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), "profile", name)).FullName;
        foreach (var log in Directory.EnumerateFiles(Root, "*.log")) File.Copy(log, Path.Combine(target, Path.GetFileName(log)));
    }

    public void Dispose()
    {
        Processes.KillAll(Mark, Root);
        network.Dispose();
        Directory.Delete(Root, recursive: true);
    }

    private string[] Enter(int number) => ["setsid", "nsenter", .. network.Inside(number), .. Processes.WithoutRights];

    /// <summary>Adds the settings that <c>init</c> and <c>join</c> would write. etcd runs on the first three hosts.</summary>
    private void StartPatroni(HarnessNode node, JsonObject profile)
    {
        NodeAddress[] store = [.. hosts.Take(3).Select(static host => host.Addresses)];
        if (node == hosts[0]) PatroniEtcdCluster.StartEtcd(workplace, Root, store, one => Enter(Array.IndexOf(store, one) + 1));
        var own = ((Host)node).Addresses;
        var settings = JsonNode.Parse($$"""
            {
              "scope": "{{ProductionProfile.Scope}}", "name": "{{node.Name}}",
              "etcd3": { "hosts": "{{string.Join(',', store.Select(static one => one.EtcdClient))}}" },
              "restapi": { "listen": "{{own.Api}}", "connect_address": "{{own.Api}}" },
              "bootstrap": { "initdb": [ "data-checksums", { "encoding": "UTF8" }, { "locale": "C.UTF-8" } ] },
              "postgresql": {
                "listen": "127.0.0.1,{{own.Postgres}}", "connect_address": "{{own.Postgres}}",
                "data_dir": "{{node.DataDirectory}}", "bin_dir": "{{PostgresBinaries}}", "pgpass": "{{node.Directory}}/pgpass",
                "basebackup": { "checkpoint": "fast" },
                "authentication": {
                  "superuser": { "username": "postgres" },
                  "replication": { "username": "replicator", "password": "bench" },
                  "rewind": { "username": "rewind_user", "password": "bench" }
                }
              }
            }
            """)!;
        settings.Merge(profile);
        File.WriteAllText(node.ClusterFile, settings.ToJsonString());
        // Of the arguments "run FILE --name NAME", Patroni takes only the file.
        node.Executable = ["sh", "-c", "exec \"$0\" \"$2\"", workplace.Patroni];
        node.Start();
    }

    private sealed class Host(string root, int number, string address) : HarnessNode(root, $"node{number}", witness: false)
    {
        public int Number { get; } = number;
        public override string Address => address;
        public override int ApiPort => 8008;
        public override int RaftPort => NodeNetwork.RaftPort;
        public override int PostgresPort => 5432;
        public NodeAddress Addresses => new(Name, Directory, PostgresPort, ApiPort, RaftPort, EtcdClientPort) { Host = Address };
    }
}
