using System.Text.RegularExpressions;
using Npgsql;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary><c>init --vip</c>, and <c>--production</c> for a new cluster and for a server that already runs.</summary>
public sealed class ProductionInitTests
{
    [Fact]
    public Task Every_node_finds_its_interface_for_the_virtual_IP_and_the_certificate_names_the_address() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.RefusedAsync("prefix length", ["init", "main", "--vip", "db.example.com", .. first.Options]);

        // In a private network. The subnet moves to another interface before the join, as if that were another machine.
        string script = $"""
            ip link set lo up
            ip link add one type veth peer name two
            ip link set one up
            ip link set two up
            "$@" init main --vip 192.0.2.100/24 {string.Join(' ', first.Options)} 2>&1 | grep 'no interface'
            ip address add 192.0.2.1/24 dev one
            "$@" init main --production --vip 192.0.2.100/24 --token-file token {string.Join(' ', first.Options)}
            "$@" tls show -c {first.File} >ca.crt
            ip address del 192.0.2.1/24 dev one
            ip address add 192.0.2.2/24 dev two
            "$@" join --token-file token --no-start {string.Join(' ', second.Options)}
            openssl verify -verify_ip 192.0.2.100 -CAfile ca.crt {second.RaftDirectory}/tls/managed-node.pem
            """;
        Printed printed = await Product.RunProgramAsync(cluster.Root, "unshare",
            ["--user", "--map-current-user", "--keep-caps", "--net", "sh", "-ec", script, "sh", .. Product.Executable], seconds: 240);

