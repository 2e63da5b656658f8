using System.Text.Json.Nodes;
using static Patroni.Raft.Bench.Calls.CallRow;

namespace Patroni.Raft.Bench.Calls;

/// <summary>The calls that use the backup repository.</summary>
internal static class BackupRows
{
    public static CallRow[][] Backups { get; } =
    [
        [new("backup list --format json", ListsAllBackups) { Routes = ["POST /raft/repository"] }],
        [new("backup list --repo REPOSITORY --format json", ListsAllBackups)],
        [
            new("backup now --full", HasNewBackup('F')) { Routes = ["POST /backups"] },
            new("backup now", HasNewBackup('D')),
            new("backup verify", Holds(static async cluster =>
                await LastRunAsync(cluster) is { } run && (string?)run["kind"] == "verify" && (string?)run["status"] == "succeeded")),
            new("restore --latest --force", Prints("psql")),
            new("restore --cancel --force", Holds(static cluster =>
                Task.FromResult(Directory.GetDirectories(cluster.Primary.Directory, "*restore*").Length == 0))),
        ],
        [
            new("backup cancel", Holds(static async cluster => (string?)(await LastRunAsync(cluster))?["status"] == "cancelled"))
            {
                Prepare = static cluster => cluster.RunAsync("backup now --full --no-wait"), Routes = ["DELETE /backups"],
            },
        ],
        [new("backup setup --repo REPOSITORY --retention 9998 --force", Shows("/config", "9998"))],
    ];

    /// <summary>Deletes the past, so it follows the rows that read the repository.</summary>
    public static CallRow Expiry { get; } = new("backup expire --keep 1 --force", Holds(static cluster =>
        Task.FromResult(Directory.GetDirectories(Stanza(cluster), "*F").Length == 1)))
    {
        Prepare = static cluster => Wait.UntilAsync("the backup that follows a restore", async () =>
            await LastRunAsync(cluster) is { } run && (string?)run["cause"] == "restore" && (string?)run["status"] == "succeeded",
            ProductionProfile.Patience),
    };

    private static Effect ListsAllBackups => static (cluster, output) =>
        Task.FromResult(JsonNode.Parse(output)!["repository"]?["backups"]?.AsArray()
            .DistinctBy(static backup => (string?)backup!["label"]).Count() > cluster.Sizes.Backups);

    private static Effect HasNewBackup(char type) => Holds(cluster => Task.FromResult(
        new FileInfo($"{Stanza(cluster)}/latest") is var latest && latest.LinkTarget?[^1] == type && latest.LastWriteTimeUtc > cluster.Began));

    private static string Stanza(CallCluster cluster) => $"{cluster.Profile.Archive.Repository}/backup/{ProductionProfile.Scope}";

    private static async Task<JsonNode?> LastRunAsync(CallCluster cluster) =>
        (await cluster.Primary.GetAsync("/backups")).Json?["runs"]?.AsArray().LastOrDefault();
}
