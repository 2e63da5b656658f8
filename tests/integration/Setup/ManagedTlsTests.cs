using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Npgsql;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Tls;
using Xunit;
using static Patroni.Raft.IntegrationTests.Setup.TlsClients;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>docs/tls.md on running clusters.</summary>
public sealed class ManagedTlsTests
{
    // A busy machine must not cause a failover in tests that allow no failed write.
    private const string Patient = """{"bootstrap": {"dcs": {"ttl": 30}}}""";

    /// <summary>With PATRONI_RAFT_TLS_SECONDS, certificates live one minute, and the load runs for that many seconds.</summary>
    [Fact]
    public Task Production_cluster_renews_certificates_and_replaces_its_CA_under_load() => SetupCluster.RunAsync(async cluster =>
    {
        int seconds = int.Parse(Environment.GetEnvironmentVariable("PATRONI_RAFT_TLS_SECONDS") ?? "0");
        (SetupNode first, SetupNode second, SetupNode witness) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        await cluster.MustAsync(["init", "main", "--no-start", .. first.Options]);
        first.Edit(Patient);
        first.Edit($$"""{"tls": {"certificate_lifetime": {{(seconds > 0 ? 60 : 30)}}, "names": ["db.example.com"]} }""");
        SetupNode[] all = await StartAsync(cluster);
        string advice = (await SaveRootsAsync(cluster, witness)).Error.Split('\n')[1].Replace("ca.crt", RootsOf(first));

        Assert.Equal("on /bin/true\n", (await PsqlAsync(first, advice, "SELECT current_setting('archive_mode') || ' ' || current_setting('archive_command')")).Output);
        await Wait.UntilAsync("quorum commit", async () => (await first.GetAsync("/cluster")).Body.Contains("quorum_standby", StringComparison.Ordinal));
        await RequiresTlsAsync(cluster, first);
        Assert.DoesNotContain("PRIVATE", await File.ReadAllTextAsync(FilesOf(witness).StateFile));
        foreach (SetupNode node in all)
        {
            await Shell.MustAsync("openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-verify_hostname", "db.example.com",
                "-CAfile", RootsOf(node), FilesOf(node).CertificateFile);
        }

        string oldRoots = RootsOf(first) + ".old";
        File.Copy(RootsOf(first), oldRoots);
        string oldState = await File.ReadAllTextAsync(FilesOf(second).StateFile);
        await UnderLoadAsync(first, Verified(first), all, async () =>
        {
            Stopwatch running = Stopwatch.StartNew();
            do await Task.WhenAll(all.Select(RenewalAsync));
            while (running.Elapsed.TotalSeconds < seconds);

            await cluster.MustAsync("tls", "rotate-ca", "-c", second.File);
            await WarnsAsync(cluster, "ca-rotation +n1, n2, n3: .*--finish");
            await SaveRootsAsync(cluster, first);
            await cluster.MustAsync("tls", "rotate-ca", "-c", first.File);
            await cluster.MustAsync("tls", "rotate-ca", "--finish", "-c", witness.File);
            Assert.Single(Regex.Matches((await SaveRootsAsync(cluster, first)).Output, "BEGIN"));
        });
        Assert.Contains("certificate verify failed", (await PsqlAsync(second, $"sslmode=verify-full sslrootcert={oldRoots}")).Error);

        // A machine from a snapshot has the retired CA, and asks the other members for the current one.
        await second.CrashAsync();
        await File.WriteAllTextAsync(FilesOf(second).StateFile, oldState);
        Start(cluster, second);
        await Wait.UntilAsync("the current CA on the reverted node", async () => await AnswersAsync(second) && await second.StreamsAsync());

        // A lost disk takes the CA with it, and the members accept only HTTPS.
        await second.CrashAsync();
        Directory.Delete(second.RaftDirectory, recursive: true);
        await cluster.RefusedAsync("Every member must answer", "tls", "rotate-ca", "-c", first.File);
        await cluster.MustAsync("join", "--replace", "--file", second.File);

        foreach (SetupNode node in all) await node.CrashAsync();
        TlsAuthority authority = FilesOf(first).Read()!.Signer;
        DateTimeOffset past = DateTimeOffset.UtcNow.AddHours(-1);
        foreach (SetupNode node in all)
            File.WriteAllText(FilesOf(node).CertificateFile, CertificateIssuer.Issue(authority, TlsSettings.OrderOf(node.Configuration), past));
        Start(cluster, second);
        await Wait.UntilAsync("a valid certificate without a quorum", () => AnswersAsync(second));
        await RenewalAsync(second);
        Start(cluster, witness);
        Start(cluster, first);
        await Wait.UntilAsync("a valid certificate on the witness", () => AnswersAsync(witness));
        await Wait.UntilAsync("replication", async () => await first.StreamsAsync() || await second.StreamsAsync());
        await Wait.UntilAsync("a verified write", async () => (await PsqlAsync(first, advice, "INSERT INTO load VALUES (2)")).ExitCode == 0);
    });

