using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Api;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>Clients that follow docs/connecting.md find each new primary, even while the old one hangs.</summary>
public sealed class DriverTests
{
    private const string ManualHosts = "10.0.0.1:5432,10.0.0.2:5432,10.0.0.3:5432";
    private const string Write = "INSERT INTO visits DEFAULT VALUES RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)";

    [Fact]
    public async Task Npgsql_psycopg_JDBC_and_node_postgres_follow_the_primary()
    {
        using var project = new SandboxProject();
        BackgroundProgram sandbox = project.Start(
            "patroni-raft sandbox --config dcs.yml --wait-ready --schedule switchover:0,host-crash:2,freeze:4:3600 -- "
            + """sh -c 'psql -Xqc "CREATE TABLE visits ()" && env >variables && echo started && exec sleep 3600'""");
        await sandbox.LineAsync("started");
        Dictionary<string, string> variables = File.ReadLines(Path.Combine(project.Root, "variables")).Select(static line => line.Split('=', 2))
            .Where(static pair => pair[0].StartsWith("PG", StringComparison.Ordinal) || pair[0].Split('_')[0] is "SANDBOX" or "DATABASE")
            .ToDictionary(static pair => pair[0], static pair => pair[1]);
        string Advice(string start) => ManualBlocks.Of("connecting.md", "text").Single(block => block.StartsWith(start, StringComparison.Ordinal))
            .Replace(ManualHosts, variables["SANDBOX_HOSTS"]);

        BackgroundProgram[] programs =
        [
            project.Start($"python3 '{Repository.Root}/docs/examples/psycopg_client.py' \"$DATABASE_URL\"", variables),
            project.Start($"\"${{SANDBOX_TEST_NODE:-node}}\" '{Repository.Root}/docs/examples/pg_client.cjs' \"$SANDBOX_HOSTS\"", variables),
            project.Start(Jdbc(Advice("jdbc:"), Write), variables),
        ];
        using var ending = new CancellationTokenSource();
        ConcurrentBag<string> timelines = [];
        Task npgsql = WriteAsync($"{Advice("Host=")};Username=postgres;Password={variables["PGPASSWORD"]}", timelines, ending.Token);
        try
        {
            async Task AllWriteAsync(string timeline)
            {
                foreach (BackgroundProgram program in programs) await program.LineAsync(timeline);
                await Wait.UntilAsync($"Npgsql on timeline {timeline}", () => timelines.Any(seen => seen.StartsWith(timeline, StringComparison.Ordinal)));
            }
            await AllWriteAsync("0000");
            File.WriteAllText(variables["SANDBOX_READY_FILE"], "");

            int frozen = (await sandbox.LineAsync("  Injecting freeze on node"))[0] - '1';
            await AllWriteAsync(await TimelineAsync([.. variables["SANDBOX_API_URLS"].Split(',').Where((_, index) => index != frozen)]));
        }
        finally
        {
            await ending.CancelAsync();
            await npgsql;
        }
        ProcessControl.Signal(sandbox.Process.Id, ProcessControl.SigTerm);
        await sandbox.EndsWithAsync(130);
    }

    [Fact]
    public Task Printed_strings_for_JDBC_and_node_postgres_verify_a_production_cluster() => SetupCluster.RunAsync(async cluster =>
    {
        const string Endpoint = "127.0.0.77", UnnamedAddress = "127.0.0.78";
        const string Sql = "SELECT concat($$tls $$, ssl, $$ $$, host(inet_server_addr())) FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
        SetupNode node = cluster["n1"];
        await cluster.MustAsync(["init", "main", "--production", "--endpoint", Endpoint, .. node.Options]);
        using var project = new SandboxProject();
        File.WriteAllText($"{project.Root}/ca.crt", (await cluster.MustAsync("tls", "show", "-c", node.File)).Output);
        await Shell.MustAsync("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=other",
            "-out", $"{project.Root}/other.crt", "-keyout", $"{project.Root}/other.key");

        async Task ExpectAsync(string command, string text)
        {
            BackgroundProgram client = project.Start(command,
                new("PGUSER", "postgres"), new("PGPASSWORD", node.Configuration.Postgresql!.Superuser.Password!));
            await client.TextAsync(text);
            client.Process.Kill();
        }

        string jdbc = (await cluster.MustAsync("dsn", "--driver", "jdbc", "-c", node.File)).Output.Trim();
        await ExpectAsync(Jdbc(jdbc, Sql), $"tls t {Endpoint}");
        await ExpectAsync(Jdbc(jdbc.Replace(Endpoint, UnnamedAddress), Sql), "PgjdbcHostnameVerifier");
        await ExpectAsync(Jdbc(jdbc.Replace("ca.crt", "other.crt"), Sql), "PKIX");

        string url = (await cluster.MustAsync("dsn", "--driver", "node-postgres", "-c", node.File)).Output.Trim();
        await ExpectAsync(NodePostgres(url, Sql), $"tls t {Endpoint}");
        await ExpectAsync(NodePostgres(url.Replace(Endpoint, UnnamedAddress), Sql), "ERR_TLS_CERT_ALTNAME_INVALID");
        await ExpectAsync(NodePostgres(url.Replace("ca.crt", "other.crt"), Sql), "certificate");
        string impatient = url.Replace("query_timeout=30000", "query_timeout=100");
        await ExpectAsync(NodePostgres(impatient, "SELECT pg_sleep(600)"), "Query read timeout");
    });

    private static string Jdbc(string url, string sql) =>
        "java -XX:-UsePerfData -XX:TieredStopAtLevel=1 -cp /usr/share/java/postgresql.jar "
        + $"'{Repository.Root}/tests/integration/Sandbox/JdbcClient.java' '{url}' '{sql}'";

    private static string NodePostgres(string url, string sql) => $$"""
        "${SANDBOX_TEST_NODE:-node}" -e '
          const { Pool } = require("pg");
          new Pool({ connectionString: process.argv[1] }).query(process.argv[2])
            .then(({ rows }) => console.log(rows), (error) => console.log(error.code, error.message));
        ' '{{url}}' '{{sql}}'
        """;

    /// <summary>Waits until one of the nodes is the primary, and returns its timeline as the clients print it.</summary>
    private static async Task<string> TimelineAsync(string[] urls)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        return await Wait.ForAsync("a new primary", async () =>
        {
            foreach (string url in urls)
            {
                using HttpResponseMessage response = await http.GetAsync(url + "/primary");
                if (response.IsSuccessStatusCode) return ((int?)JsonNode.Parse(await response.Content.ReadAsStringAsync())!["timeline"])?.ToString("X8");
            }
            return null;
        });
    }

    private static async Task WriteAsync(string connectionString, ConcurrentBag<string> timelines, CancellationToken cancellation)
    {
        await using NpgsqlDataSource source = NpgsqlDataSource.Create(connectionString);
        while (!cancellation.IsCancellationRequested)
        {
            try
            {
                await using NpgsqlCommand command = source.CreateCommand(Write);
                timelines.Add((string)(await command.ExecuteScalarAsync(CancellationToken.None))!);
            }
            catch (NpgsqlException)
            {
                // The next attempt looks for the primary again.
            }
            await Task.Delay(200, CancellationToken.None);
        }
    }
}
