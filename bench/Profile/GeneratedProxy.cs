using Npgsql;

namespace Patroni.Raft.Bench.Profile;

/// <summary>HAProxy and PgBouncer on the fourth host, with the files of <c>proxy setup --pgbouncer</c>.</summary>
internal sealed class GeneratedProxy(GuideCluster cluster)
{
    private int haproxy;

    public HarnessNode Host => cluster.Hosts.Nodes[^1];

    public string PoolerFile => Path.Combine(Host.Directory, "pgbouncer.ini");

    /// <summary>How an application reaches the pool, for libpq.</summary>
    public string Conninfo => $"host={Host.Address} port=6432 user={GuideCluster.User} password={GuideCluster.Password} "
        + $"dbname=postgres sslmode=verify-full sslrootcert={cluster.Authority}";

    /// <summary>The same for Npgsql. A cancelled commit would be acknowledged without a standby.</summary>
    public string ConnectionString => new NpgsqlConnectionStringBuilder
    {
        Host = Host.Address, Port = 6432, Username = GuideCluster.User, Password = GuideCluster.Password,
        Database = "postgres", SslMode = SslMode.VerifyFull, RootCertificate = cluster.Authority,
        Pooling = false, CommandTimeout = 120, CancellationTimeout = -1,
    }.ConnectionString;

    private string HaproxyFile => Path.Combine(Host.Directory, ProductionProfile.Scope + ".cfg");

    public async Task StartAsync()
    {
        Host.Prefix = [.. Host.Prefix, .. PgBouncer.Prefix()];
        string token = (await cluster.RunAsync(await cluster.HealthyAsync(), "token")).Trim();
        await new InitAndJoin(cluster.Hosts, new()).RunAsync(Host,
            ["proxy", "setup", token, "--pgbouncer", "--directory", Host.Directory]);
        StartHaproxy();
        await StartPoolerAsync(PoolerFile);
    }

    public async Task StartPoolerAsync(string file)
    {
        cluster.Hosts.Launch(Host, "pgbouncer", "pgbouncer", file);
        await Wait.UntilAsync("the pool to serve", async () =>
            (await Shell.RunAsync(cluster.Workplace.Program("psql"), ["-Xwc", "SELECT", Conninfo])).ExitCode == 0);
    }

    /// <summary>Our agents hold a check open. Patroni answers at once, so the short interval would load it.</summary>
    public async Task AdaptToPatroniAsync()
    {
        Processes.Kill(haproxy);
        await Wait.UntilAsync("HAProxy to end", () => !Processes.IsAlive(haproxy));
        string text = await File.ReadAllTextAsync(HaproxyFile);
        await File.WriteAllTextAsync(HaproxyFile, text.Replace("inter 25ms", "inter 250ms", StringComparison.Ordinal));
        StartHaproxy();
    }

    private void StartHaproxy() => haproxy = cluster.Hosts.Launch(Host, "haproxy", "haproxy", "-db", "-f", HaproxyFile);
}
