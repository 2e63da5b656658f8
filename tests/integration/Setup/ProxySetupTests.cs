using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Npgsql;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>docs/proxy.md with real HAProxy and PgBouncer. The walk through the manual covers the systemd units.</summary>
public sealed class ProxySetupTests
{
    /// <summary>The members listen on this address, so the proxy's connections come from it.</summary>
    private const string Trust = "'host all \"local report\" 127.0.0.1/32 trust'";

    [Fact]
    public Task Proxy_follows_members_leaders_and_the_CA() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        using var proxy = new ProxyMachine(cluster);
        string join = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. a.Options]));
        await cluster.SetAsync(a, "ttl=60");
        a.Edit("""{"pooler": {"pause_timeout": 60, "resume_timeout": 120}}""");
        await cluster.MustAsync("reload", "main", "--force", "-c", a.File);
        await TlsClients.SaveRootsAsync(cluster, a);
        await SetUpFirstAsync(cluster, proxy, a);
        await CheckLoginsAsync(proxy, a);
        await CheckPoolsAsync(proxy, a);
        await CheckDumpAsync(cluster, proxy, a);
        await CheckOwnSessionsAsync(cluster, a);
        await CheckClientAddressAsync(cluster, proxy, a);

        await cluster.MustAsync(["join", join, .. b.Options]);
        await Wait.UntilAsync("the report of the missing member", async () => (await a.GetAsync("/cluster")).Body.Contains("addresses of b"));
        await proxy.SetUpAsync();
        await Wait.UntilAsync("the end of the report", async () => !(await a.GetAsync("/cluster")).Body.Contains("proxy.outdated"));
        await proxy.AwaitAnswerAsync(proxy.ReplicaPort, b);
        await b.IsQuorumStandbyAsync();

        await CheckAddressesAsync(cluster, proxy, a, b);

        Printed pool = await cluster.MustAsync("dsn", "--driver", "npgsql", "--pooled", "-c", a.File);
        Assert.All(["advisory locks", "single point of failure"], notice => Assert.Contains(notice, pool.Error));
        string application = pool.Output.Trim();
        Assert.Contains($"{ProxyMachine.Address}:{proxy.PoolerPort};Timeout=15;", application);
        await using (var writer = new Writer(
            [$"{application};Root Certificate={TlsClients.RootsOf(a)};Username=app;Password=app;Timeout=60;Command Timeout=120"],
            TimeSpan.FromMilliseconds(20)))
        {
            await writer.MoreAsync(3);
            await cluster.MustAsync("switchover", "--candidate", "b", "--force", "-c", a.File);
            await writer.MoreAsync(3);
            await writer.StopAsync();
            Assert.Empty(writer.Failures);
            await proxy.AwaitAnswerAsync(proxy.Port, b);
            string rows = $"SELECT count(*) FROM written WHERE id IN ({string.Join(',', writer.AcknowledgedRows)})";
            Assert.Equal($"{writer.AcknowledgedRows.Count}\n", (await proxy.PsqlAsync(proxy.Port, rows)).Output);
        }
        await a.IsQuorumStandbyAsync();

        await Wait.UntilAsync("PgBouncer to release its idle connections",
            async () => await b.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") == "0");
        await cluster.MustAsync("tls", "rotate-ca", "-c", b.File);
        await cluster.RefusedAsync("lacks the new CA", "tls", "rotate-ca", "--finish", "-c", b.File);
        await proxy.SetUpAsync();
        await cluster.MustAsync("tls", "rotate-ca", "--finish", "-c", b.File);
        await proxy.SetUpAsync();
        await TlsClients.SaveRootsAsync(cluster, b);
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);

        await proxy.SignalPoolerAsync("STOP");
        await Wait.UntilAsync("/ready to fail with a hung PgBouncer", async () =>
            await Rest.SendAsync(HttpMethod.Get, $"http://{ProxyMachine.Address}:{proxy.StatusPort}/ready") is { Status: 503 });
        await cluster.RefusedAsync("restart or stop that PgBouncer", "switchover", "--candidate", "a", "--force", "-c", b.File);
        await cluster.RefusedAsync("are missing", "proxy", "sessions", "-c", b.File);
        await proxy.SignalPoolerAsync("CONT");

        await cluster.MustAsync("proxy", "remove", ProxyMachine.Address, "-c", a.File);
        Assert.Equal("0", await b.SqlAsync("SELECT count(*) FROM pg_roles WHERE rolname ~ '^patroni_raft_proxy_'"));
        Assert.Contains("need a token", (await proxy.TryAsync()).Error);
    });

    private static async Task SetUpFirstAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode member)
    {
        string token = await cluster.TokenAsync(member, "--uses", "1"), own = $"{proxy.Directory}/main.cfg";
        Assert.Contains("listen main-primary", (await proxy.TryAsync([token, "--print", .. proxy.Options])).Output);
        Assert.False(Directory.Exists(proxy.Directory));
        await CheckTrustRuleAsync(cluster, proxy, member, token);

        using (var other = new TcpListener(IPAddress.Loopback, proxy.PoolerPort))
        {
            other.Start();
            Assert.Contains("--pgbouncer-port", (await proxy.TryAsync([token, .. proxy.Options])).Error);
        }

        Directory.CreateDirectory(proxy.Directory);
        await File.WriteAllTextAsync(own, "# the operator's file\n");
        Assert.Contains("is not from this command", (await proxy.TryAsync([token, .. proxy.Options])).Error);
        Assert.Equal("# the operator's file\n", await File.ReadAllTextAsync(own));
        Assert.DoesNotContain("proxy_changed", (await member.GetAsync("/events")).Body);
        File.Delete(own);

        await proxy.SetUpAsync([token, .. proxy.Options]);
        await cluster.RefusedAsync("without a password", "edit-config", "--force", "-c", member.File, "--set", Rules(Trust));
        string stored = string.Concat(Directory.GetFiles(proxy.Directory).Order().Select(File.ReadAllText));
        Assert.DoesNotContain(member.Configuration.Raft.Password!, stored);
        Assert.DoesNotContain(member.Configuration.Postgresql!.Superuser.Password!, stored);
        await proxy.SetUpAsync();
        Assert.Equal(stored, string.Concat(Directory.GetFiles(proxy.Directory).Order().Select(File.ReadAllText)));
        Assert.Contains("need a token", (await proxy.TryAsync("--endpoint", "other.example")).Error);
        string password = (string)JsonNode.Parse(await File.ReadAllTextAsync($"{proxy.Directory}/main.proxy.json"))!["token"]!;
        foreach (string secret in new[] { token, password }) await cluster.RefusedAsync("token", ["join", secret, .. cluster["c"].Options]);
    }

    /// <summary>The rules stay, so the later steps show that the advice works.</summary>
    private static async Task CheckTrustRuleAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode member, string token)
    {
        await cluster.SetAsync(member, Rules(Trust));
        await AwaitRulesAsync(1);

        Printed refused = await proxy.TryAsync([token, .. proxy.Options]);

        Assert.True(refused.ExitCode == 1 && !Directory.Exists(proxy.Directory), $"{refused}");
        string advice = Regex.Match(refused.Error, "put '([^']+)' before it").Groups[1].Value;
        await cluster.SetAsync(member, Rules($"'{advice}', {Trust}"));
        await AwaitRulesAsync(2);

        Task AwaitRulesAsync(int count) => Wait.UntilAsync("the new rules", async () => await member.SqlAsync(
            "SELECT count(*) FROM pg_hba_file_rules WHERE 'local report' = ANY (user_name)") == $"{count}");
    }

    private static string Rules(string first) =>
        $"postgresql.pg_hba=[{first}, local all all peer, host all all all scram-sha-256, "
        + "host replication replicator all scram-sha-256]";

    /// <summary>pg_dump empties the search_path of its session.</summary>
    private static async Task CheckDumpAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode member)
    {
        string unpooled = (await cluster.MustAsync("dsn", "--driver", "libpq", "--unpooled", "-c", member.File)).Output.Trim();
        Assert.Contains($"Clients: {unpooled}\n", (await proxy.TryAsync()).Output);
        string dump = await Shell.MustAsync($"{Product.PostgresBinaries}/pg_dump", "--exclude-schema=patroni_raft",
            $"{unpooled} sslrootcert={cluster.Root}/ca.crt dbname=app user=app password=app");
        Assert.Contains("CREATE TABLE public.written", dump);
        Assert.Equal("0\n", (await proxy.PsqlAsync(proxy.PoolerPort, "SELECT count(*) FROM written")).Output);
    }

    /// <summary>In a transaction pool, both clients would use the same server session.</summary>
    private static async Task CheckOwnSessionsAsync(SetupCluster cluster, SetupNode member)
    {
        string printed = await NpgsqlStringAsync(cluster, member);
        await using NpgsqlConnection first = new(printed), second = new(printed);
        await first.OpenAsync();
        await second.OpenAsync();
        await ScalarAsync(first, "SELECT set_config('app.tenant', 'a', false), pg_advisory_lock(1)");
        Assert.Equal(true, await ScalarAsync(second, "SELECT current_setting('app.tenant', true) IS NULL AND NOT pg_try_advisory_lock(1)"));
    }

    private static async Task CheckClientAddressAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode member)
    {
        await using NpgsqlConnection session = await proxy.OpenAsync(proxy.PoolerPort);
        await using NpgsqlTransaction transaction = await session.BeginTransactionAsync();
        object? process = await ScalarAsync(session, "SELECT pg_backend_pid()");

        string listed = (await cluster.MustAsync("proxy", "sessions", "-c", member.File)).Output;

        Match row = Regex.Match(listed, $@"\| {process} +\| 127\.0\.0\.1:(\d+) +\| app +\| app ");
        Assert.True(row.Success, listed);
        Assert.Contains(IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections(),
            one => one.RemoteEndPoint.Port == proxy.PoolerPort && $"{one.LocalEndPoint.Port}" == row.Groups[1].Value);
    }

    private static async Task CheckAddressesAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode primary, SetupNode replica)
    {
        foreach ((string role, SetupNode server) in new[] { ("primary", primary), ("replica", replica) })
        {
            Printed libpq = await cluster.MustAsync("dsn", "--driver", "libpq", "--role", role, "-c", primary.File);
            Assert.Equal(("", false), (libpq.Error, libpq.Output.Contains(ProxyMachine.Address)));
            Assert.Equal($"{server.Port}\n", (await TlsClients.PsqlAsync(primary,
                $"{libpq.Output.Trim()} sslrootcert={TlsClients.RootsOf(primary)} connect_timeout=60", "SHOW port")).Output);

            await using var session = new NpgsqlConnection(await NpgsqlStringAsync(cluster, primary, "--role", role));
            await session.OpenAsync();
            Assert.Equal(server.Port, await ScalarAsync(session, "SELECT inet_server_port()"));

            string uri = (await cluster.MustAsync("dsn", "--all", "--role", role, "-c", primary.File)).Output.Trim();
            Assert.EndsWith("&sslmode=verify-full&sslrootcert=ca.crt", uri);
            Assert.Equal($"{server.Port}\n", await Shell.MustAsync($"{Product.PostgresBinaries}/psql",
                $"{uri.Replace("ca.crt", TlsClients.RootsOf(primary))}&user=app&password=app", "-XAtc", "SHOW port"));
        }

        Printed oneHost = await cluster.MustAsync("dsn", "--driver", "node-postgres", "--role", "replica", "-c", primary.File);
        Assert.StartsWith($"postgresql://{ProxyMachine.Address}:{proxy.ReplicaPort}/", oneHost.Output);
        Assert.Contains("single point of failure", oneHost.Error);
        Assert.Contains($"(one host): host={ProxyMachine.Address} port={proxy.Port} ", (await proxy.TryAsync()).Output);
    }

    /// <summary>A login on a busy machine can take longer than the printed timeout.</summary>
    private static async Task<string> NpgsqlStringAsync(SetupCluster cluster, SetupNode member, params string[] options) =>
        (await cluster.MustAsync(["dsn", "--driver", "npgsql", .. options, "-c", member.File])).Output.Trim()
        + $";Root Certificate={TlsClients.RootsOf(member)};Username=app;Password=app;Timeout=60;Pooling=false";

    private static async Task<object?> ScalarAsync(NpgsqlConnection session, string sql)
    {
        await using var command = new NpgsqlCommand(sql, session);
        return await command.ExecuteScalarAsync();
    }

    private static async Task CheckPoolsAsync(ProxyMachine proxy, SetupNode primary)
    {
        string warnings = (await proxy.TryAsync()).Error;
        Assert.DoesNotContain("max_connections", warnings);
        Version pooler = Version.Parse((await Shell.MustAsync("env", [.. ProxyMachine.Variables, "pgbouncer", "-V"])).Split()[1]);
        Assert.Equal(pooler < new Version(1, 21), warnings.Contains("does not support prepared statements"));
        int limit = int.Parse((await primary.SqlAsync("SHOW max_connections"))!);
        await File.AppendAllTextAsync($"{proxy.Directory}/local.ini", $"default_pool_size = {limit}\n");
        Printed warned = await proxy.TryAsync();
        Assert.True(warned.ExitCode == 0 && warned.Error.Contains("max_connections"), $"{warned}");
    }

    /// <summary>The role and the database are newer than the proxy.</summary>
    private static async Task CheckLoginsAsync(ProxyMachine proxy, SetupNode primary)
    {
        await primary.SqlAsync("CREATE USER app PASSWORD 'app'");
        await primary.SqlAsync("CREATE DATABASE app OWNER app");
        await proxy.AwaitAnswerAsync(proxy.Port, primary);
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, primary);
        Assert.Equal("", (await proxy.PsqlAsync(proxy.PoolerPort, "CREATE TABLE written (id bigint PRIMARY KEY)")).Error);

        Assert.Equal("120\n", (await proxy.PsqlAsync(proxy.Port, """
            SELECT current_setting('tcp_keepalives_idle')::int
                + current_setting('tcp_keepalives_interval')::int * current_setting('tcp_keepalives_count')::int
            """)).Output);

        string superuser = $"user=postgres password={primary.Configuration.Postgresql!.Superuser.Password}";
        foreach (string login in new[] { "user=app password=wrong", "user=app password=app sslmode=disable", superuser })
            Assert.Equal(2, (await proxy.PsqlAsync(proxy.PoolerPort, "SELECT 1", login)).ExitCode);
        Printed lookup = await proxy.PsqlAsync(proxy.Port, "SELECT patroni_raft.pooler_login('app')", "user=app password=app dbname=postgres");
        Assert.Contains("permission denied", lookup.Error);
    }
}
