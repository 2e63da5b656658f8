using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Setup;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>The manual's recipe after the loss of all nodes.</summary>
public sealed class InheritedPolicyTests
{
    [Fact]
    public Task A_rebuilt_cluster_keeps_the_retention_and_the_schedules() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode a, SetupNode rebuilt) = (cluster["a"], cluster["new"]);
        string repository = Path.Combine(cluster.Root, "repository"), schedule = $"0 3 1 {DateTime.UtcNow.AddMonths(6).Month} *";
        await cluster.MustAsync(["init", "main", "--production", .. a.Options]);
        await cluster.SetUpAsync(a, "--repo", repository, "--retention", "12");
        await cluster.SetAsync(a, $"backup.full_schedule='{schedule}'");
        for (int i = 0; i < 2; i++) await cluster.BackupAsync(a, "now", "--full");
        string[] backups = Directory.GetDirectories(Path.Combine(repository, "backup/main"), "*F");
        await a.CrashAsync();

        await cluster.MustAsync(["init", "main", "--from-repo", repository, .. rebuilt.Options]);
        await cluster.BackupAsync(rebuilt, "setup", "--repo", repository, "--force");

        Assert.All(backups, static backup => Assert.True(Directory.Exists(backup)));
        JsonNode settings = (await rebuilt.GetAsync("/config")).Json!["backup"]!;
        Assert.Equal((12, schedule, null), ((int)settings["retention"]!, (string?)settings["full_schedule"], (string?)settings["schedule"]));
        Assert.Null(settings["retention_days"]);
    });
}
