using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.Cli.Sandbox.Clients;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>One node in a network namespace of its own, with disks of its own: agent, guard and PostgreSQL are the processes in that namespace.</summary>
internal sealed partial class ChaosNode : HarnessNode, IWorkloadNode
{
    private const string KernelBootId = "/proc/sys/kernel/random/boot_id";
    private readonly ChaosCluster cluster;
    private readonly string netns;

    public ChaosNode(ChaosCluster cluster, int number, bool witness) : base(cluster.Root, $"{cluster.Options.Prefix}{number}", witness)
    {
        this.cluster = cluster;
        Number = number;
        DataDisk = new(Path.Combine(Directory, "d"), 1024, power: cluster.Options.HasRealReboots);
        RaftDisk = new(Path.Combine(Directory, "r"), 64, power: cluster.Options.HasRealReboots);
        SharedMemory = new(Path.Combine(Directory, "s"), 16, "1777");
        RuntimeDisk = new(Path.Combine(Directory, "v"), 1);
        DataDirectory = Path.Combine(DataDisk.Path, "pgdata");
        RaftDirectory = Path.Combine((cluster.Options.OneDisk ? DataDisk : RaftDisk).Path, "raft");
        File.WriteAllText(BootIdFile, File.ReadAllText(KernelBootId));
        Prefix = Furnished();
        using Process probe = Process.Start(new ProcessStartInfo("nsenter", cluster.Network.Inside(number, "sleep", "60")))!;
        netns = WaitForNamespace(probe.Id);
        probe.Kill();
        probe.WaitForExit();
    }

    public int Number { get; }
    public override string Address => cluster.Network.Address(Number);
    public override int ApiPort => 8008;
    public override int RaftPort => 7008;
    public override int PostgresPort => 5432;
    public Disk DataDisk { get; }
    public Disk RaftDisk { get; }
    /// <summary>What the node's processes see as /dev/shm.</summary>
    public Disk SharedMemory { get; }
    /// <summary>What the node's processes see as the runtime directory of their service.</summary>
    public Disk RuntimeDisk { get; }
    public IEnumerable<Disk> Disks => [DataDisk, RaftDisk, SharedMemory, RuntimeDisk];
    /// <summary>Short: a node that is frozen or cut off never answers, and whoever asks all nodes waits for it.</summary>
    protected override int AnswerSeconds => 3;

    /// <summary>What the node's processes see as the boot id.</summary>
    private string BootIdFile => Path.Combine(Directory, "boot-id");

    public override JsonObject Section(IEnumerable<string>? join = null)
    {
        JsonObject section = base.Section(join);
        // The tests send their requests from outside the node's network namespace.
        section["restapi"]!["allowlist"] = new JsonArray("0.0.0.0/0");
        if (section["postgresql"] is not { } postgresql) return section;
        postgresql["listen"] = $"*:{PostgresPort}";
        postgresql["connect_address"] = $"{Address}:{PostgresPort}";
        postgresql["parameters"] = new JsonObject { ["unix_socket_directories"] = Directory };
        cluster.Options.ConfigurePostgres?.Invoke(this, postgresql);
        return section;
    }

    /// <summary>
    /// A command that runs another at the node, with its volatile directories in their places, the usual limit of descriptors, and of the rights that the
    /// tests have over namespaces only those that a unit gives for addresses. Nodes of odd numbers have a runtime directory as systemd gives one, the others
    /// do without.
    /// </summary>
    private string[] Furnished() =>
    [
        "nsenter", .. cluster.Network.Inside(Number, "unshare", "--mount", "--propagation", "slave", "sh", "-c",
            "mount --bind \"$1\" /dev/shm && mount --bind \"$2\" \"$3\" && mount --bind \"$4\" \"$5\" && shift 5 && exec \"$@\"", "sh",
            SharedMemory.Path, RuntimeDisk.Path, ChaosCluster.RuntimeDirectory, BootIdFile, KernelBootId,
            "prlimit", "--nofile=1024:4096",
            "setpriv", "--inh-caps=-all,+net_admin,+net_raw", "--ambient-caps=-all,+net_admin,+net_raw", "--no-new-privs",
            "env", $"{(Number % 2 == 1 ? "RUNTIME_DIRECTORY" : "NO_RUNTIME_DIRECTORY")}={ChaosCluster.RuntimeDirectory}"),
    ];

