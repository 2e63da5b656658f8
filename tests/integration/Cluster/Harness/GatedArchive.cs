using System.Text.Json.Nodes;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>
/// A directory as the WAL archive of a cluster. Its <c>archive_command</c> refuses to overwrite, as in PostgreSQL's manual.
/// Gates hold the commands, so that no test depends on their speed. PostgreSQL keeps no spare WAL.
/// </summary>
internal sealed class GatedArchive(TestCluster cluster)
{
    private const int SegmentBytes = 1 << 20;

    private const string Push = """
        root=${0%/*} node=$(basename "${PWD%/*}")
        test ! -e $root/broken-$node && test ! -e $root/archive/$2 || exit 1
        head -c 4096 $1 >$root/archive/$2
        while test -e $root/held-$node; do sleep 0.1; done
        cp $1 $root/archive/$2
        """;

    private const string Get = """
        root=${0%/*}
        test ! -e $root/restore-fatal || exit 255
        test ! -e $root/restore-unreachable || exit 1
        while test -e $root/restore-held; do sleep 0.1; done
        test -e $root/archive/$1 || exit 1
        test ! -e $root/restore-slow || sleep 7
        cp $root/archive/$1 $2.part && mv $2.part $2
        """;

    public string Directory => Path.Combine(cluster.Root, "archive");

    public string RestoreCommand => $"sh {cluster.Root}/get %f %p";

    /// <summary>Forms a cluster with a table <c>rows</c>, and runs a scenario.</summary>
    public static async Task RunAsync(ClusterOptions options, bool restores, Func<TestCluster, GatedArchive, Task> scenario,
        Action<JsonNode, GatedArchive>? configure = null)
    {
        await using var cluster = new TestCluster(options);
        var archive = new GatedArchive(cluster);
        System.IO.Directory.CreateDirectory(archive.Directory);
        File.WriteAllText(Path.Combine(cluster.Root, "push"), Push);
        File.WriteAllText(Path.Combine(cluster.Root, "get"), Get);
        cluster.Document["bootstrap"]!["initdb"] = new JsonArray("data-checksums", new JsonObject { ["wal-segsize"] = "1" });
        JsonNode dynamic = cluster.Document["bootstrap"]!["dcs"]!, parameters = dynamic["postgresql"]!["parameters"]!;
        (parameters["archive_mode"], parameters["archive_command"]) = ("on", $"sh {cluster.Root}/push %p %f");
        (parameters["wal_keep_size"], dynamic["maximum_lag_on_failover"]) = ("16MB", 1 << 20);
        if (restores) dynamic["postgresql"]!["recovery_conf"] = new JsonObject { ["restore_command"] = archive.RestoreCommand };
        configure?.Invoke(dynamic, archive);
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE rows (id int)");
            await scenario(cluster, archive);
        });
    }

    /// <summary>Completes segments with 100 rows each, and returns their names.</summary>
    public static async Task<string[]> WriteAsync(TestNode primary, int segments)
    {
        string[] names = new string[segments];
        for (int i = 0; i < segments; i++)
        {
            await primary.SqlAsync("INSERT INTO rows SELECT generate_series(1, 100)");
            names[i] = await primary.SqlAsync<string>("SELECT pg_walfile_name(pg_switch_wal())");
        }
        return names;
    }

    public static Task ReportsAsync(TestNode node, string code, bool isReported = true) =>
        Wait.UntilAsync($"{node.Name} to {(isReported ? "report" : "take back")} {code}", async () =>
            (await node.GetAsync("/patroni")).Json is { } status
            && (status["raft"]?["problems"]?.AsArray() ?? []).Any(problem => (string?)problem!["code"] == code) == isReported);

    public void Close(string gate) => File.WriteAllText(Path.Combine(cluster.Root, gate), "");

    public void Open(string gate) => File.Delete(Path.Combine(cluster.Root, gate));

    public long LengthOf(string name) => new FileInfo(Path.Combine(Directory, name)) is { Exists: true } file ? file.Length : 0;

    public Task HasAsync(IEnumerable<string> names) =>
        Wait.UntilAsync($"{string.Join(", ", names)} in the archive", () => names.All(name => LengthOf(name) == SegmentBytes));

    /// <summary>Archives a segment, and waits until the cluster knows that.</summary>
    public async Task SettleAsync()
    {
        TestNode primary = await cluster.PrimaryAsync();
        string[] last = await WriteAsync(primary, 1);
        await HasAsync(last);
        // Earlier releases answer an unknown route with the node status. Their tests then fail for the right reason.
        await Wait.UntilAsync("the cluster to know of no unarchived WAL", async () => await primary.GetAsync("/archive") is var answer
            && (answer.Json?["role"] is not null
                || (answer.Json?["unarchived"] is JsonArray and [var only] && string.CompareOrdinal((string?)only!["first"], last[0]) > 0)));
    }

    /// <summary>Lets every running server remove the WAL that it does not need, and then overwrite what it has recycled.</summary>
    public async Task RecycleAsync()
    {
        TestNode primary = await cluster.PrimaryAsync();
        for (int round = 0; round < 3; round++)
        {
            await WriteAsync(primary, 10);
            await primary.SqlAsync("CHECKPOINT");
            string end = await primary.SqlAsync<string>("SELECT pg_current_wal_flush_lsn()::text");
            foreach (TestNode standby in cluster.DataNodes.Where(node => node != primary && node.AgentRuns))
            {
                await Wait.UntilAsync($"{standby.Name} to replay", async () => await standby.TrySqlAsync($"SELECT pg_last_wal_replay_lsn() >= '{end}'") is true);
                await standby.SqlAsync("CHECKPOINT");
            }
        }
    }

    /// <summary>Waits until every segment up to now is in the archive, and has the page header of its name.</summary>
    public async Task IsCompleteAsync()
    {
        await SettleAsync();
        await Wait.UntilAsync("an archive without gaps", () =>
        {
            string[] files = System.IO.Directory.GetFiles(Directory, new string('?', 24)).Where(static path => Path.GetFileName(path).Length == 24).ToArray();
            long[] numbers = [.. files.Select(static path => Convert.ToInt64(path[^8..], 16))];
            return numbers.Distinct().Count() == numbers.Max() - numbers.Min() + 1 && files.Zip(numbers).All(static file =>
                File.ReadAllBytes(file.First) is { Length: SegmentBytes } bytes && BitConverter.ToInt64(bytes, 8) == file.Second * SegmentBytes);
        });
        foreach (TestNode node in cluster.DataNodes.Where(static node => node.AgentRuns))
        {
            await ReportsAsync(node, "archive.backlog", false);
            await Wait.UntilAsync($"{node.Name} to recycle WAL again", async () => await node.TrySqlAsync("SHOW wal_recycle") is "on");
        }
    }
}
