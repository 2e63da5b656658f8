using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>
/// The major upgrade of <c>docs/upgrades.md</c>, command by command, with pgBackRest. The test goes from 13 to 15 where the page goes
/// from 15 to 17, because the distribution's pgBackRest may not know a later version.
/// </summary>
public sealed class MajorVersionTests
{
    [Fact]
    public async Task A_cluster_is_upgraded_and_rolled_back_as_the_page_says_and_each_version_has_its_own_archive()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm with { Scope = "main" }, 13, 15, "postgresql/13/main-ha");
        using var product = new ProductOnPath("patroni-raft");
        string page = (await File.ReadAllTextAsync(RunbookRunner.PathOf("upgrades.md"))).Replace("15", "13").Replace("17", "15")
            .Replace("/etc/patroni-raft", product.Directory).Replace("/var/lib/", cluster.Nodes[0].Directory + "/").Replace("/usr/lib/", cluster.Root + "/");
        Prepare(cluster, product, page);
        IReadOnlyList<RunbookStep> steps = Runbook.Read(page);
        Task TypeAsync(string part) => RunAsync(cluster, product, steps.Single(step => step.Command.Contains(part)));

        await cluster.FormAndRunAsync(async () =>
        {
            // The first primary has left a history file in the archive, which must not reach the new version.
            await RunAsync(cluster, product, new(0, "pgbackrest --stanza=main stanza-create", []));
            Assert.Equal(200, (await cluster.PatchConfigAsync(JsonNode.Parse("""
                {"postgresql": {"parameters": {"archive_command": "pgbackrest --stanza=main archive-push %p"},
                                "recovery_conf": {"restore_command": "pgbackrest --stanza=main archive-get %f \"%p\""}}}
                """)!)).Status);
            for (int i = 0; i < 2; i++)
            {
                await cluster.SwitchOverAsync();
                await cluster.ReadyAsync();
            }
            await cluster.Nodes[0].SqlAsync("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS id");
            Assert.Contains("post_upgrade", (await cluster.UpgradeAsync(1, "--to", "15", "--check")).Error);

            await TypeAsync("edit-config");
            await TypeAsync("--check");
            await TypeAsync("--to 15 --force");
            await TypeAsync("--type=full backup");
            await cluster.Nodes[0].SqlAsync("ALTER TABLE kept RENAME TO given_up");
            Assert.Contains("upgrade finish", (await cluster.CommandAsync("list")).Output);

            // The reserve still counts as alive, and the primary must not stop for it.
            int postmaster = cluster.Nodes[0].PostmasterId();
            cluster.Nodes[2].KillAgent();
            await cluster.UpgradeAsync(1, "rollback");
            Assert.Equal(postmaster, cluster.Nodes[0].PostmasterId());
            cluster.Nodes[2].Start();
            await Wait.UntilAsync("the reserve's agent", () => cluster.Nodes[2].PassesAsync("/liveness"));
            // Nor for a reserve whose old packages were removed.
            string programs = Path.GetDirectoryName(cluster.Programs(13))!;
            Directory.Move(programs, programs + "-removed");
            await cluster.UpgradeAsync(1, "rollback");
            Assert.Equal(postmaster, cluster.Nodes[0].PostmasterId());
            Directory.Move(programs + "-removed", programs);
            await Wait.UntilAsync("the reserve to be ready", async () => (await cluster.CommandAsync("upgrade", "rollback", "--check")).ExitCode == 0);

            await TypeAsync("upgrade rollback");
            await cluster.AllRunAsync(13);
            await RunAsync(cluster, product, new(0, "pgbackrest --stanza=main check", []));
            foreach (string part in new[] { "pg_ctl start", "pg_dump", "pg_ctl stop" }) await TypeAsync(part);
            Assert.Contains("given_up", await File.ReadAllTextAsync(Path.Combine(product.Directory, "lost.sql")));
            await TypeAsync("upgrade finish");
            Assert.Empty(cluster.Leftovers());
            foreach (TestNode node in cluster.Nodes) Assert.Equal(1000, await node.SqlAsync<long>("SELECT count(*) FROM kept"));

            string archive = Path.Combine(product.Directory, "repository", "archive", "main");
            Assert.NotEmpty(Directory.GetFiles(Path.Combine(archive, "13-1"), "*.history"));
            Assert.All(Directory.GetFiles(Path.Combine(archive, "15-2"), "*", SearchOption.AllDirectories), static file =>
                Assert.StartsWith("00000001", Path.GetFileName(file)));
        });
    }

    private static void Prepare(TestCluster cluster, ProductOnPath product, string page)
    {
        string script = Regex.Match(page, @"# \S+/post-upgrade\n(.*?)```", RegexOptions.Singleline).Groups[1].Value;
        File.WriteAllText(Path.Combine(product.Directory, "post-upgrade"), script.Replace("/etc/pgbackrest.conf", "\"$PGBACKREST_CONFIG\""));
        JsonNode parameters = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        (parameters["archive_mode"], parameters["archive_command"]) = ("on", "true");
        cluster.WriteFile();
        foreach (TestNode node in cluster.Nodes)
        {
            File.WriteAllText(SettingsOf(cluster, node), $"""
                [global]
                repo1-path={product.Directory}/repository
                repo1-retention-full=2
                lock-path={product.Directory}/lock
                log-level-file=off
                start-fast=y
                [main]
                pg1-path={node.DataDirectory}
                pg1-socket-path={cluster.Root}
                pg1-port={node.PostgresPort}
                pg1-user=postgres
                """);
            node.Prefix = ["env", $"PGBACKREST_CONFIG={SettingsOf(cluster, node)}"];
        }
        File.Copy(cluster.File, Path.Combine(Directory.CreateDirectory(Path.Combine(product.Directory, ".config", "patroni")).FullName, "patronictl.yaml"));
    }

    private static string SettingsOf(TestCluster cluster, TestNode node) => Path.Combine(cluster.Root, node.Name + ".pgbackrest.conf");

    private static async Task RunAsync(TestCluster cluster, ProductOnPath product, RunbookStep step)
    {
        (int code, string shown) =
            await product.BashAsync(step.Command, 600, new() { ["PGBACKREST_CONFIG"] = SettingsOf(cluster, await cluster.PrimaryAsync()) });
        cluster.FindData();
        Assert.True(code == 0, $"upgrades.md:{step.Line}: '{step.Command}' ended with {code}: {shown}");
        if (step.Output.Count > 0 && Runbook.Difference(step.Output, shown) is { } difference)
            Assert.Fail($"upgrades.md:{step.Line} shows something else.\n{difference}\nall of it:\n{shown}");
    }
}
