using System.Diagnostics;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>
/// The distribution's Patroni on the nodes of a test's cluster, in the place of this product's agents, with an etcd of one member. <c>./test</c> unpacks both.
/// </summary>
internal sealed class PatroniAgents : IAsyncDisposable
{
    private readonly TestCluster cluster;
    private readonly Dictionary<TestNode, Process> agents = [];
    private readonly int etcdPort = Ports.Free();
    private readonly Process etcd;

    /// <summary>Starts etcd, and writes a configuration for every node.</summary>
    public PatroniAgents(TestCluster cluster, bool isSynchronous, bool isDebian = false)
    {
        this.cluster = cluster;
        string client = $"http://127.0.0.1:{etcdPort}", peer = $"http://127.0.0.1:{Ports.Free()}";
        etcd = Start("etcd", "etcd", "--name", "e1", "--data-dir", Path.Combine(cluster.Root, "etcd"), "--listen-client-urls", client,
            "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", $"e1={peer}", "--log-level", "warn");
        foreach (TestNode node in cluster.DataNodes)
        {
            Directory.CreateDirectory(node.Directory);
            File.WriteAllText(FileOf(node), isDebian ? DebianLayout.Write(cluster, node, etcdPort) : Configuration(node, isSynchronous));
        }
    }

    /// <summary>A node's configuration.</summary>
    public static string FileOf(TestNode node) => Path.Combine(node.Directory, "config.yml");

    public bool IsRunning(TestNode node) => agents.TryGetValue(node, out Process? agent) && !agent.HasExited;

    public void Start(TestNode node)
    {
        if (!IsRunning(node)) agents[node] = Start($"{node.Name}.patroni", "patroni", FileOf(node));
    }

    /// <summary>Asks an agent to end, as systemd does, and waits for it.</summary>
    public async Task StopAsync(TestNode node)
    {
        if (!IsRunning(node)) return;
        ProcessControl.Signal(agents[node].Id, ProcessControl.SigTerm);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(Wait.Seconds));
        await agents[node].WaitForExitAsync(limit.Token);
    }

    /// <summary>Waits until one node is primary and all others stream from it.</summary>
    public Task WholeAsync() => Wait.UntilAsync("Patroni to have a primary with all others streaming", async () =>
        await cluster.WhereAsync(static node => node.IsPrimaryAsync()) is [var primary]
        && (await cluster.WhereAsync(static async node => (await node.GetAsync("/replica")).Status == 200)).Length == cluster.DataNodes.Count() - 1
        && await primary.TrySqlAsync("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") is long streaming
        && streaming == cluster.DataNodes.Count() - 1);

    /// <summary>The end of every log.</summary>
    public string Describe() => string.Join('\n', Directory.GetFiles(cluster.Root, "*.patroni.log").Append(LogOf("etcd")).Where(File.Exists)
        .Select(static log => $"--- {log}\n{string.Join('\n', File.ReadLines(log).TakeLast(40))}"));

    public async ValueTask DisposeAsync()
    {
        foreach (Process process in agents.Values.Append(etcd).Where(static process => !process.HasExited))
        {
            ProcessControl.Signal(process.Id, ProcessControl.SigKill);
            await process.WaitForExitAsync();
        }
    }

    private string LogOf(string name) => Path.Combine(cluster.Root, name + ".log");

    private Process Start(string name, params string[] command) =>
        Process.Start(Product.Prepare(cluster.Root, "/bin/sh", Shell.Logged(LogOf(name), command)))!;

    /// <summary>
    /// As people have it: with comments, and the store in the middle. Patroni accepts no ttl below 20; its <c>pause --wait</c> gives up after loop_wait, and
    /// one turn may take seconds.
    /// </summary>
    private string Configuration(TestNode node, bool isSynchronous) => $$"""
        # The sales database. Ask Anna before you change anything.
        scope: sales
        name: {{node.Name}}

        etcd3:
          # shared with the other clusters
          hosts: 127.0.0.1:{{etcdPort}}

        # HAProxy asks here
        restapi:
          listen: 127.0.0.1:{{node.ApiPort}}
          connect_address: 127.0.0.1:{{node.ApiPort}}

        bootstrap:
          dcs:
            ttl: 20
            loop_wait: 4
            retry_timeout: 6
            maximum_lag_on_failover: 104857600
            synchronous_mode: {{(isSynchronous ? "true" : "false")}}
            postgresql:
              use_pg_rewind: true
              use_slots: true
              parameters:
                max_connections: 50
                max_wal_size: 256MB
                wal_keep_size: 128MB
          initdb:
          - encoding: UTF8
          - locale: C
          - data-checksums
          - auth-host: scram-sha-256    # version 13 makes other hashes by itself

        postgresql:
          listen: 127.0.0.1:{{node.PostgresPort}}
          connect_address: 127.0.0.1:{{node.PostgresPort}}
          data_dir: {{node.DataDirectory}}
          bin_dir: {{cluster.PostgresBinaries}}
          pgpass: {{node.Directory}}/pgpass
          authentication:
            superuser: {username: postgres, password: {{TestCluster.SuperuserPassword}}}
            replication: {username: {{TestCluster.ReplicationUser}}, password: replicator-of-test}
            rewind: {username: rewind_user, password: rewind-of-test}
          parameters:
            shared_buffers: 16MB        # small machine
            password_encryption: scram-sha-256
            unix_socket_directories: {{cluster.Root}}
          pg_hba:
          - local all all trust
          - host all all 127.0.0.1/32 scram-sha-256
          - host replication {{TestCluster.ReplicationUser}} 127.0.0.1/32 scram-sha-256

        tags:
          clonefrom: true

        """;
}
