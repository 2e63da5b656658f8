namespace Patroni.Raft.Bench.Profile;

/// <summary>The four hosts of one cluster, each in its own network namespace.</summary>
internal sealed class ProfileHosts : ICluster, IDisposable
{
    private readonly NodeNetwork network = new(ProductionProfile.NodeCount);
    private readonly Workplace workplace;
    private readonly Host[] hosts;

    public ProfileHosts(Workplace workplace)
    {
        this.workplace = workplace;
        hosts =
        [
            .. Enumerable.Range(1, ProductionProfile.NodeCount).Select(number => new Host(Root, number, network)),
        ];
        foreach (Host host in hosts)
        {
            host.Executable = [workplace.PatroniRaft];
            host.Prefix =
            [
                "setsid", "nsenter", .. network.Inside(host.Number),
                "setpriv", "--inh-caps=-all", "--ambient-caps=-all", "--no-new-privs", "env", Mark, host.Mark,
            ];
        }
    }

    public string Root { get; } = Directory.CreateTempSubdirectory("prbp").FullName;

    public string PostgresBinaries => workplace.PostgresBin;

    public IReadOnlyList<HarnessNode> Nodes => hosts;

    public NodeNetwork Network => network;

    private string Mark => "PATRONI_RAFT_BENCH_CLUSTER=" + Root;

    /// <summary>The number by which <see cref="Network"/> knows a node.</summary>
    public static int NumberOf(HarnessNode node) => ((Host)node).Number;

    /// <summary>Starts a further program on a host, and returns its process ID. It ends with the host.</summary>
    public int Launch(HarnessNode node, string logName, params string[] command) =>
        Product.StartProgramLogged(Root, Path.Combine(Root, logName + ".log"), [.. node.Prefix, .. command]).Id;

    /// <summary>The host neither answers nor archives any more. Its connections are not reset.</summary>
    public void Lose(HarnessNode node)
    {
        var lost = (Host)node;
        Processes.StopAll(lost.Mark, lost.Directory);
        network.Unplug(lost.Number);
        Processes.KillAll(lost.Mark, lost.Directory);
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

    private sealed class Host(string root, int number, NodeNetwork network)
        : HarnessNode(root, $"node{number}", witness: false)
    {
        public int Number => number;
        public override string Address => network.Address(number);
        public override int ApiPort => 8008;
        public override int RaftPort => NodeNetwork.RaftPort;
        public override int PostgresPort => 5432;

        /// <summary>The variable that every process of this host has in its environment.</summary>
        public string Mark => "PATRONI_RAFT_BENCH_NODE=" + Directory;
    }
}
