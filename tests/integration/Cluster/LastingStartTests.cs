using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>
/// What a running PostgreSQL takes without a word, and a start, or every login, fails by: refused where it is written, and where it got in all the same a
/// restart goes on with what PostgreSQL had.
/// </summary>
public sealed class LastingStartTests
{
    private static readonly string[] Rules =
        ["local all all trust", "host all all 127.0.0.1/32 scram-sha-256", "host replication replicator 127.0.0.1/32 scram-sha-256"];

    private static JsonObject Parameter(string name, JsonNode? value) => Section("parameters", new JsonObject { [name] = value });

    private static JsonObject Section(string name, JsonNode? value) => new() { ["postgresql"] = new JsonObject { [name] = value } };

    private static JsonArray Lines(params string[] lines) => new([.. lines.Select(static line => (JsonNode)line)]);

    private static async Task<string> NoteAsync(TestNode node) => (string?)(await node.GetAsync("/patroni")).Json?["raft"]?["note"] ?? "";

    private static async Task TakenAsync(TestCluster cluster, JsonNode patch)
    {
        ApiAnswer answer = await cluster.PatchConfigAsync(patch);
        Assert.True(answer.Status == 200, answer.Body);
    }

    /// <summary>Restarts PostgreSQL, which runs afterwards with what it had, and says what it did not take.</summary>
    private static async Task RestartedWithoutAsync(TestCluster cluster, TestNode node, string what)
    {
        ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds);
        Assert.True(answer.Status == 503 && answer.Body.Contains($"did not start with {what}", StringComparison.Ordinal), answer.Body);
        await cluster.WholeAsync();
        await Wait.UntilAsync($"{node.Name} to tell of {what}", async () => (await NoteAsync(node)).Contains(what, StringComparison.Ordinal));
    }

    private static void WriteCertificate(string certificate, string keyFile)
    {
        using RSA key = RSA.Create(2048);
        File.WriteAllText(keyFile, key.ExportPkcs8PrivateKeyPem());
        File.SetUnixFileMode(keyFile, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        var request = new CertificateRequest("CN=127.0.0.1", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        using X509Certificate2 made = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(30));
        File.WriteAllText(certificate, made.ExportCertificatePem());
    }

    [Fact]
    public Task What_a_start_or_a_login_fails_by_is_refused_and_what_got_in_costs_no_restart() =>
    TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 1 }, async cluster =>
    {
        TestNode node = cluster.Nodes[0];
        string certificate = Path.Combine(cluster.Root, "server.crt"), authority = Path.Combine(cluster.Root, "ca.crt");
        WriteCertificate(certificate, Path.Combine(cluster.Root, "server.key"));
        File.Copy(certificate, authority);
        await TakenAsync(cluster, Section("parameters", new JsonObject
        {
            ["ssl"] = "on", ["ssl_cert_file"] = certificate, ["ssl_key_file"] = Path.Combine(cluster.Root, "server.key"),
        }));
        await RefusedAsync(cluster);
        await AgentStaysLoggedInAsync(cluster, node);

        // Everything was right when it was written.
        await TakenAsync(cluster, Parameter("ssl_ca_file", authority));
        await Wait.UntilAsync("the authority to be in force", async () => (string?)await node.TrySqlAsync("SHOW ssl_ca_file") == authority);
        File.Delete(authority);
        await RestartedWithoutAsync(cluster, node, $"ssl_ca_file = '{authority}'");
        // What only stood beside it comes back by a reload.
        await Wait.UntilAsync("ssl to be on", async () => (string?)await node.TrySqlAsync("SHOW ssl") == "on");
        await TakenAsync(cluster, Parameter("ssl_ca_file", null));

        // Whoever is logged in changes what the agent is not asked about.
        await node.SqlAsync("ALTER SYSTEM SET unix_socket_group = 'no such group'");
        await RestartedWithoutAsync(cluster, node, "unix_socket_group = 'no such group' in postgresql.auto.conf");
        Assert.Equal("", await node.SqlAsync("SHOW unix_socket_group"));
        Assert.Contains("no such group", await File.ReadAllTextAsync(Path.Combine(node.DataDirectory, "postgresql.auto.conf")));
        await node.SqlAsync("ALTER SYSTEM RESET unix_socket_group");

        // A port that is no number only PostgreSQL finds. The list that was loaded last holds on, not that of the last start.
        await TakenAsync(cluster, Section("pg_hba", Lines(["host all later 127.0.0.1/32 trust", .. Rules])));
        await Wait.UntilAsync("the list to be noted", () => Directory.EnumerateFiles(cluster.Root, "loaded-pg_hba.conf", SearchOption.AllDirectories)
            .Any(static file => File.ReadAllText(file).Contains("later", StringComparison.Ordinal)));
        await TakenAsync(cluster, Section("pg_hba", Lines([.. Rules, "host all app 127.0.0.1/32 ldap ldapprefix=x ldapport=y"])));
        await Wait.UntilAsync("the wrong list to be told", async () => (await NoteAsync(node)).Contains("would not start with it", StringComparison.Ordinal));
        await RestartedWithoutAsync(cluster, node, "pg_hba.conf");
        await node.SqlAsync("CREATE ROLE later LOGIN");
        string asLater = new NpgsqlConnectionStringBuilder(node.ConnectionString()) { Username = "later", Password = null }.ConnectionString;
        await using (var later = new NpgsqlConnection(asLater)) await later.OpenAsync();

        // A line that is for nobody is no mistake.
        await TakenAsync(cluster, Section("parameters", new JsonObject { ["ssl"] = null, ["ssl_cert_file"] = null, ["ssl_key_file"] = null }));
        await TakenAsync(cluster, Section("pg_hba", Lines([.. Rules, "hostssl all app 127.0.0.1/32 md5"])));
        await Wait.UntilAsync("the line to be seen", async () =>
            await node.TrySqlAsync("SELECT count(*) FROM pg_hba_file_rules WHERE error LIKE '%cannot match%'") is 1L);
        await Wait.UntilAsync("nothing to be wrong", async () => (await NoteAsync(node)).Length == 0);
        Assert.Equal(200, (await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/restart", null, Wait.Seconds)).Status);
    });

    private static async Task RefusedAsync(TestCluster cluster)
    {
        // Before version 15 only a start tells these two, and goes back to what the last one used.
        bool triesStarts = (int)(await (await cluster.PrimaryAsync()).SqlAsync("SELECT current_setting('server_version_num')::int"))! >= 150_000;
        foreach ((JsonNode patch, string told) in new (JsonNode, string)[]
        {
            (Parameter("session_preload_libraries", "no_such_library"), "parameters.session_preload_libraries: all logins would fail"),
            // There, and no library of PostgreSQL's.
            (Parameter("session_preload_libraries", "/bin/true"), "parameters.session_preload_libraries: all logins would fail"),
            (Parameter("ssl_ca_file", "/nonexistent"), "parameters.ssl_ca_file: PostgreSQL would not start"),
            (Parameter("ssl_ciphers", "nonsense"), "parameters.ssl_ciphers: PostgreSQL would not start"),
            (Parameter("min_wal_size", "20MB"), "parameters.min_wal_size: PostgreSQL would not start"),
            (Section("parameters", new JsonObject { ["logging_collector"] = "on", ["log_directory"] = "/nonexistent/x" }),
                "parameters.log_directory: PostgreSQL would not start"),
            (Section("pg_hba", Lines([.. Rules, "host all app 127.0.0.1/32 md5 foo=bar"])), "'foo' is not a valid option"),
            (Section("pg_ident", Lines("map system")), "postgresql.pg_ident: PostgreSQL cannot read the line 'map system'"),
        })
        {
            if (!triesStarts && (told.Contains("ssl_ciphers", StringComparison.Ordinal) || told.Contains("min_wal_size", StringComparison.Ordinal))) continue;
            ApiAnswer answer = await cluster.PatchConfigAsync(patch);
            Assert.True(answer.Status == 400 && answer.Body.Contains(told, StringComparison.Ordinal), $"{patch.ToJsonString()}: {answer.Status} {answer.Body}");
        }
    }

    /// <summary>Between two looks of the agent its session is idle for much longer than sessions may be.</summary>
    private static async Task AgentStaysLoggedInAsync(TestCluster cluster, TestNode node)
    {
        if ((int)(await node.SqlAsync("SELECT current_setting('server_version_num')::int"))! < 140_000) return;
        await TakenAsync(cluster, Parameter("idle_session_timeout", "50ms"));
        await Wait.UntilAsync("the limit to be in force", async () => (string?)await node.TrySqlAsync("SHOW idle_session_timeout") == "50ms");
        // The limit is for this session too, and a busy machine may need longer between login and question.
        string since = await Wait.ForAsync("the time", async () => (string?)await node.TrySqlAsync("SELECT clock_timestamp()::text"));
        await Wait.UntilAsync("a session of the agent that lasts", async () => await node.TrySqlAsync($"""
            SELECT count(*) > 0 FROM pg_stat_activity
            WHERE application_name = 'Patroni.Raft' AND query_start > greatest(backend_start, '{since}') + interval '1 s'
            """) is true);
        await TakenAsync(cluster, Parameter("idle_session_timeout", null));
    }
}
