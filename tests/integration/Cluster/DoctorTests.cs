using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Damages one healthy cluster step by step, and expects <c>doctor</c> to name each fault.</summary>
public sealed class DoctorTests
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>The checks that a cluster on one machine, with the test runner's variables and without systemd, TLS or backups, does not pass.</summary>
    private static readonly string[] Unavoidable =
        ["configuration", "placement", "service", "storage", "postgres-unit", "api-tls", "postgres-tls", "backups", "archive", "profile"];

    [Fact]
    public async Task Each_check_notices_its_fault()
    {
        await using TestCluster cluster = new(ClusterOptions.Calm);
        string programs = ServerPrograms.Make(cluster.Root, $"""[ "$1" != --version ] || exec echo "$({Product.PostgresBinaries}/postgres -V | cut -d. -f1).99" """);
        string library = Path.Combine(cluster.Root, "auto_explain.so"), certificate = Path.Combine(cluster.Root, "server.pem");
        File.Copy(Path.Combine(Product.PostgresBinaries, "../lib/auto_explain.so"), library);
        await Shell.MustAsync("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=db", "-keyout", certificate + ".key", "-out", certificate);
        JsonNode parameters = cluster.Document["postgresql"]!["parameters"]!;
        parameters["shared_preload_libraries"] = library;
        (parameters["ssl"], parameters["ssl_cert_file"], parameters["ssl_key_file"]) = ("on", certificate, certificate + ".key");
        cluster.Document["postgresql"]!["bin_name"] = new JsonObject { ["pg_rewind"] = Path.Combine(programs, "pg_rewind") };
        cluster.WriteFile();
        File.SetUnixFileMode(cluster.File, Private);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await ExpectAsync(cluster, "warning data-loss asynchronous", "warning placement 127.0.0.1");
            await cluster.ConfigureAsync("""
                {"synchronous_mode": "quorum", "synchronous_mode_strict": "auto", "synchronous_cross_site": "any",
                 "manage_subscriptions": true, "auto_tune": false}
                """);
            await UntilAsync(cluster, static findings =>
                findings.Where(static line => line.Split(' ') is [not "ok", var check, ..] && !Unavoidable.Contains(check)));
            Assert.Equal(0, (await cluster.CommandAsync("doctor")).ExitCode);

            TestNode primary = await cluster.PrimaryAsync();
            await BreakRewindAsync(cluster, primary, programs);
            await BreakServerAsync(cluster, primary);
            await BreakConfigurationAsync(cluster, primary, programs);
            await CancelCommitsAsync(cluster, primary);
            File.Delete(library);
            File.Delete(certificate);
            await ExpectAsync(cluster, "failed libraries auto_explain", "failed certificates server.pem");
            await StopNodesAsync(cluster, primary);
        });
    }

    [Fact]
    public async Task Faults_of_a_machine_are_noticed()
    {
        await using TestCluster cluster = new(ClusterOptions.Calm with { DataNodes = 1, Witness = true });
        using MountNamespace mounts = new();
        TestNode witness = cluster["witness1"];
        await mounts.MountMemoryAsync(Directory.CreateDirectory(witness.RaftDirectory).FullName, megabytes: 64);
        string clock = Path.Combine(cluster.Root, "clock.so");
        Shell.Run("""
            #include <sys/syscall.h>
            #include <time.h>
            #include <unistd.h>
            int clock_gettime(clockid_t id, struct timespec *now) {
                int result = syscall(SYS_clock_gettime, id, now);
                if (id == CLOCK_REALTIME) now->tv_sec += 3600;
                return result;
            }
            """, "cc", ["-shared", "-fPIC", "-o", clock, "-xc", "-"]);

        // Some Arm processors have no 32-bit mode.
        string[] architecture = Shell.Can("linux32", "true") ? ["linux32"] : [];
        witness.Prefix = [.. mounts.Prefix, .. architecture, "env", $"LD_PRELOAD={clock}"];
        await cluster.FormAndRunAsync(async () =>
        {
            await ExpectAsync(cluster, [$"warning storage {witness.RaftDirectory} is on tmpfs", "warning clock ahead", "ok clock agrees",
                .. architecture.Select(static _ => "warning architecture differs")]);
            await Shell.MustAsync("env", [.. mounts.Prefix, "sh", "-c", """fallocate -l $(($(df -k --output=avail "$0" | tail -1) - 5000))K "$0/filler" """,
                witness.RaftDirectory]);
            await ExpectAsync(cluster, $"warning storage {witness.RaftDirectory} has only");
        });
    }

    private static async Task BreakRewindAsync(TestCluster cluster, TestNode primary, string programs)
    {
        string unreadable = Path.Combine(primary.DataDirectory, "notes.txt");
        await File.WriteAllTextAsync(unreadable, "x");
        File.SetUnixFileMode(unreadable, UnixFileMode.None);
        await ExpectAsync(cluster, "warning rejoining notes.txt");
        await primary.SqlAsync("REVOKE EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean) FROM rewind_user");
        await ExpectAsync(cluster, "warning rejoining GRANT EXECUTE");
        await primary.SqlAsync("SET password_encryption = md5; ALTER ROLE rewind_user PASSWORD 'other'");
        await ExpectAsync(cluster, "warning rejoining password", "warning postgres-authentication MD5");
        File.Delete(Path.Combine(programs, "pg_rewind"));
        await ExpectAsync(cluster, "warning rejoining is missing");
        File.CreateSymbolicLink(Path.Combine(programs, "pg_rewind"), Path.Combine(Product.PostgresBinaries, "pg_rewind"));
    }

    private static async Task BreakServerAsync(TestCluster cluster, TestNode primary)
    {
        // A page of an empty table is in no buffer, so the next scan reads it from the file.
        await primary.SqlAsync("CREATE TABLE damaged (id int)");
        string table = Path.Combine(primary.DataDirectory, await primary.SqlAsync<string>("SELECT pg_relation_filepath('damaged')"));
        await File.WriteAllTextAsync(table, new string('x', 8192));
        await Assert.ThrowsAsync<PostgresException>(() => primary.SqlAsync("SELECT count(*) FROM damaged"));
        await primary.SqlAsync("ALTER SYSTEM SET full_page_writes = off");
        await primary.SqlAsync("""
            SELECT pg_reload_conf();
            CREATE ROLE hasty; ALTER ROLE hasty SET synchronous_commit = off;
            UPDATE pg_extension SET extname = 'missing';
            UPDATE pg_database SET datcollate = 'xx_XX' WHERE datname = 'template0'
            """);
        await ExpectAsync(cluster, "warning checksums postgres", "failed durability full_page_writes", "warning failover-settings full_page_writes",
            "warning data-loss hasty", "failed extensions missing", "failed locales xx_XX");
        foreach (string code in (string[])["data.checksums", "data.unreadable", "postgres.full-page-writes", "postgres.installation"])
            await GatedArchive.ReportsAsync(primary, code);

        string rules = Path.Combine(primary.DataDirectory, "pg_hba.conf"), original = await File.ReadAllTextAsync(rules);
        await File.WriteAllTextAsync(rules, original + "nonsense\n");
        await ExpectAsync(cluster, "warning postgres-authentication cannot load");
        await File.WriteAllTextAsync(rules, original + "host all all 192.0.2.0/24 trust\n");
        await ExpectAsync(cluster, "warning postgres-authentication trust");
    }

    private static async Task BreakConfigurationAsync(TestCluster cluster, TestNode primary, string programs)
    {
        foreach (TestNode node in cluster.Nodes) cluster.Document["nodes"]![node.Name]!["site"] = node == primary ? "east" : "west";
        JsonNode replica = cluster.Document["nodes"]![(await cluster.ReplicaAsync()).Name]!["postgresql"]!;
        (replica["connect_address"], replica["bin_dir"]) = ($"127.0.0.1:{Ports.Free()}", programs);
        cluster.Document["tags"] = new JsonObject { ["nosync"] = true };
        cluster.Document["raft"]!["second_password"] = "an-unfinished-password-change";
        cluster.Document["postgresql"]!["use_pg_rewind"] = false;
        cluster.Document["namespace"] = "/other/";
        cluster.WriteFile();
        File.SetUnixFileMode(cluster.File, Private | UnixFileMode.OtherRead);
        foreach (TestNode node in cluster.Nodes)
        {
            ApiAnswer answer = await Rest.SendAsync(HttpMethod.Post, node.ApiUrl + "/reload");
            Assert.True(answer.Status == 202, answer.Body);
        }
        await cluster.ConfigureAsync("""{"preferred_site": "west", "preferred_site_delay": 3600}""");
        await ExpectAsync(cluster, "warning file-mode 0600", "warning configuration namespace", "warning security second-password",
            "warning rejoining use_pg_rewind", "warning data-loss only 0 of 1", "failed failover nosync", "warning site-loss west",
            "warning preferred-site west", "failed ports PostgreSQL port", "warning postgres-version differs");
    }

    private static async Task CancelCommitsAsync(TestCluster cluster, TestNode primary)
    {
        await cluster.ConfigureAsync("""{"synchronous_mode_strict": true}""");
        await ExpectAsync(cluster, "warning health sync.blocked", "ok cancelled-commits no cancelled commit");
        Task commit = primary.SqlAsync("CREATE TABLE cancelled ()");
        await Wait.UntilAsync("the commit to wait", async () =>
            await primary.SqlAsync("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") is true);
        await commit;
        await ExpectAsync(cluster, "warning cancelled-commits day: 1");
    }

    private static async Task StopNodesAsync(TestCluster cluster, TestNode primary)
    {
        TestNode[] replicas = [.. cluster.Nodes.Where(node => node != primary)];
        await cluster.ConfigureAsync("""{"pause": true}""");
        await Wait.UntilAsync("the pause", async () => (bool?)(await replicas[0].GetAsync("/patroni")).Json?["pause"] == true);
        await replicas[0].QuitPostgresAsync();
        await ExpectAsync(cluster, "failed postgres cannot query", "failed health ", "warning failover paused");
        replicas[0].Crash();
        await ExpectAsync(cluster, "failed agent ", "warning fault-tolerance 2 of 3");
        replicas[1].Crash();
        await ExpectAsync(cluster, "failed leader no quorum");
        primary.Crash();
        await ExpectAsync(cluster, "failed cluster ");
    }

    /// <summary>Each expectation is a status, a check and a part of the message.</summary>
    private static Task ExpectAsync(TestCluster cluster, params string[] expected) => UntilAsync(cluster, findings =>
        from one in expected
        let parts = one.Split(' ', 3)
        where !findings.Any(line => line.StartsWith($"{parts[0]} {parts[1]} ", StringComparison.Ordinal) && line.Contains(parts[2], StringComparison.Ordinal))
        select one);

    private static async Task UntilAsync(TestCluster cluster, Func<string[], IEnumerable<string>> differences)
    {
        string[] findings = [];
        try
        {
            await Wait.UntilAsync("the findings of doctor", async () =>
            {
                JsonArray printed = JsonNode.Parse((await cluster.CommandAsync("doctor", "-f", "json")).Output)!.AsArray();
                findings = [.. printed.Select(static one => $"{one!["status"]} {one["check"]} {one["message"]}").Distinct()];
                return !differences(findings).Any();
            });
        }
        catch (TimeoutException)
        {
            Assert.Fail($"Differences: {string.Join("; ", differences(findings))}\n{string.Join('\n', findings)}");
        }
    }
}
