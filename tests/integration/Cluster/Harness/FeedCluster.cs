using System.Diagnostics;
using System.Text.Json.Nodes;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>What tests of change feeds do with a cluster: its logical slots, their copies, and the programs that read from them.</summary>
internal static class FeedCluster
{
    /// <summary>A cluster with permanent slots: logical ones that write text, one for a subscription when it is named, and a physical one.</summary>
    public static TestCluster Prepare(string binaries, string[] slots, string? subscription = null, string? physical = null)
    {
        var cluster = new TestCluster(new() { PostgresBinaries = binaries });
        JsonNode dynamic = cluster.Document["bootstrap"]!["dcs"]!;
        dynamic["postgresql"]!["parameters"]!["wal_level"] = "logical";
        var section = new JsonObject(slots.Select(static slot => KeyValuePair.Create<string, JsonNode?>(slot, Logical("test_decoding"))));
        if (subscription is not null) section[subscription] = Logical("pgoutput");
        if (physical is not null) section[physical] = 0;
        dynamic["slots"] = section;
        cluster.WriteFile();
        return cluster;
    }

    private static JsonObject Logical(string plugin) => new() { ["type"] = "logical", ["database"] = "postgres", ["plugin"] = plugin };

    /// <summary>Waits until every replica says that consumers of these slots can go on with it.</summary>
    public static async Task ReadyAsync(TestCluster cluster, params string[] slots)
    {
        TestNode primary = await cluster.PrimaryAsync();
        foreach (TestNode node in cluster.DataNodes.Where(node => node != primary))
            await Wait.UntilAsync($"{node.Name} to have ready copies", async () => (await node.GetAsync("/slots")).Json?["slots"] is JsonArray found
                && slots.All(name => found.Any(slot => (string?)slot!["name"] == name && (bool?)slot["ready"] == true)));
    }

    /// <summary>The rows of the table <c>written</c>.</summary>
    public static async Task<long[]> WrittenAsync(TestNode primary) => (long[])(await primary.SqlAsync("SELECT array_agg(id ORDER BY id) FROM written"))!;

    /// <summary>The rows that pg_recvlogical has written to its file.</summary>
    public static long[] Received(string file) => File.Exists(file)
        ? [.. File.ReadLines(file).Where(static line => line.StartsWith("table public.written: INSERT: id[bigint]:", StringComparison.Ordinal))
            .Select(static line => long.Parse(line.Split(':')[3].Split(' ')[0]))]
        : [];

    /// <summary>A connection string of libpq that finds the primary.</summary>
    public static string Conninfo(TestCluster cluster, string rest) =>
        $"host={string.Join(',', cluster.DataNodes.Select(_ => "127.0.0.1"))} port={string.Join(',', cluster.DataNodes.Select(node => node.PostgresPort))} target_session_attrs=read-write {rest}";

    /// <summary>Starts pg_recvlogical, which goes on by itself when its primary is gone.</summary>
    public static Task<Process> ReceiveChangesAsync(TestCluster cluster, string slot, string file) => StartAsync(cluster, slot, "pg_recvlogical",
        TestCluster.SuperuserPassword,
        ["-d", Conninfo(cluster, "user=postgres dbname=postgres"), "-S", slot, "--start", "-f", file, "-F", "1", "-s", "1", "-o", "include-xids=0", "-o",
            "skip-empty-xacts=1"]);

    /// <summary>Starts pg_receivewal, which goes on by itself when its primary is gone.</summary>
    public static Task<Process> ReceiveWalAsync(TestCluster cluster, string slot, string directory) => StartAsync(cluster, slot, "pg_receivewal",
        "replicator-of-test",
        ["-d", Conninfo(cluster, $"user={TestCluster.ReplicationUser}"), "-S", slot, "-D", directory, "--synchronous"]);

    /// <summary>
    /// Starts the program, and waits until it reads from its slot. It ends when its first connection fails, which a replica that just then restarts is
    /// enough for: libpq asks no other host after one that closed the connection. Then it is started again, as a service manager would.
    /// </summary>
    private static async Task<Process> StartAsync(TestCluster cluster, string slot, string program, string password, string[] arguments)
    {
        ProcessStartInfo start = Product.Prepare(cluster.Root, Path.Combine(cluster.PostgresBinaries, program), arguments);
        start.Environment["PGPASSWORD"] = password;
        var running = Process.Start(start)!;
        await Wait.UntilAsync($"{program} to read from {slot}", async () =>
        {
            if (running.HasExited)
            {
                running.Dispose();
                running = Process.Start(start)!;
            }
            return await (await cluster.PrimaryAsync()).TrySqlAsync($"SELECT active FROM pg_replication_slots WHERE slot_name = '{slot}'") is true;
        });
        return running;
    }

    /// <summary>Segments that pg_receivewal has, whichever timeline they are of, are without a hole and what the primary has.</summary>
    public static void CheckWal(string directory, TestNode primary)
    {
        // 000000020000000000000007, maybe with .partial behind it.
        string[] files = [.. Directory.EnumerateFiles(directory).Select(static file => Path.GetFileName(file))
            .Where(static name => !name.EndsWith(".history", StringComparison.Ordinal))];
        long[] numbers = [.. files.Select(static name => (Convert.ToInt64(name[8..16], 16) * 256) + Convert.ToInt64(name[16..24], 16)).Distinct().Order()];
        Assert.Equal(numbers[^1] - numbers[0] + 1, numbers.Length);
        int compared = 0;
        foreach (string name in files)
        {
            string own = Path.Combine(primary.DataDirectory, "pg_wal", name);
            if (name.Contains('.') || !File.Exists(own)) continue;
            Assert.True(File.ReadAllBytes(Path.Combine(directory, name)).AsSpan().SequenceEqual(File.ReadAllBytes(own)), $"{name} differs from the primary's");
            compared++;
        }
        Assert.True(compared > 0, "no segment could be compared");
    }
}
