using System.Text.Json.Nodes;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A node on free ports of the loopback address.</summary>
internal sealed class TestNode(TestCluster cluster, string name, bool witness, string? root = null)
    : HarnessNode(root ?? cluster.Root, name, witness)
{
    private readonly int raftPort = Ports.Free();

    public override string Address => "127.0.0.1";
    public override int ApiPort { get; } = Ports.Free();
    public override int RaftPort => cluster.HasOnePort ? ApiPort : RaftProxy?.Port ?? raftPort;
    public override int PostgresPort { get; } = Ports.Free();
    /// <summary>In front of the Raft port, when the cluster has proxies.</summary>
    public RaftProxy? RaftProxy { get; init; }
    /// <summary>The life of its data: a clone and pg_rewind begin a new one.</summary>
    public string Life => File.ReadLines(Path.Combine(DataDirectory, DataIncarnation.FileName)).First();

    public override JsonObject Section(IEnumerable<string>? join = null)
    {
        JsonObject section = base.Section(join);
        if (RaftProxy is { } proxy) section["raft"]!["bind_addr"] = $"{Address}:{proxy.TargetPort}";
        return section;
    }

    /// <summary>Ends PostgreSQL at once but with its own hand: killed, it would leave its shared memory behind.</summary>
    public async Task QuitPostgresAsync()
    {
        if (Postmaster() is { } postmaster)
        {
            ProcessControl.Signal(postmaster, ProcessControl.SigQuit);
            for (int i = 0; i < 200 && PostgresProcesses.Count > 0; i++) await Task.Delay(50);
        }
        KillPostgres();
    }

    /// <summary>The crash of a host: neither agent nor guard can react to the end of PostgreSQL, nor the other way round.</summary>
    public void Crash()
    {
        KillAgent();
        KillGuard();
        KillPostgres();
    }
}
