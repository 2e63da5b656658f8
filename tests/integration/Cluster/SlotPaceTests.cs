using System.Globalization;
using System.Text.RegularExpressions;
using Npgsql;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>While a large transaction is open, each advance of a copied logical slot reads that transaction again.</summary>
public sealed partial class SlotPaceTests
{
    private const int Advances = 3;

    [Fact]
    public async Task Standby_spends_a_small_share_of_its_time_on_advances()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2 });
        var parameters = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        (parameters["wal_level"], parameters["log_min_duration_statement"], parameters["log_line_prefix"]) = ("logical", 100, "%n ");
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
            // Later versions copy the slots themselves.
            if (await primary.SqlAsync<int>("SELECT current_setting('server_version_num')::int") >= 170_000) return;
            await primary.SqlAsync("CREATE TABLE orders (id int)");
            await cluster.ConfigureAsync("""{"slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "pgoutput"}}}""");
            await Wait.UntilAsync("the copy of the slot",
                async () => await standby.TrySqlAsync("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'feed'") is 1L);

            await using var open = new NpgsqlConnection(primary.ConnectionString());
            await open.OpenAsync();
            await using (var fill = new NpgsqlCommand("BEGIN; INSERT INTO orders SELECT generate_series(1, 3000000)", open))
                await fill.ExecuteNonQueryAsync();

            (double EndedS, double TookS)[] advances = await Wait.ForAsync("slow advances on the standby", async () =>
            {
                await primary.SqlAsync("INSERT INTO orders VALUES (0)");
                await primary.SqlAsync("SELECT 1 FROM pg_replication_slot_advance('feed', pg_current_wal_flush_lsn())");
                return SlowAdvances(standby) is { Length: >= Advances } found ? found : null;
            }, seconds: 300, pauseMs: 1_000);
            // The pause is at most a minute, however long an advance takes on a busy machine.
            double leastS = advances[..^1].Sum(static one => Math.Min(10 * one.TookS, 60));
            Assert.True(advances[^1].EndedS - advances[0].EndedS >= leastS, string.Join(", ", advances));
        });
    }

    private static (double EndedS, double TookS)[] SlowAdvances(TestNode node) =>
    [
        .. from line in Advance().Matches(File.ReadAllText($"{node.DataDirectory}.agent/postgresql.log"))
           select (double.Parse(line.Groups[1].Value, CultureInfo.InvariantCulture),
               double.Parse(line.Groups[2].Value, CultureInfo.InvariantCulture) / 1000),
    ];

    [GeneratedRegex(@"^([0-9.]+) LOG: +duration: ([0-9.]+) ms +execute .*pg_replication_slot_advance\(E?'feed'", RegexOptions.Multiline)]
    private static partial Regex Advance();
}
