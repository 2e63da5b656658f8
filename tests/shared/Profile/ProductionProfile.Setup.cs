namespace Patroni.Raft.Tests.Shared;

/// <content>Builds the profile, and stops the programs that it has added to the cluster.</content>
internal sealed partial class ProductionProfile
{
    private const int ReplayMillisecondsPerWalPage = 20;
    private readonly Stack<object> owned = new();

    private InitAndJoin Commands => new(cluster, options);

    /// <summary>The same path on all nodes. Each node mounts its own directory there.</summary>
    private string Tablespace => Path.Combine(cluster.Root, "tablespace");

    /// <summary>Returns when the first backup exists, the clients work, and every voter can take over.</summary>
    public async Task StartAsync()
    {
        if (Nodes.Count != NodeCount) throw new InvalidOperationException($"The profile needs {NodeCount} data nodes.");
        ReadReplica.IsVoter = false;
        string proxyAddress = options.Network?.ClientAddress ?? "127.0.0.1";
        Authority authority = await Authority.CreateAsync(Path.Combine(cluster.Root, "tls"));
        (string certificate, string key) = await authority.IssueAsync("server", Scope, "serverAuth",
            addresses: [proxyAddress, .. Nodes.Select(static node => node.Address)]);

        await PrepareHostsAsync();
        HarnessNode first = Nodes[0];
        await Commands.PrepareAsync(first);
        var tls = new TlsFiles(certificate, key, Path.Combine(cluster.Root, "ca.crt"));
        File.Copy(Path.Combine(first.RaftDirectory, "tls", "ca.crt"), tls.Authority);
        foreach (HarnessNode node in Nodes) Rest.Trust(node.ApiUrl, tls.Authority, ProfileSettings.ApiUser, ProfileSettings.ApiPassword);
        Proxy = Own(await Haproxy.StartAsync(cluster, tls.Authority, address: proxyAddress));
        Pooler = Own(await PgBouncer.StartAsync(cluster, Proxy.WritePort, address: proxyAddress, tls: tls));

        await StartNodeAsync(first);
        await Wait.UntilAsync("the logical slot on the first primary", async () => await first.IsPrimaryAsync()
            && await first.TrySqlAsync($"SELECT confirmed_flush_lsn IS NOT NULL {FromSlot}") is true);
        await CreateTablesAsync(first);
        await SetUpBackupsAsync(first);
        Consumer = Own(new FeedReader(cluster, Slot, confirmsIdleWal: true));
        // A cancelled commit would be acknowledged without a standby, so a timeout breaks the connection.
        Writer = Own(new Writer([$"{Pooler.ConnectionString};Cancellation Timeout=-1"], TimeSpan.FromMilliseconds(10)));
        foreach (HarnessNode node in Nodes.Skip(1))
        {
            await Commands.PrepareAsync(node);
            await StartNodeAsync(node);
            // join checks the ports of all members, so a restart for the slot copy must be over.
            await SettleAsync(absent: [.. Nodes.SkipWhile(other => other != node).Skip(1)]);
        }
        SlowCalls.DelayWalReads(ReadReplica, ReplayMillisecondsPerWalPage);
    }

    public async ValueTask DisposeAsync()
    {
        while (owned.TryPop(out object? part))
        {
            if (part is IAsyncDisposable slow) await slow.DisposeAsync();
            else ((IDisposable)part).Dispose();
        }
    }

    private T Own<T>(T part)
        where T : notnull
    {
        owned.Push(part);
        return part;
    }

    private async Task PrepareHostsAsync()
    {
        Directory.CreateDirectory(Tablespace);
        foreach (HarnessNode node in Nodes)
        {
            MountNamespace mounts = Own(new MountNamespace());
            await mounts.MountAsync(Directory.CreateDirectory(node.DataDirectory + "-tablespace").FullName, Tablespace);
            node.Prefix = [.. mounts.Prefix, .. node.Prefix, .. Archive.Delayed];
            node.ClusterFile = Path.Combine(cluster.Root, node.Name + ".yml");
            node.ApiScheme = "https";
        }
        slowCalls = await SlowCalls.InstallAsync(cluster);
        if (options is { MaximumLatency: > 0, Network: { } network }) sites = Own(new SiteDelay(network, [1, 2], [3, 4]));
    }

    private Task StartNodeAsync(HarnessNode node) =>
        Commands.StartAsync(node, Nodes.Take(2).Contains(node) ? "east" : "west", ProfileSettings.Shared(options), Pooler);

    private async Task SetUpBackupsAsync(HarnessNode primary)
    {
        await Commands.RunAsync(primary, ["backup", "setup", "--repo", Archive.Repository, "--retention", "9999", "-c", primary.ClusterFile]);
        // A run must not depend on the time of day.
        await PatchAsync("""{ "backup": { "schedule": null, "full_schedule": null, "verify_schedule": null } }""");
        Archive.UseNewestBackup();
    }

    private async Task CreateTablesAsync(HarnessNode primary)
    {
        await primary.SqlAsync($"CREATE TABLESPACE slow LOCATION '{Tablespace}'");
        // One row per page gives a checkpoint much work for little WAL.
        await primary.SqlAsync($"""
            CREATE EXTENSION amcheck;
            CREATE TABLE written (id bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp());
            CREATE TABLE pages (id int PRIMARY KEY USING INDEX TABLESPACE slow, version int, filler char(420))
              WITH (fillfactor = 10, autovacuum_enabled = off) TABLESPACE slow;
            INSERT INTO pages SELECT generate_series(1, {Pages}), 0, ''
            """);
    }
}
