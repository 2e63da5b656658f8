using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.CommandLine;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Runs the last section of <c>docs/migration.md</c>, without the commands that need root and systemd.</summary>
public sealed class PlainPostgresTests
{
    [Fact]
    public Task Primary_of_a_production_cluster_runs_on_without_the_agent_and_its_files() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode primary, SetupNode replica) = (cluster["n1"], cluster["n2"]);
        string token = SetupCluster.TokenIn(await cluster.MustAsync(["init", "main", "--production", .. primary.Options]));
        await cluster.MustAsync("edit-config", "-c", primary.File, "--force", "--set", "ttl=60");
        await cluster.MustAsync(["join", token, .. replica.Options]);
        await primary.SqlAsync("CREATE TABLE t AS SELECT 7 AS id");
        Assert.Equal("1", await primary.SqlAsync("SELECT count(*) FROM pg_replication_slots"));

        await TlsClients.SaveRootsAsync(cluster, primary);
        await cluster.MustAsync("stop-cluster", "main", "-c", primary.File, "--force");
        await Task.WhenAll(primary.StopAsync(), replica.StopAsync());
        string page = (await File.ReadAllTextAsync(RunbookRunner.PathOf("migration.md"))).Replace("\n    ", "\n", StringComparison.Ordinal);
        page = page[page.IndexOf("\n## Return to plain PostgreSQL\n", StringComparison.Ordinal)..];
        string[] Blocks(string language) => [.. Regex.Matches(page, $"```{language}\n(.*?)```", RegexOptions.Singleline)
            .Select(static block => block.Groups[1].Value).Where(static block => !block.StartsWith("sudo", StringComparison.Ordinal))];
        string variables = $"DATA={primary.Data} CONF={primary.Data} BIN={Product.PostgresBinaries} RAFT={primary.RaftDirectory}\n";

        // As the scripts of Debian's Patroni package leave it.
        await File.WriteAllTextAsync($"{primary.Data}/start.conf", "manual\n");
        await Shell.MustAsync("sh", "-ec", variables + Blocks("sh")[0]);
        Assert.Equal("auto\n", await File.ReadAllTextAsync($"{primary.Data}/start.conf"));
        Directory.Delete(primary.RaftDirectory, recursive: true);
        await Shell.MustAsync("sh", "-ec", variables + Blocks("sh")[1]);
        await primary.SqlAsync(Assert.Single(Blocks("sql")));

        Printed written = await TlsClients.PsqlAsync(primary, TlsClients.Verified(primary), "INSERT INTO t VALUES (9)");
        Assert.True(written.ExitCode == 0, written.Error);
        Assert.Equal("2", await primary.SqlAsync("SELECT count(*) FROM t"));
        Assert.Equal("0", await primary.SqlAsync("SELECT count(*) FROM pg_replication_slots"));
        Assert.Null(await primary.SqlAsync($"SELECT name FROM pg_settings WHERE setting LIKE '%{primary.RaftDirectory}%'"));
    });
}
