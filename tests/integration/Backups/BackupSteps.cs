using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>Steps that the backup tests share.</summary>
internal static class BackupSteps
{
    public static Task<Printed> BackupAsync(this SetupCluster cluster, SetupNode node, params string[] arguments) =>
        cluster.MustAsync(["backup", .. arguments, "-c", node.File]);

    public static Task SetAsync(this SetupCluster cluster, SetupNode node, params string[] settings) =>
        cluster.MustAsync(["edit-config", "-c", node.File, "--force", .. settings.SelectMany(static setting => new[] { "--set", setting })]);

    /// <summary>Sets a repository up without schedules, so that the time of day cannot start a run.</summary>
    public static async Task SetUpAsync(this SetupCluster cluster, SetupNode node, params string[] arguments)
    {
        await cluster.BackupAsync(node, ["setup", .. arguments]);
        await cluster.SetAsync(node, "backup.schedule=", "backup.full_schedule=", "backup.verify_schedule=");
        await node.RunAsync("no open run", static run => run["ended_unix_ms"] is not null);
    }

    /// <summary>Chooses PostgreSQL 18, and pgBackRest 2.60 or later.</summary>
    public static async Task UseCurrentProgramsAsync(this SetupCluster cluster)
    {
        cluster.PostgresBinaries = await OtherPostgres.BinariesAsync(18);
        string tools = Directory.CreateDirectory(Path.Combine(cluster.Root, "tools")).FullName;
        string pgBackRest = Path.GetFullPath($"{cluster.PostgresBinaries}/../../../../bin/pgbackrest");
        File.CreateSymbolicLink(Path.Combine(tools, "pgbackrest"), pgBackRest);
        cluster.Prefix = ["env", $"PATH={tools}:{Environment.GetEnvironmentVariable("PATH")}"];
        string version = (await Shell.MustAsync(pgBackRest, "version")).Split(' ')[1];
        Assert.True(Version.Parse(version) >= new Version(2, 60), $"{pgBackRest} has version {version}");
    }

    /// <summary>The repository, as <c>backup list</c> shows it.</summary>
    public static async Task<JsonNode> ListAsync(this SetupCluster cluster, SetupNode node) =>
        JsonNode.Parse((await cluster.BackupAsync(node, "list", "-f", "json")).Output)!["repository"]!;

    public static Task IsQuorumStandbyAsync(this SetupNode node) =>
        Wait.UntilAsync($"{node.Name} as a quorum standby", async () => (await node.GetAsync("/quorum")).Status == 200 && await node.StreamsAsync());

    /// <summary>The warnings of doctor about backups and the archive.</summary>
    public static async Task<string> WarningsAsync(this SetupCluster cluster, SetupNode node) => string.Join('\n',
        JsonNode.Parse((await cluster.TryAsync("doctor", "-c", node.File, "-f", "json")).Output)!.AsArray()
            .Where(static finding => (string?)finding!["check"] is "backups" or "archive" && (string?)finding["status"] != "ok")
            .Select(static finding => finding!["message"]));

    /// <summary>Waits until the newest run meets a condition.</summary>
    public static Task<JsonNode> RunAsync(this SetupNode node, string what, Func<JsonNode, bool> condition, int seconds = 240) => Wait.ForAsync(what,
        async () => (await node.GetAsync("/backups")).Json?["runs"]?.AsArray().LastOrDefault() is { } run && condition(run) ? run : null, seconds);

    public static Task<JsonNode> SucceedsAsync(this SetupNode node, string kind, string cause) =>
        node.RunAsync($"a {kind} run because of {cause}", run => $"{run["kind"]} {run["cause"]} {run["status"]}" == $"{kind} {cause} succeeded");

    /// <summary>Writes a row, and returns its WAL segment when the cluster knows that the segment is archived.</summary>
    public static async Task<string> ArchiveRowAsync(this SetupNode primary)
    {
        await primary.SqlAsync("CREATE TABLE IF NOT EXISTS orders (id int); INSERT INTO orders VALUES (1)");
        string segment = (await primary.SqlAsync("SELECT pg_walfile_name(pg_switch_wal())"))!;
        await Wait.UntilAsync($"{segment} in the archive", async () => (await primary.GetAsync("/archive")).Json?["unarchived"] is JsonArray and [var open]
            && string.CompareOrdinal((string?)open!["first"], segment) > 0);
        return segment;
    }

    public static string Stored(string repository, string segment) => Directory.GetFiles(repository, segment + "-*", SearchOption.AllDirectories).Single();

    /// <summary>The labels of the full backups in a directory repository, oldest first.</summary>
    public static string[] FullBackups(string repository) =>
        [.. Directory.GetDirectories(Path.Combine(repository, "backup/main"), "*F").Select(static path => Path.GetFileName(path)).Order()];

    public static void FlipBit(string path, int offset)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        file.Position = offset;
        int value = file.ReadByte();
        file.Position = offset;
        file.WriteByte((byte)(value ^ 1));
    }
}
