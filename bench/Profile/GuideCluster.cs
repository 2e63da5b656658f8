namespace Patroni.Raft.Bench.Profile;

/// <summary>
/// The three nodes of docs/production.md, with the settings of <c>init</c> and with backups. Patroni or a script can take
/// the cluster over, so that all systems have the same data, certificates, parameters and archive.
/// </summary>
internal sealed class GuideCluster : IDisposable
{
    public const string User = "app", Password = "app";
    private const int SettleSeconds = 300;
    private readonly InitAndJoin commands;
    private readonly string name;

    /// <param name="workplace">The programs.</param>
    /// <param name="name">The name under which the logs are saved.</param>
    public GuideCluster(Workplace workplace, string name)
    {
        (Workplace, Hosts, this.name) = (workplace, new(workplace), name);
        commands = new(Hosts, new());
        Archive = new(Hosts.Root);
        Nodes = [.. Hosts.Nodes.Take(3)];
    }

    public Workplace Workplace { get; }

    public ProfileHosts Hosts { get; }

    public HarnessNode[] Nodes { get; }

    public BackupArchive Archive { get; }

    /// <summary>The file of the cluster's CA certificate.</summary>
    public string Authority => Path.Combine(Hosts.Root, "ca.crt");

    public async Task StartAsync()
    {
        HarnessNode first = Nodes[0];
        foreach (HarnessNode node in Nodes)
        {
            node.Prefix = [.. node.Prefix, .. Archive.Delayed];
            (node.ClusterFile, node.ApiScheme) = (Path.Combine(Hosts.Root, node.Name + ".yml"), "https");
            await commands.PrepareAsync(node);
            if (node == first) File.Copy(Path.Combine(first.RaftDirectory, "tls", "ca.crt"), Authority);
            Rest.Trust(node.ApiUrl, Authority, ProfileSettings.ApiUser, ProfileSettings.ApiPassword);
            await commands.StartAsync(node, site: "east", ProfileSettings.Logins(), pooler: null);
            await new ProfileHealth(Nodes[..(Array.IndexOf(Nodes, node) + 1)], hurries: true).WaitAsync(SettleSeconds);
        }
        await RunAsync(first, "backup", "setup", "--repo", Archive.Repository);
        await first.SqlAsync($"""
            CREATE USER {User} PASSWORD '{Password}';
            GRANT ALL ON SCHEMA public TO {User};
            CREATE TABLE written (id bigint PRIMARY KEY);
            ALTER TABLE written OWNER TO {User}
            """);
    }

    /// <summary>Runs a command of the product on a node's host, and returns its output.</summary>
    public Task<string> RunAsync(HarnessNode node, params string[] arguments) =>
        commands.RunAsync(node, [.. arguments, "-c", node.ClusterFile]);

    /// <summary>Waits for a primary with two quorum standbys, and returns the primary.</summary>
    public Task<HarnessNode> HealthyAsync() => new ProfileHealth(Nodes, hurries: true).WaitAsync(SettleSeconds);

    /// <summary>Waits until the standbys and the archive have caught up with a primary that may be under load.</summary>
    public static Task CatchUpAsync(HarnessNode primary) => Wait.ForAsync("the standbys and the archive", async () =>
    {
        await UnblockArchiverAsync(primary);
        return await primary.TrySqlAsync("""
            SELECT count(*) = 2 AND NOT EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name ~ 'ready')
            FROM pg_stat_replication WHERE pg_current_wal_lsn() - replay_lsn < 1000000
            """) is true ? primary : null;
    }, SettleSeconds, pauseMs: 300);

    /// <summary>Stops PostgreSQL and the agents cleanly, and returns the last primary.</summary>
    public async Task<HarnessNode> StopAsync()
    {
        HarnessNode primary = await HealthyAsync();
        await RunAsync(primary, "stop-cluster", "--force");
        foreach (HarnessNode node in Nodes) node.SignalAgent(ProcessControl.SigTerm);
        foreach (HarnessNode node in Nodes) await node.AgentExitAsync();
        return primary;
    }

    public void Dispose()
    {
        Hosts.SaveLogs(name);
        Hosts.Dispose();
    }

    /// <summary>
    /// Without our agents, two members can try to archive different copies of a timeline's last segment. The second
    /// never succeeds, and would prolong every later shutdown.
    /// </summary>
    private static async Task UnblockArchiverAsync(HarnessNode primary)
    {
        object? file = await primary.TrySqlAsync("""
            SELECT last_failed_wal FROM pg_stat_archiver
            WHERE last_failed_wal < left(pg_walfile_name(pg_current_wal_lsn()), 8)
            """);
        string mark = $"{primary.DataDirectory}/pg_wal/archive_status/{file}";
        if (File.Exists(mark + ".ready")) File.Move(mark + ".ready", mark + ".done", overwrite: true);
    }
}
