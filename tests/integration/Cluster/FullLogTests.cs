using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>The log of PostgreSQL fills the data volume.</summary>
public sealed class FullLogTests
{
    [Fact]
    public async Task Warning_names_the_log_directory_and_ends_when_the_files_are_deleted()
    {
        using var mounts = new MountNamespace();
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 1 });
        TestNode node = cluster.Nodes[0];
        string volume = Directory.CreateDirectory(Path.Combine(node.Directory, "volume")).FullName;
        await mounts.MountMemoryAsync(volume, megabytes: 320);
        node.Prefix = mounts.Prefix;
        cluster.Section(node)["data_dir"] = node.DataDirectory = Path.Combine(volume, "data");
        JsonNode parameters = cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!;
        (parameters["logging_collector"], parameters["log_directory"], parameters["log_rotation_size"]) = ("on", "chatter", "10MB");
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            string logs = Path.Combine(node.DataDirectory, "chatter"), inside = $"/proc/{node.AgentId}/root";
            // 26 MiB is less than a tenth of the volume, and more than a full volume has.
            long megabytes = (new DriveInfo(inside + volume).AvailableFreeSpace >> 20) - 26;
            await node.SqlAsync($"""
                SET log_error_verbosity = terse; SET log_min_error_statement = panic;
                DO $$ BEGIN FOR i IN 1..{megabytes} LOOP RAISE LOG '%', repeat('x', 1 << 20); END LOOP; END $$
                """);
            await Wait.UntilAsync("a warning about the logs", async () => (await node.GetAsync("/patroni")).Json?["raft"]?["problems"]?.AsArray()
                .Any(problem => (string?)problem!["code"] == "disk.low" && $"{problem["message"]}".Contains(logs, StringComparison.Ordinal)) == true);

            Array.ForEach(Directory.GetFiles(inside + logs), File.Delete);
            await Wait.UntilAsync("the end of the warning", async () => !await node.HasProblemAsync("disk.low"));
        });
    }
}
