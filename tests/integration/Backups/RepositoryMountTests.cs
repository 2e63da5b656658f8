using System.Security.Cryptography;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Backups;

/// <summary>A repository on a file system of its own, in a cluster with a hand-written file.</summary>
public sealed class RepositoryMountTests
{
    [Fact]
    public async Task An_unshared_directory_is_refused_and_a_full_disk_fails_only_the_backup()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2 });
        using var mounts = new MountNamespace();
        string repository = Directory.CreateDirectory(Path.Combine(cluster.Root, "repository")).FullName;
        await mounts.MountMemoryAsync(repository, megabytes: 64);
        cluster.Nodes[0].Prefix = mounts.Prefix;
        cluster.Document["bootstrap"]!["dcs"]!["postgresql"]!["parameters"]!["archive_mode"] = "on";
        cluster.WriteFile();
        await cluster.FormAndRunAsync(async () =>
        {
            string[] setup = ["backup", "setup", "--repo", repository, "--name", cluster.Nodes[0].Name];
            Assert.Contains("is not visible", (await cluster.CommandAsync(setup)).Error);
            Assert.Null((await cluster.Nodes[0].GetAsync("/config")).Json!["backup"]);

            cluster.Nodes[1].SignalAgent(ProcessControl.SigTerm);
            await cluster.Nodes[1].AgentExitAsync();
            cluster.Nodes[1].Prefix = mounts.Prefix;
            cluster.Nodes[1].Start();
            await cluster.WholeAsync();
            Assert.Contains("succeeded", $"{await cluster.CommandAsync(setup)}");
            // A scheduled run would compete with the commands below.
            await cluster.ConfigureAsync("""{"backup": {"schedule": null, "full_schedule": null, "verify_schedule": null}}""");

            await Shell.RunAsync("env", [.. mounts.Prefix, "cp", "/dev/zero", $"{repository}/filler"]);
            Assert.Contains("free space", (await cluster.CommandAsync("backup", "now")).Error);
            await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLE written_meanwhile ()");
            await Shell.MustAsync("env", [.. mounts.Prefix, "rm", $"{repository}/filler"]);
            Assert.Contains("succeeded", $"{await cluster.CommandAsync("backup", "verify")}");

            // The manual's remedy must work without a free byte.
            Assert.Contains("succeeded", $"{await cluster.CommandAsync("backup", "now", "--full")}");
            await Shell.RunAsync("env", [.. mounts.Prefix, "cp", "/dev/zero", $"{repository}/filler"]);
            Assert.Contains("Deleted", $"{await cluster.CommandAsync("backup", "expire", "--keep", "1", "--force")}");
            await Shell.MustAsync("env", [.. mounts.Prefix, "rm", $"{repository}/filler"]);

            // The next full backup does not fit. A table would fill the repository with its WAL first.
            TestNode primary = await cluster.PrimaryAsync();
            await File.WriteAllBytesAsync(Path.Combine(primary.DataDirectory, "large"), RandomNumberGenerator.GetBytes(64 << 20));
            Assert.Contains("pgBackRest failed", (await cluster.CommandAsync("backup", "now", "--full")).Error);
            var stored = await Shell.RunAsync("env", [.. mounts.Prefix, "find", repository, "-type", "d", "-name", "*-*F"]);
            Assert.Single(stored.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries));
            Assert.Contains("succeeded", $"{await cluster.CommandAsync("backup", "verify")}");
        });
    }
}
