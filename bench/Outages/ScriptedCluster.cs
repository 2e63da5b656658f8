using System.Diagnostics;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Outages;

/// <summary>Switches over with PostgreSQL and PgBouncer alone. The script checks and records nothing.</summary>
internal sealed class ScriptedCluster(GuideCluster cluster, GeneratedProxy proxy) : IDisposable
{
    private string settings = """
        synchronous_standby_names = 'ANY 1 (*)'
        restore_command = ''
        primary_slot_name = ''
        wal_keep_size = 2GB

        """;

    private string replicationLogin = "";
    private Process console = null!;

    public HarnessNode Primary { get; private set; } = null!;

    private string PoolerFile => Path.Combine(proxy.Host.Directory, "scripted.ini");

    /// <summary>Replaces the agents by the script, and the generated proxy by a PgBouncer with the same TLS.</summary>
    public async Task TakeOverAsync()
    {
        JsonNode file = JsonNode.Parse(await File.ReadAllTextAsync(cluster.Nodes[0].ClusterFile))!;
        JsonNode login = file["postgresql"]!["authentication"]!["replication"]!;
        replicationLogin = $"user={login["username"]} password={login["password"]} "
            + $"sslmode=verify-full sslrootcert={cluster.Authority}";
        Primary = await cluster.StopAsync();
        foreach (HarnessNode node in cluster.Nodes) Start(node);

        cluster.Hosts.Lose(proxy.Host);
        cluster.Hosts.Network.Plug(ProfileHosts.NumberOf(proxy.Host));
        await File.WriteAllTextAsync(PoolerFile + ".users", $"\"{GuideCluster.User}\" \"{GuideCluster.Password}\"\n");
        PointPoolerAtPrimary();
        await GuideCluster.CatchUpAsync(Primary);
        await proxy.StartPoolerAsync(PoolerFile);
        console = Process.Start(new ProcessStartInfo(cluster.Workplace.Program("psql"), ["-X", $"{proxy.Conninfo} dbname=pgbouncer"])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true,
        })!;
    }

    /// <summary>A shutdown then waits for no archive, and no archiver competes with the promotion.</summary>
    public async Task StopArchivingAsync()
    {
        settings += "archive_command = '/bin/true'\n";
        foreach (HarnessNode node in cluster.Nodes)
        {
            await node.SqlAsync("ALTER SYSTEM SET archive_command = '/bin/true'");
            await node.SqlAsync("SELECT pg_reload_conf()");
        }
    }

    public async Task SwitchOverAsync(HarnessNode former, HarnessNode candidate)
    {
        HarnessNode other = cluster.Nodes.Except([former, candidate]).Single();
        // Open sessions keep the logins out of the pause.
        await using NpgsqlConnection atCandidate = new(candidate.ConnectionString()), atOther = new(other.ConnectionString());
        await Task.WhenAll(atCandidate.OpenAsync(), atOther.OpenAsync(), former.SqlAsync("CHECKPOINT"));

        await OrderAsync("PAUSE");
        former.SignalAgent(ProcessControl.SigInt);
        await former.AgentExitAsync();
        await atCandidate.SqlAsync("SELECT pg_promote(false)");
        while (await atCandidate.SqlAsync("SELECT pg_is_in_recovery()") is true) await Task.Delay(5);
        Primary = candidate;
        await atOther.SqlAsync($"ALTER SYSTEM SET {Upstream(other)}");
        await atOther.SqlAsync("SELECT pg_reload_conf()");
        PointPoolerAtPrimary();
        await OrderAsync("RELOAD");
        await OrderAsync("RESUME");
        Start(former);
    }

    public void Dispose()
    {
        console?.Kill();
        console?.Dispose();
    }

    private string Upstream(HarnessNode node) =>
        $"primary_conninfo = 'host={Primary.Address} {replicationLogin} application_name={node.Name}'";

    /// <summary>The postmaster takes the place of the node's agent.</summary>
    private void Start(HarnessNode node)
    {
        File.WriteAllText(Path.Combine(node.DataDirectory, "postgresql.auto.conf"), $"{settings}{Upstream(node)}\n");
        if (node != Primary) File.WriteAllText(Path.Combine(node.DataDirectory, "standby.signal"), "");
        node.Executable = ["sh", "-c", "exec \"$0\" -D \"$1\"", cluster.Workplace.Program("postgres"), node.DataDirectory];
        node.Start();
    }

    private void PointPoolerAtPrimary() => File.WriteAllLines(PoolerFile,
    [
        "[databases]", $"postgres = host={Primary.Address}",
        "[pgbouncer]", "listen_addr = *", "unix_socket_dir =", "pool_mode = transaction",
        "auth_type = scram-sha-256", $"auth_file = {PoolerFile}.users", $"admin_users = {GuideCluster.User}",
        .. File.ReadLines(proxy.PoolerFile).Where(static line => line.Contains("_tls_", StringComparison.Ordinal)),
    ]);

    private async Task OrderAsync(string order)
    {
        await console.StandardInput.WriteLineAsync(order + ";");
        string? answer = await console.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromSeconds(Wait.Seconds));
        if (answer != order) throw new InvalidOperationException($"PgBouncer answered {order} with: {answer}");
    }
}