    /// <summary>The crash of the host: nothing of it can react to the end of anything else of it.</summary>
    public void KillAll()
    {
        // Stopped first, so that nothing acts between two kills.
        Freeze();
        while (Processes() is { Count: > 0 } left)
        {
            foreach (int id in left) ProcessControl.Signal(id, ProcessControl.SigKill);
            Agent?.WaitForExit(5000);
            Thread.Sleep(5);
        }
    }

    /// <summary>Stops every process of the node, again and again until a look finds no other.</summary>
    public void Freeze()
    {
        HashSet<int> signalled = [];
        for (int calm = 0; calm < 2;)
        {
            bool found = false;
            foreach (int id in Processes())
            {
                if (State(id) is 'T' or 't' or 'Z' or 'X') continue;
                ProcessControl.Signal(id, ProcessControl.SigStop);
                // The parent of a vfork stays in the kernel while its child is stopped, and stops when it returns.
                found |= signalled.Add(id) || State(id) != 'D';
            }
            calm = found ? 0 : calm + 1;
        }
    }

    public void Thaw()
    {
        foreach (int id in Processes()) ProcessControl.Signal(id, ProcessControl.SigCont);
    }

    /// <summary>Rights beyond those of an ordinary user that PostgreSQL has, a bit each (capabilities(7)).</summary>
    public ulong PostgresRights()
    {
        string line = File.ReadLines($"/proc/{Postmaster()}/status").First(static line => line.StartsWith("CapEff:", StringComparison.Ordinal));
        return ulong.Parse(line["CapEff:".Length..].Trim(), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    public void KillPostmaster()
    {
        if (Postmaster() is { } id) ProcessControl.Signal(id, ProcessControl.SigKill);
    }

    /// <summary>Every living process in the node's network namespace.</summary>
    public override IReadOnlyList<int> Processes() => ProcessControl.Where(id => NodeNetwork.NamespaceOf(id) == netns && State(id) is not ('Z' or 'X'));

    public Task<DateTime> StartedAsync() => SqlAsync<DateTime>("SELECT pg_postmaster_start_time()");

    public Task<string> EpochAsync() =>
        Wait.ForAsync($"{Name} to tell the epoch", async () => (string?)(await GetAsync("/patroni")).Json?["raft"]?["epoch"]);

    /// <summary>How long the node may still write unless it renews its lease; 0 when it holds none, or does not answer.</summary>
    public async Task<double> LeaseSecondsLeftAsync()
    {
        string? line = (await GetAsync("/metrics", seconds: 1)).Body.Split('\n')
            .FirstOrDefault(static line => line.StartsWith("patroni_raft_lease_seconds_left{", StringComparison.Ordinal));
        return line is null ? 0 : double.Parse(line[(line.LastIndexOf(' ') + 1)..], CultureInfo.InvariantCulture);
    }

    public override string ConnectionString(string database = "postgres") => new NpgsqlConnectionStringBuilder(base.ConnectionString(database))
    {
        // A cancelled commit would be answered with success although no standby has it: a connection that takes too long is broken instead.
        Timeout = cluster.Options.LoginSeconds, CommandTimeout = cluster.Options.StatementSeconds, CancellationTimeout = -1,
    }.ConnectionString;

    public string WorkloadConnectionString => ConnectionString();

    private static string WaitForNamespace(int processId)
    {
        string own = NodeNetwork.NamespaceOf(Environment.ProcessId);
        for (int i = 0; i < 1000; i++)
        {
            if (NodeNetwork.NamespaceOf(processId) is { Length: > 0 } found && found != own) return found;
            Thread.Sleep(5);
        }
        throw new TimeoutException("nsenter did not enter its namespace");
    }

    /// <summary>The letter of its state; X when it is gone.</summary>
    private static char State(int id)
    {
        try
        {
            string stat = File.ReadAllText($"/proc/{id}/stat");
            return stat[stat.LastIndexOf(')') + 2];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 'X';
        }
    }
}
