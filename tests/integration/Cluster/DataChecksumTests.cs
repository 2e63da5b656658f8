using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.IntegrationTests.CommandLine;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Members that differ in data checksums, and the procedure of <c>docs/maintenance.md</c> that makes them equal.</summary>
public sealed class DataChecksumTests
{
    private const string Fill = "CREATE TABLE kept AS SELECT generate_series(1, 10000) AS id";

    [Fact]
    public async Task The_procedure_needs_no_clone_and_an_upgrade_links_only_equal_members()
    {
        await using TestCluster cluster = await UpgradedCluster.CreateAsync(ClusterOptions.Calm, 15, 17, "postgresql/15/main");
        LeaveChecksumsOff(cluster);
        await cluster.FormAndRunAsync(async () =>
        {
            (TestNode first, TestNode second, TestNode third) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
            await first.SqlAsync(Fill);
            string[] lives = [.. cluster.Nodes.Select(static node => node.Life)];
            string section = (await File.ReadAllTextAsync(RunbookRunner.PathOf("maintenance.md")))
                .Split("\n## ").Single(static part => part.StartsWith("Turn on data checksums", StringComparison.Ordinal));
            RunbookStep[] steps = [.. Runbook.Read(section)];

            await FollowAsync(cluster, third, steps[..^1]);
            await AssertUpgradeRefusedAsync(cluster, third);
            await FollowAsync(cluster, second, steps[..^1]);
            await FollowAsync(cluster, second, steps[^1..]);
            Assert.Same(second, await cluster.PrimaryAsync());
            await AssertUpgradeRefusedAsync(cluster, first);
            Assert.Contains(await ChecksumWarningsAsync(cluster),
                static warning => warning.Contains("off on node1") && warning.Contains("node2") && warning.Contains("node3"));
            await FollowAsync(cluster, first, steps[..^1]);
            Assert.Empty(await ChecksumWarningsAsync(cluster));
            Assert.Equal(lives, cluster.Nodes.Select(static node => node.Life));
            await AssertReadableAsync(cluster, "on");

            // The reserve is stopped for long, and changes after the checks of the upgrade.
            await cluster.UpgradeAsync(0, "--to", "17", "--reserve", third.Name);
            await Wait.UntilAsync("the reserve to stop", () => third.PostgresProcesses.Count == 0);
            await Shell.MustAsync(Path.Combine(cluster.Programs(15), "pg_checksums"), "--disable", "-D", third.DataDirectory);
            await cluster.UpgradeAsync(0, "finish");
            await cluster.AllRunAsync(17);
            Assert.Equal(lives[0], first.Life);
            Assert.NotEqual(lives[2], third.Life);
            await AssertReadableAsync(cluster, "on");
        });
    }

    [Fact]
    public async Task A_former_primary_that_differs_from_the_leader_is_kept_or_cloned_but_never_rewound()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2, Witness = true });
        LeaveChecksumsOff(cluster);
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            (TestNode first, TestNode second) = (await cluster.PrimaryAsync(), await cluster.ReplicaAsync());
            await first.SqlAsync(Fill);
            string life = first.Life;
            await FailOverToChangedAsync(cluster, first, second, "--enable");
            await Wait.UntilAsync($"{first.Name} to be refused or rewound", async () =>
                await first.HasProblemAsync("rejoin.rewind-failed") || first.Life != life);
            Assert.Equal(life, first.Life);
            Assert.Contains("data_checksums", (await first.GetAsync("/patroni")).Body);

            await cluster.ConfigureAsync("""{"postgresql": {"remove_data_directory_on_diverged_timelines": true}}""");
            await cluster.WholeAsync();
            await AssertReadableAsync(cluster, "on");

            await FailOverToChangedAsync(cluster, second, first, "--disable");
            await cluster.WholeAsync();
            await AssertReadableAsync(cluster, "off");
            Assert.Empty(Directory.GetFiles(second.DataDirectory + ".agent", "pg_rewind.log"));
        });
    }

    private static void LeaveChecksumsOff(TestCluster cluster)
    {
        JsonArray options = cluster.Document["bootstrap"]!["initdb"]!.AsArray();
        options[^1] = "no-data-checksums";
        cluster.WriteFile();
    }

    /// <summary>Runs steps of the page for a member.</summary>
    private static async Task FollowAsync(TestCluster cluster, TestNode member, RunbookStep[] steps)
    {
        using var product = new ProductOnPath("patroni-raft");
        foreach (RunbookStep step in steps)
        {
            string command = step.Command.Replace("node3", member.Name).Replace(" main ", $" {TestCluster.Scope} -c {cluster.File} ")
                .Replace("/usr/lib/postgresql/15/bin", cluster.Programs(15)).Replace("DATA_DIR", member.DataDirectory);
            (int code, string output, string? difference) = await RunbookRunner.StepAsync(step with { Command = command }, product);
            Assert.True(code == 0 && difference is null, $"'{command}' ended with {code}: {difference}\n{output}");
        }
        await cluster.ReadyAsync();
    }

    private static async Task AssertUpgradeRefusedAsync(TestCluster cluster, TestNode differing)
    {
        TestNode primary = await cluster.PrimaryAsync();
        int postmaster = primary.PostmasterId();
        Printed printed = await cluster.UpgradeAsync(null, "--to", "17");
        Assert.Equal(postmaster, primary.PostmasterId());
        Assert.Matches($"{differing.Name}: .*data_checksums", printed.Error);
        await cluster.AllRunAsync(15);
    }

    private static async Task<string[]> ChecksumWarningsAsync(TestCluster cluster) =>
    [
        .. from finding in JsonNode.Parse((await cluster.CommandAsync("doctor", "-f", "json")).Output)!.AsArray()
           where (string?)finding["check"] == "checksums" && (string?)finding["status"] != "ok"
           select (string)finding["message"]!,
    ];

    /// <summary>Leaves the former primary with WAL that the new one lacks, and starts its agent again.</summary>
    private static async Task FailOverToChangedAsync(TestCluster cluster, TestNode primary, TestNode standby, string change)
    {
        // A checkpoint leaves pages that pg_rewind would not copy.
        await primary.SqlAsync("CHECKPOINT");
        await cluster.CaughtUpAsync();
        await cluster.CommandAsync("fence", standby.Name, "--force");
        await Wait.UntilAsync($"{standby.Name} to stop", () => standby.PostgresProcesses.Count == 0);
        await PostgresByHand.ToolAsync(cluster, "pg_checksums", change, "--no-sync", "-D", standby.DataDirectory);
        await primary.SqlAsync("INSERT INTO kept VALUES (0)");
        primary.Crash();
        await Wait.UntilAsync("the end of the fence", async () => (await cluster.CommandAsync("unfence", standby.Name)).ExitCode == 0);
        await cluster.OtherPrimaryAsync(primary);
        primary.Start();
    }

    private static async Task AssertReadableAsync(TestCluster cluster, string checksums)
    {
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes)
        {
            Assert.Equal(checksums, await node.SqlAsync<string>("SHOW data_checksums"));
            Assert.Equal(10000, await node.SqlAsync<long>("SELECT count(*) FROM kept"));
        }
    }
}
