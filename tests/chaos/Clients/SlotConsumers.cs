using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests.Clients;

/// <summary>
/// Permanent slots of a primary with the programs that read from them: pg_recvlogical, pg_receivewal, and one whose consumer has ended. Their files are on
/// another disk than the primary's.
/// </summary>
internal sealed class SlotConsumers : IAsyncDisposable
{
    /// <summary>The slot from which nobody reads.</summary>
    public const string Ended = "ended";
    private const string Feed = "feed", Archive = "archive";
    private const int SegmentMegabytes = 16;
    private readonly ChaosNode primary;
    private readonly string changes, wal;
    private readonly Process[] programs;
    private int rows;

    private SlotConsumers(ChaosCluster cluster, ChaosNode primary)
    {
        this.primary = primary;
        changes = Path.Combine(cluster.Root, "changes");
        wal = Directory.CreateDirectory(Path.Combine(cluster.Root, "wal")).FullName;
        programs =
        [
            Start(cluster, "pg_recvlogical", ChaosCluster.SuperuserPassword,
                ["-d", $"host={primary.Address} user=postgres dbname=postgres", "-S", Feed, "--start", "-f", changes, "-F", "1", "-s", "1", "-o", "include-xids=0"]),
            Start(cluster, "pg_receivewal", "replicator-of-test", ["-d", $"host={primary.Address} user=replicator", "-S", Archive, "-D", wal, "-s", "1"]),
        ];
    }

    /// <summary>Makes the slots, and starts who reads from them.</summary>
    public static async Task<SlotConsumers> StartAsync(ChaosCluster cluster, ChaosNode primary)
    {
        const string Logical = """{"type": "logical", "database": "postgres", "plugin": "test_decoding"}""";
        await ChangeAsync(primary, $$$"""{"slots": {"{{{Archive}}}": 0, "{{{Feed}}}": {{{Logical}}}, "{{{Ended}}}": {{{Logical}}}}}""");
        await Wait.UntilAsync("the slots", async () => await primary.SqlAsync<long>(
            $"SELECT count(*) FROM pg_replication_slots WHERE slot_name IN ('{Archive}', '{Feed}', '{Ended}') AND restart_lsn IS NOT NULL") == 3);
        await primary.SqlAsync<int>("SET synchronous_commit = local; CREATE TABLE written (id int PRIMARY KEY); SELECT 1");
        return new(cluster, primary);
    }

    /// <summary>Writes a row into each of as many segments as that takes; nothing waits for standbys.</summary>
    public async Task WriteAsync(int megabytes)
    {
        for (int written = 0; written < megabytes; written += SegmentMegabytes)
            await primary.SqlAsync<string>($"SET synchronous_commit = local; INSERT INTO written VALUES ({++rows}); SELECT pg_switch_wal()::text");
    }

    /// <summary>Waits until both have what was written last, and looks for what they lack.</summary>
    public async Task HaveEverythingAsync()
    {
        string last = await primary.SqlAsync<string>($"""
            SET synchronous_commit = local;
            INSERT INTO written VALUES ({++rows});
            SELECT pg_walfile_name(pg_switch_wal())
            """);
        await Wait.UntilAsync("the last change", () => Received().LastOrDefault() == rows);
        Assert.Equal(Enumerable.Range(1, rows), Received());
        await Wait.UntilAsync($"pg_receivewal to have {last}", () => File.Exists(Path.Combine(wal, last)));
        string[] files = [.. Directory.EnumerateFiles(wal).Select(static file => Path.GetFileName(file)).Where(static name => !name.Contains('.')).Order()];
        Assert.True(files.Length >= rows, string.Join(' ', files));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Process program in programs)
        {
            program.Kill();
            await program.WaitForExitAsync();
            program.Dispose();
        }
        await ChangeAsync(primary, """{"slots": null}""");
        await primary.SqlAsync<int>("SET synchronous_commit = local; DROP TABLE written; SELECT 1");
    }

    private IEnumerable<int> Received()
    {
        const string Row = "table public.written: INSERT: id[integer]:";
        return !File.Exists(changes) ? [] : File.ReadLines(changes).Where(static line => line.StartsWith(Row, StringComparison.Ordinal))
            .Select(static line => int.Parse(line[Row.Length..], CultureInfo.InvariantCulture));
    }

    private static Task ChangeAsync(ChaosNode node, string patch) => Wait.UntilAsync($"the change {patch}",
        async () => (await Rest.SendAsync(HttpMethod.Patch, node.ApiUrl + "/config", JsonNode.Parse(patch))).Status == 200);

    private static Process Start(ChaosCluster cluster, string program, string password, string[] arguments)
    {
        ProcessStartInfo start = Product.Prepare(cluster.Root, Path.Combine(Product.PostgresBinaries, program), arguments);
        start.Environment["PGPASSWORD"] = password;
        return Process.Start(start)!;
    }
}
