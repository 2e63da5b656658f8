using System.Text.Json.Nodes;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>Three nodes from <c>init --production</c> with pgBackRest. Data, WAL and the Raft log share one small disk.</summary>
internal sealed class SmallDiskCluster : IAsyncDisposable
{
    private const int FreeMegabytes = 320;

    private static readonly ProfileOptions Options = new()
    {
        Dynamic = """
            { "ttl": 20, "retry_timeout": 6, "primary_stall_timeout": 300,
              "postgresql": { "parameters": { "max_wal_size": "1GB", "wal_keep_size": "32MB", "shared_buffers": "16MB" } } }
            """,
    };

    private long rows;

    public ChaosCluster Cluster { get; } = new(new() { OneDisk = true });
    public List<long> Acknowledged { get; } = [];
    private string Archive => Path.Combine(Cluster.Root, "repository", "archive");

    public async Task StartAsync()
    {
        var commands = new InitAndJoin(Cluster, Options);
        foreach (ChaosNode node in Cluster.Nodes)
        {
            (node.ClusterFile, node.ApiScheme) = (Path.Combine(Cluster.Root, node.Name + ".yml"), "https");
            await commands.PrepareAsync(node);
            Rest.Trust(node.ApiUrl, Path.Combine(Cluster[1].RaftDirectory, "tls", "ca.crt"), ProfileSettings.ApiUser, ProfileSettings.ApiPassword);
            JsonObject shared = ProfileSettings.Shared(Options);
            shared["bootstrap"]!["dcs"]!.AsObject().Remove("slots");
            await commands.StartAsync(node, "east", shared, null);
            await Wait.UntilAsync($"{node.Name} to run", () => node.PassesAsync("/read-only"));
        }
        await Cluster.WholeAsync();
        await CommandAsync("backup", "setup", "--repo", Directory.CreateDirectory(Path.GetDirectoryName(Archive)!).FullName);
        await Cluster.PatchConfigAsync(JsonNode.Parse("""{ "backup": { "schedule": null, "full_schedule": null, "verify_schedule": null } }""")!);
        await Cluster[1].SqlAsync("CREATE TABLE written (id bigint)");
        foreach (ChaosNode node in Cluster.Nodes) node.DataDisk.Fill(FreeMegabytes);
    }

    public Task<string> CommandAsync(params string[] arguments) =>
        new InitAndJoin(Cluster, Options).RunAsync(Cluster[1], [.. arguments, "-c", Cluster[1].ClusterFile]);

    public void BreakRepository() => File.SetUnixFileMode(Archive, UnixFileMode.None);

    public void RepairRepository() => File.SetUnixFileMode(Archive, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    /// <summary>The numbers of the archived segments of all timelines, in order.</summary>
    public int[] ArchivedSegments() => [.. Directory.GetFiles(Archive, new string('?', 24) + "-*.lz4", SearchOption.AllDirectories)
        .Select(static path => Path.GetFileName(path))
        .Select(static name => (Convert.ToInt32(name[8..16], 16) << 8) + Convert.ToInt32(name[16..24], 16)).Distinct().Order()];

    /// <summary>Waits, and meanwhile restarts agents that have exited, as the service manager would.</summary>
    public Task UntilAsync(string what, Func<Task<bool>> condition) => Wait.UntilAsync(what, () =>
    {
        Cluster.StartAll();
        return condition();
    });

    /// <summary>An agent that has used up its reserve exits, so the wait for its status must restart it too.</summary>
    public Task<bool> HasProblemAsync(ChaosNode node, string code) => node.HasProblemAsync(code, Cluster.StartAll);

    /// <summary>Commits one row per WAL segment, on whichever node is the primary.</summary>
    public Task WriteUntilAsync(string what, Func<Task<bool>> condition) => UntilAsync(what, async () =>
    {
        if (await condition()) return true;
        // The sleep limits the load to 64 MB of WAL per second.
        if (await Cluster.FindPrimaryAsync() is { } primary && await primary.TrySqlAsync("SELECT true FROM pg_switch_wal(), pg_sleep(0.25)") is true
            && await primary.TrySqlAsync($"INSERT INTO written VALUES ({++rows}) RETURNING true") is true) Acknowledged.Add(rows);
        return false;
    });

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}