    [Fact]
    public Task Running_cluster_gets_TLS_without_a_failed_write_and_doctor_measures_it() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second, SetupNode witness) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        await cluster.MustAsync(["init", "main", "--no-start", .. first.Options]);
        Directory.Delete(FilesOf(first).Location, recursive: true);
        first.Edit(Patient);
        first.Edit("""{"bootstrap": {"dcs": {"synchronous_mode": "quorum"}}}""");
        await StartAsync(cluster);
        await cluster.RefusedAsync("tls enable", "tls", "show", "-c", first.File);
        await WarnsAsync(cluster, "api-tls .*plain HTTP", "postgres-tls .*offers no TLS");

        int? postmaster = ProcessControl.PostmasterOf(first.Data);
        await UnderLoadAsync(first, "sslmode=disable", [], () => cluster.MustAsync("tls", "enable", "-c", second.File));
        string roots = (await SaveRootsAsync(cluster, first)).Output;
        Assert.Equal((202, 202), (await ReloadAsync(witness, "http"), await ReloadAsync(witness, "https")));
        await UnderLoadAsync(first, Verified(first), [first, second, witness], () => cluster.MustAsync("tls", "enable", "--require", "-c", first.File));

        // A node without its files asks the others. A repetition keeps the CA and the requirement.
        await witness.CrashAsync();
        File.WriteAllText(FilesOf(witness).StateFile, "{}");
        await cluster.RefusedAsync("move that directory away", "run", witness.File);
        Directory.Delete(FilesOf(witness).Location, recursive: true);
        Start(cluster, witness);
        await Wait.UntilAsync("a new certificate on the witness", () => AnswersAsync(witness));
        await cluster.MustAsync("tls", "enable", "-c", first.File);
        Assert.Equal(roots, (await SaveRootsAsync(cluster, witness)).Output);
        await RequiresTlsAsync(cluster, first);
        await cluster.RefusedAsync("--allow-plain", "edit-config", "-c", first.File, "--force", "-p", "ssl=off");
        Assert.Equal(postmaster, ProcessControl.PostmasterOf(first.Data));

        await cluster.MustAsync("tls", "enable", "--allow-plain", "-c", first.File);
        second.Edit("""{"postgresql": {"authentication": {"replication": {"sslmode": "disable"}}}}""");
        Assert.Equal(202, await ReloadAsync(second, "http"));
        await WarnsAsync(cluster, "api-tls .*--require", "postgres-tls +n1: replication to n2 ");

        // A directory in the place of the temporary file makes the renewal for a new name fail.
        Directory.CreateDirectory(FilesOf(second).CertificateFile + ".tmp");
        second.Edit("""{"tls": {"names": ["new.example.com"]}}""");
        Assert.Equal(202, await ReloadAsync(second, "https"));
        await Wait.UntilAsync("the problem", async () => (await first.GetAsync("/cluster")).Body.Contains("certificate.trouble", StringComparison.Ordinal));
        Directory.Delete(FilesOf(second).CertificateFile + ".tmp");
        await Wait.UntilAsync("the new name", async () => (await PsqlAsync(second, $"{Verified(second)} host=new.example.com hostaddr=127.0.0.1")).ExitCode == 0);
    });

    [Fact]
    public Task Own_certificates_replace_the_managed_ones() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        Authority authority = await Authority.CreateAsync(cluster.Root);
        (string certificate, string key) = await authority.IssueAsync("own", "127.0.0.1", "serverAuth");
        await cluster.MustAsync(["init", "main", "--no-start", .. first.Options]);
        first.Edit(Patient);
        first.Edit($$"""{"restapi": {"certfile": "{{certificate}}", "keyfile": "{{key}}"}, "ctl": {"cacert": "{{authority.Certificate}}"} }""");
        string token = await cluster.InitAsync(first);
        await cluster.MustAsync("tls", "enable", "--allow-plain", "-c", first.File);

        // Scripts for 0.3.0 install a certificate between init and join.
        await AlterAsync(first, $"SET ssl_cert_file = '{certificate}'", $"SET ssl_key_file = '{key}'");
        await cluster.MustAsync(["join", token, .. second.Options]);
        await AlterAsync(second, "RESET ALL");
        await WarnsAsync(cluster, "postgres-tls +n2: .*not verified");
        await AlterAsync(first, "RESET ALL");
        await StreamsAsync(second, "verify-full");

        await SetRulesAsync("hostnossl");
        await StreamsAsync(second, "prefer");
        await cluster.RefusedAsync("hostnossl", "tls", "enable", "--require", "-c", first.File);
        await SetRulesAsync("host");
        await StreamsAsync(second, "verify-full");

        string included = Path.Combine(first.Data, "postgresql.base.conf");
        File.Copy(certificate, Path.Combine(first.Data, "server.crt"));
        File.Copy(key, Path.Combine(first.Data, "server.key"));
        await File.AppendAllTextAsync(included, "ssl = on\n");
        await Wait.UntilAsync("the certificate with the default name", async () => (await PsqlAsync(first, Verified(first))).ExitCode == 0);
        await StreamsAsync(second, "prefer");

        await cluster.MustAsync("edit-config", "-c", first.File, "--force", "-p", "ssl=on", "-p", $"ssl_cert_file={certificate}", "-p", $"ssl_key_file={key}");
        await Wait.UntilAsync("the own certificate", async () => (await PsqlAsync(second, Verified(second))).ExitCode == 0);
        await cluster.MustAsync("tls", "enable", "--require", "-c", first.File);
        await Wait.UntilAsync("replication", async () => await first.SqlAsync("SELECT ssl::text FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)") == "true");
        await StreamsAsync(second, "require");
        Assert.True(await AnswersAsync(second));

        second.Edit($$"""{"ctl": {"cacert": "{{FilesOf(second).RootsFile}}"} }""");
        Assert.Equal(202, await ReloadAsync(second, "https"));
        await WarnsAsync(cluster, "api-tls +n2: an HTTPS request");

        Task SetRulesAsync(string type) => cluster.MustAsync("edit-config", "-c", first.File, "--force", "--set",
            $"postgresql.pg_hba=[local all all trust, local replication all trust, host all all all scram-sha-256, {type} replication all all scram-sha-256]");
    });

    private static async Task AlterAsync(SetupNode node, params string[] changes)
    {
        foreach (string change in changes) await node.SqlAsync($"ALTER SYSTEM {change}");
        await node.SqlAsync("SELECT pg_reload_conf()");
    }

    private static Task StreamsAsync(SetupNode standby, string mode) => Wait.UntilAsync($"replication with sslmode={mode}", async () =>
        await standby.SqlAsync($"SELECT status FROM pg_stat_wal_receiver WHERE conninfo LIKE '%sslmode={mode}%'") == "streaming");

    private static TlsDirectory FilesOf(SetupNode node) => new(node.RaftDirectory);

    private static void Start(SetupCluster cluster, SetupNode node) => Product.StartLogged(cluster.Root, node.File + ".log", "run", node.File).Dispose();

    private static async Task<SetupNode[]> StartAsync(SetupCluster cluster)
    {
        string token = await cluster.InitAsync(cluster["n1"]);
        await cluster.MustAsync(["join", token, .. cluster["n2"].Options]);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["n3"].WitnessOptions]);
        return [cluster["n1"], cluster["n2"], cluster["n3"]];
    }

    private static async Task RequiresTlsAsync(SetupCluster cluster, SetupNode primary)
    {
        Assert.Contains("pg_hba.conf rejects", (await PsqlAsync(primary, "sslmode=disable")).Error);
        await using LocalServer server =
            LocalServer.At(new PostgresAddress("127.0.0.1", primary.Port), primary.Configuration.Postgresql!.Superuser, "missing", null);
        Assert.Equal(PostgresErrorCodes.InvalidCatalogName,
            (await Assert.ThrowsAsync<PostgresException>(() => server.ScalarAsync("SELECT 1", default))).SqlState);
        Assert.Equal((200, 403, 202), ((await primary.GetAsync("/primary")).Status, await ReloadAsync(primary, "http"), await ReloadAsync(primary, "https")));
        Assert.Equal(401, (await Rest.SendAsync(HttpMethod.Post, primary.Api + TlsClient.RequestPath, new JsonObject())).Status);
        string report = (await cluster.TryAsync("doctor", "-c", primary.File)).Output;
        Assert.Matches("ok +api-tls +n1, n2, n3:", report);
        Assert.Matches("ok +postgres-tls +n1, n2:", report);
        Assert.DoesNotMatch("ssl_cert_file|ca-rotation", report);
    }

    private static Task WarnsAsync(SetupCluster cluster, params string[] warnings) => Wait.UntilAsync(string.Join(", ", warnings), async () =>
        await cluster.TryAsync("doctor", "-c", cluster["n1"].File) is var doctor && warnings.All(warning => Regex.IsMatch(doctor.Output, $"warning +{warning}")));

    private static async Task RenewalAsync(SetupNode node)
    {
        string before = await Wait.ForAsync("the metric", ExpiryAsync);
        await Wait.UntilAsync($"a renewal on {node.Name}", async () => (await ExpiryAsync() ?? before) != before);

        async Task<string?> ExpiryAsync() =>
            (await node.GetAsync("/metrics")).Body.Split('\n').FirstOrDefault(static line => line.Contains("certificate=\"node\"", StringComparison.Ordinal));
    }
}