        Assert.True(printed.ExitCode == 0, printed.Output + printed.Error);
        Assert.Contains($"host=192.0.2.100 port={first.Port} ", printed.Error);
        Assert.Matches($"Clients: host=192.0.2.100 port={first.Port} .*connect_timeout=.*verify-full", printed.Output);
        Assert.Equal(("one", "two"), (first.Configuration.Vip.Interface, second.Configuration.Vip.Interface));
        Assert.All([first, second], static node => Assert.Equal("*", Assert.Single(node.Configuration.Postgresql!.ListenHosts)));
    });

    [Fact]
    public Task Every_node_serves_the_endpoint_and_the_printed_strings_verify_it() => SetupCluster.RunAsync(async cluster =>
    {
        const string Endpoint = "127.0.0.77";
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.RefusedAsync("without a port", ["init", "main", "--endpoint", "db:5432", .. first.Options]);
        await cluster.MustAsync(["init", "main", "--production", "--endpoint", Endpoint, .. first.Options]);
        await cluster.MustAsync("edit-config", "--force", "-s", "ttl=60", "-c", first.File);
        await TlsClients.SaveRootsAsync(cluster, first);
        await ConnectAsync();

        // The ports differ, so the strings now have two servers.
        await cluster.MustAsync(["join", await cluster.TokenAsync(first), .. second.Options]);
        await ConnectAsync();
        await cluster.RefusedAsync("one host only", "dsn", "--driver", "node-postgres", "-c", first.File);
        Assert.Equal("1\n", (await TlsClients.PsqlAsync(second, $"host={Endpoint} {TlsClients.Verified(second)}")).Output);
        Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Get, $"http://{Endpoint}:{second.ApiPort}/health")).Status);

        async Task<string> DsnAsync(string driver) =>
            (await cluster.MustAsync("dsn", "--driver", driver, "-c", first.File)).Output.Trim().Replace("ca.crt", TlsClients.RootsOf(first));

        // A login on a busy machine can take longer than the printed 2 s.
        async Task ConnectAsync()
        {
            const string Sql = "SELECT host(inet_server_addr()) WHERE NOT pg_is_in_recovery()";
            Assert.Equal($"{Endpoint}\n", (await TlsClients.PsqlAsync(first, await DsnAsync("libpq") + " connect_timeout=60", Sql)).Output);
            string login = $"Username=postgres;Password={first.Configuration.Postgresql!.Superuser.Password}";
            await using var connection = new NpgsqlConnection($"{await DsnAsync("npgsql")};Timeout=60;Pooling=false;{login}");
            await connection.OpenAsync();
            await using var command = new NpgsqlCommand(Sql, connection);
            Assert.Equal(Endpoint, await command.ExecuteScalarAsync());
        }
    });

    [Fact]
    public Task Adopted_server_requires_TLS_and_keeps_its_archive_settings() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode node = cluster["n1"];
        await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", node.Data, "-U", "postgres", "-N", "--auth=trust");
        await File.AppendAllTextAsync($"{node.Data}/postgresql.conf", $"port = {node.Port}\nunix_socket_directories = '{cluster.Root}'\n");
        await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", node.Data, "-l", $"{cluster.Root}/server.log", "-w", "start");

        Printed adopted = await cluster.MustAsync(
            ["init", "main", "--adopt", "--production", "--dsn", $"host={cluster.Root} port={node.Port} user=postgres", .. node.WitnessOptions]);

        Assert.DoesNotContain("After the adoption", adopted.Error);
        Assert.DoesNotContain("archive_", (await node.GetAsync("/config")).Body);
        await Wait.UntilAsync("the metric of missing backups", async () =>
            Regex.IsMatch((await node.GetAsync("/metrics")).Body, @"patroni_raft_no_backups\{.*\} 1"));
        await TlsClients.SaveRootsAsync(cluster, node);
        Assert.Equal("1\n", (await TlsClients.PsqlAsync(node, TlsClients.Verified(node))).Output);
        await Wait.UntilAsync("the refusal", async () => (await TlsClients.PsqlAsync(node, "sslmode=disable")).Error.Contains("rejects", StringComparison.Ordinal));
    });

    [Fact]
    public Task Adoption_names_clients_without_TLS_and_prints_a_connection_string_for_a_self_signed_certificate() =>
        SetupCluster.RunAsync(async cluster =>
    {
        SetupNode node = cluster["n1"];
        (string certificate, string key) = ($"{cluster.Root}/snakeoil.pem", $"{cluster.Root}/snakeoil.key");
        await Shell.MustAsync("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=elsewhere", "-out", certificate, "-keyout", key);
        await Shell.MustAsync($"{Product.PostgresBinaries}/initdb", "-D", node.Data, "-U", "postgres", "-N", "--auth=trust");
        await File.AppendAllTextAsync($"{node.Data}/postgresql.conf",
            $"port = {node.Port}\nunix_socket_directories = '{cluster.Root}'\nssl = on\nssl_cert_file = '{certificate}'\nssl_key_file = '{key}'\n");
        await Shell.MustAsync($"{Product.PostgresBinaries}/pg_ctl", "-D", node.Data, "-l", $"{cluster.Root}/server.log", "-w", "start");
        await using var shop = new NpgsqlConnection(
            $"Host=127.0.0.1;Port={node.Port};Username=postgres;SSL Mode=Disable;Application Name=shop;Pooling=false");
        await shop.OpenAsync();
        string[] init = ["init", "main", "--adopt", "--production", "--dsn", $"host={cluster.Root} port={node.Port} user=postgres", .. node.WitnessOptions];

        await cluster.RefusedAsync("user postgres from 127.0.0.1, database postgres, application shop", init);
        Assert.False(File.Exists(node.File));
        Assert.Equal("0\n", (await Shell.RunAsync($"{Product.PostgresBinaries}/psql",
            [$"host=127.0.0.1 port={node.Port} user=postgres sslmode=disable", "-XAtc", "SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'"])).Output);

        await cluster.MustAsync([.. init, "--reject-plain"]);
        string printed = Regex.Match((await cluster.MustAsync("tls", "show", "-c", node.File)).Error, "host=.*").Value;
        Assert.Equal("t\n", (await Shell.RunAsync($"{Product.PostgresBinaries}/psql",
            [$"{printed} user=postgres", "-XAtc", "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"])).Output);

        await cluster.MustAsync("tls", "enable", "--allow-plain", "-c", node.File);
        Assert.Contains("application shop", (await cluster.MustAsync("tls", "enable", "--require", "-c", node.File)).Error);
    });

    [Fact]
    public Task New_cluster_waits_for_the_lease_and_gets_no_password_in_clear_text() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode node = cluster["n1"];
        await cluster.MustAsync(["init", "main", "--production", .. node.Options]);
        await TlsClients.SaveRootsAsync(cluster, node);
        using var relay = new RecordingRelay(node.ApiPort);
        string file = Path.Combine(cluster.Root, "patronictl.yaml");
        await File.WriteAllTextAsync(file, $"""
            scope: main
            restapi:
              connect_address: {relay.Address}
            ctl:
              authentication:
                username: admin
                password: '{node.Configuration.RestApi.Authentication!.Password}'

            """);

        await cluster.RefusedAsync("ctl.cacert", "list", "-c", file);
        await File.AppendAllTextAsync(file, $"  cacert: {TlsClients.RootsOf(node)}\n");
        await cluster.MustAsync("list", "-c", file);
        await cluster.MustAsync("events", "-c", file, "-d", $"http://{relay.Address}");
        await cluster.MustAsync("edit-config", "-c", file, "--force", "--set", "maximum_lag_on_failover=2000000");
        relay.Latency = TimeSpan.FromSeconds(5.1);
        await cluster.MustAsync("show-config", "-c", file, "-d", $"https://{relay.Address}");

        Assert.Contains("GET /liveness", relay.Sent);
        Assert.DoesNotContain("Authorization: Basic", relay.Sent);
        string configuration = (await node.GetAsync("/config")).Body;
        Assert.DoesNotContain("synchronous_fast_failover", configuration);
        Assert.Contains("primary_recovery_timeout", configuration);
        await cluster.MustAsync(["init", "main", "--production", .. node.Options]);
    });
}
