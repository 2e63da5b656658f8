using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Backups;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>A proxy through the later changes of its cluster.</summary>
public sealed class ProxyUpkeepTests
{
    [Fact]
    public Task Switchover_works_after_a_change_of_the_Raft_password() => SetupCluster.RunAsync(async cluster =>
    {
        const string New = "the new password of the Raft group";
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        using var proxy = new ProxyMachine(cluster);
        await cluster.MustAsync(["join", await InitAsync(cluster, proxy, a), .. b.Options]);
        await proxy.SetUpAsync();
        await b.IsQuorumStandbyAsync();

        await SetPasswordsAsync(cluster, a.Configuration.Raft.Password!, New, a, b);
        Assert.Contains(ProxyMachine.Address, (await cluster.MustAsync("secrets", "-c", a.File)).Error);
        await proxy.SetUpAsync();
        Assert.Equal("", (await cluster.MustAsync("secrets", "-c", a.File)).Error);
        await SetPasswordsAsync(cluster, New, New, a, b);

        await cluster.MustAsync("switchover", "--candidate", "b", "--force", "-c", a.File);
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);
        Assert.Contains("clients_held", (await b.GetAsync("/events")).Body);

        // The proxy needs no token, and then drops the old password.
        await proxy.SetUpAsync();
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);
        Assert.Single(JsonNode.Parse(await File.ReadAllTextAsync($"{proxy.Directory}/main.proxy.json"))!["tokens"]!.AsArray());
    });

    [Fact]
    public Task Trust_rule_in_the_file_of_a_node_is_reported_and_stops_no_update() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        using var proxy = new ProxyMachine(cluster);
        await InitAsync(cluster, proxy, a);

        a.Edit("""
            {"postgresql": {"pg_hba": [
              "host all report samehost trust", "local all all peer", "host all,replication all all scram-sha-256"]}}
            """);
        await cluster.MustAsync("reload", "main", "--force", "-c", a.File);

        await Wait.UntilAsync("the problem", async () => (await a.GetAsync("/cluster")).Body.Contains("proxy.trusted"));
        await a.SqlAsync("DROP SCHEMA patroni_raft CASCADE");
        await UpdateAsync(proxy);
        await cluster.MustAsync("proxy", "remove", ProxyMachine.Address, "-c", a.File);
        await Wait.UntilAsync("the end of the problem",
            async () => !(await a.GetAsync("/cluster")).Body.Contains("proxy.trusted"));
    });

    [Fact]
    public Task Update_changes_only_what_is_outdated_and_keeps_the_files_after_a_failure() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode b) = (cluster["a"], cluster["b"]);
        using var proxy = new ProxyMachine(cluster);
        string join = await InitAsync(cluster, proxy, a);
        await AssertIdleAsync(proxy, a);

        await a.SqlAsync("DROP SCHEMA patroni_raft CASCADE");
        await UpdateAsync(proxy);
        await a.SqlAsync("CREATE DATABASE unusable");
        await a.SqlAsync("UPDATE pg_database SET datcollate = 'absent' WHERE datname = 'unusable'");
        await a.SqlAsync("CREATE DATABASE bare TEMPLATE template0");
        // Only a PgBouncer before 1.21 needs the function there.
        Printed updated = await proxy.TryUpdateAsync();
        Assert.Equal((0, updated.Output.Contains("Registered")), (updated.ExitCode, updated.Error.Contains("database unusable")));
        await a.SqlAsync("DROP DATABASE unusable");
        foreach (string database in new[] { "postgres", "bare" })
            Assert.Equal("1\n", (await proxy.PsqlAsync(proxy.PoolerPort, "SELECT 1", $"user=app password=app dbname={database}")).Output);

        // The cluster refuses a registration while this schema has another owner.
        await a.SqlAsync("ALTER SCHEMA patroni_raft OWNER TO app");
        await cluster.MustAsync(["join", join, .. b.Options]);
        JsonNode listed = Assert.Single(JsonNode.Parse((await cluster.MustAsync("proxy", "list", "-f", "json", "-c", a.File)).Output)!.AsArray())!;
        Assert.Equal((proxy.PoolerPort, b.Name), ((int)listed["pooler_port"]!, (string?)Assert.Single(listed["missing_members"]!.AsArray())));
        Assert.Contains(ProxyMachine.Address, (await cluster.MustAsync("proxy", "list", "-c", a.File)).Output);
        string before = FilesOf(proxy);
        Printed failed = await proxy.TryUpdateAsync();
        Assert.True(failed.ExitCode == 1 && failed.Output.Contains("main.cfg"), $"{failed}");
        Assert.Equal(before, FilesOf(proxy));
        await a.SqlAsync("ALTER SCHEMA patroni_raft OWNER TO postgres");
        await UpdateAsync(proxy);
        await proxy.AwaitAnswerAsync(proxy.ReplicaPort, b);

        await cluster.MustAsync("tls", "rotate-ca", "-c", a.File);
        await UpdateAsync(proxy);
        await cluster.MustAsync("tls", "rotate-ca", "--finish", "-c", a.File);
        await UpdateAsync(proxy);
        await TlsClients.SaveRootsAsync(cluster, a);

        const string New = "the new password of the Raft group";
        string old = a.Configuration.Raft.Password!;
        await SetPasswordsAsync(cluster, old, New, a, b);
        await UpdateAsync(proxy);
        await SetPasswordsAsync(cluster, New, old, a, b);
        await UpdateAsync(proxy);
        await SetPasswordsAsync(cluster, New, New, a, b);
        await UpdateAsync(proxy);
        await b.IsQuorumStandbyAsync();
        await cluster.MustAsync("switchover", "--candidate", "b", "--force", "-c", a.File);
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, b);
        await AssertIdleAsync(proxy, b);

        await cluster.MustAsync("proxy", "remove", ProxyMachine.Address, "-c", b.File);
        Assert.Equal(1, (await proxy.TryUpdateAsync()).ExitCode);
        Assert.Equal("0", await b.SqlAsync("SELECT count(*) FROM pg_roles WHERE rolname ~ '^patroni_raft_proxy_'"));
    });

    [Fact]
    public Task Only_the_operator_lowers_the_verification_for_another_certificate() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        using var proxy = new ProxyMachine(cluster);
        await InitAsync(cluster, proxy, a);
        Authority authority = await Authority.CreateAsync($"{cluster.Root}/own");
        (string certificate, string key) = await authority.IssueAsync("server", "elsewhere", "serverAuth");

        await a.SqlAsync($"ALTER SYSTEM SET ssl_key_file = '{key}'");
        await a.SqlAsync($"ALTER SYSTEM SET ssl_cert_file = '{certificate}'");
        await a.SqlAsync("SELECT pg_reload_conf()");
        await Wait.UntilAsync("the update to notice the certificate",
            async () => (await proxy.TryUpdateAsync()).Error.Contains("--ca-file") || ServerMode() != "verify-full");
        await a.SqlAsync("DROP SCHEMA patroni_raft CASCADE");
        await UpdateAsync(proxy);
        Assert.Equal("verify-full", ServerMode());

        await proxy.SetUpAsync("--ca-file", authority.Certificate);
        Assert.Equal("verify-ca", ServerMode());
        await proxy.AwaitAnswerAsync(proxy.PoolerPort, a);
        await AssertIdleAsync(proxy, a);

        await a.SqlAsync("ALTER SYSTEM RESET ALL");
        await Wait.UntilAsync("the full verification", async () => (await proxy.TryUpdateAsync()).ExitCode == 0 && ServerMode() == "verify-full");

        string ServerMode() => Regex.Match(File.ReadAllText($"{proxy.Directory}/pgbouncer.ini"), "server_tls_sslmode = (.*)").Groups[1].Value;
    });

    /// <summary>Only HAProxy 3.3 and later would expect the name localhost, which the checks send as their Host header.</summary>
    [Fact]
    public Task Proxy_finds_a_member_whose_own_certificate_lacks_localhost() => SetupCluster.RunAsync(async cluster =>
    {
        SetupNode a = cluster["a"];
        using var proxy = new ProxyMachine(cluster);
        Authority authority = await Authority.CreateAsync($"{cluster.Root}/own");
        (string certificate, string key) = await authority.IssueAsync("api", "127.0.0.1", "serverAuth");
        await cluster.MustAsync(["init", "main", "--no-start", .. a.Options]);
        a.Edit($$"""{"restapi": {"certfile": "{{certificate}}", "keyfile": "{{key}}"}, "ctl": {"cacert": "{{authority.Certificate}}"} }""");
        await cluster.InitAsync(a);

        await proxy.SetUpAsync(["-c", a.File, "--ca-file", authority.Certificate, .. proxy.Options]);

        // A new worker takes the member for a replica too, until a check has failed.
        await proxy.AwaitLogAsync("main-is-replica/a is DOWN");
        await Wait.UntilAsync("the primary", async () =>
            (await Rest.SendAsync(HttpMethod.Get, $"http://{ProxyMachine.Address}:{proxy.StatusPort}/primary")).Status == 200);
    });

    private static async Task UpdateAsync(ProxyMachine proxy)
    {
        Printed printed = await proxy.TryUpdateAsync();
        Assert.True(printed.ExitCode == 0 && printed.Output.Contains("Registered"), $"{printed}");
        await proxy.LoadAsync();
    }

    /// <summary>Every registration gives the role's password a new salt.</summary>
    private static async Task AssertIdleAsync(ProxyMachine proxy, SetupNode primary)
    {
        const string Hash = "SELECT rolpassword FROM pg_authid WHERE rolname ~ '^patroni_raft_proxy_'";
        (string, string?) before = (FilesOf(proxy), await primary.SqlAsync(Hash));
        await Wait.UntilAsync("an update without a wait or a change", async () => await proxy.TryUpdateAsync() is { ExitCode: 0, Output: "" });
        Assert.Equal(before, (FilesOf(proxy), await primary.SqlAsync(Hash)));
    }

    private static string FilesOf(ProxyMachine proxy) => string.Concat(Directory.GetFiles(proxy.Directory).Order().Select(File.ReadAllText));

    /// <summary>Sets up one member and the proxy. Returns a join token.</summary>
    private static async Task<string> InitAsync(SetupCluster cluster, ProxyMachine proxy, SetupNode node)
    {
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. node.Options]));
        await cluster.SetAsync(node, "ttl=60");
        await node.SqlAsync("CREATE USER app PASSWORD 'app'");
        await node.SqlAsync("CREATE DATABASE app OWNER app");
        await TlsClients.SaveRootsAsync(cluster, node);
        await proxy.SetUpAsync([await cluster.TokenAsync(node), .. proxy.Options]);
        return token;
    }

    /// <summary>A second password that equals the first counts as absent.</summary>
    private static async Task SetPasswordsAsync(SetupCluster cluster, string first, string second, params SetupNode[] nodes)
    {
        foreach (SetupNode node in nodes)
        {
            node.Edit($$$"""{"raft": {"password": "{{{first}}}", "second_password": "{{{second}}}"}}""");
            await cluster.MustAsync("reload", "main", node.Name, "--force", "-c", node.File);
        }
    }
}
