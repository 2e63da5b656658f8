using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Npgsql;
using Patroni.Raft.IntegrationTests.Api;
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
            project.Start("java -XX:-UsePerfData -XX:TieredStopAtLevel=1 -cp /usr/share/java/postgresql.jar "
                + $"'{Repository.Root}/tests/integration/Sandbox/JdbcClient.java' '{Advice("jdbc:")}' '{Write}'", variables),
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
