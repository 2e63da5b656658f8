using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>After a power loss the agents start before their data volumes are mounted, and the volumes hold damaged lock files.</summary>
public sealed class LateMountTests
{
    [Fact]
    public async Task Cluster_starts_when_its_volumes_are_mounted_and_writes_nothing_below_a_mount_point()
    {
        using var mounts = new MountNamespace();
        await using var cluster = new TestCluster(new ClusterOptions { Ttl = 10, RetryTimeout = 3 });
        foreach (TestNode node in cluster.Nodes)
        {
            Directory.CreateDirectory(node.DataDirectory);
            Directory.CreateDirectory(Volume(node), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            await mounts.MountAsync(Volume(node), node.DataDirectory);
            node.Prefix = mounts.Prefix;
        }
        cluster.WriteFile();
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode first = await cluster.PrimaryAsync(), late = await cluster.ReplicaAsync();
            await first.SqlAsync("CREATE TABLE kept AS SELECT 1 AS id");
            await cluster.CaughtUpAsync();
            foreach (TestNode node in cluster.Nodes) node.KillAgent();
            foreach (TestNode node in cluster.Nodes)
            {
                node.Crash();
                await Wait.UntilAsync($"the processes of {node.Name} to end", () => node.PostgresProcesses.Count == 0);
                await mounts.UnmountAsync(node.DataDirectory);
                LeaveDamagedFiles(cluster, node, node == first ? "" : new string('\0', 100), isSocketLockIntact: node == late);
            }

            cluster.StartAll();
            foreach (TestNode node in cluster.Nodes) await NamesMountPointAsync(node);
            foreach (TestNode node in cluster.Nodes.Where(node => node != late)) await mounts.MountAsync(Volume(node), node.DataDirectory);
            TestNode primary = await cluster.PrimaryAsync();
            await primary.SqlAsync("INSERT INTO kept VALUES (2)");
            await Wait.UntilAsync("a replica to stream", async () => (await cluster.WhereAsync(static node => node.StreamsAsync())).Length > 0);
            await NamesMountPointAsync(late);

            await mounts.MountAsync(Volume(late), late.DataDirectory);
            await cluster.WholeAsync();
            await cluster.CaughtUpAsync();
            Assert.Equal(2L, await late.SqlAsync("SELECT count(*) FROM kept"));
            // The test is outside of the namespace, and sees what the mounts hide.
            Assert.All(cluster.Nodes, static node => Assert.Empty(Directory.GetFileSystemEntries(node.DataDirectory)));
            // The harness does not see postmaster.pid, and a killed server would leave its shared memory behind.
            foreach (TestNode node in cluster.Nodes) node.KillAgent();
            foreach (TestNode node in cluster.Nodes)
                if (ProcessControl.PostmasterOf(Volume(node)) is { } postmaster) ProcessControl.Signal(postmaster, ProcessControl.SigQuit);
            await Wait.UntilAsync("PostgreSQL to end", () => cluster.Nodes.All(static node => node.PostgresProcesses.Count == 0));
        });
    }

    private static string Volume(TestNode node) => Path.Combine(node.Directory, "volume");

    private static void LeaveDamagedFiles(TestCluster cluster, TestNode node, string content, bool isSocketLockIntact)
    {
        foreach (string file in (string[])["postmaster.pid", "postmaster.opts", "postgresql.conf.tmp", "patroni.raft.incarnation.tmp",
            "patroni.raft.following.tmp", "patroni.raft.promoting.tmp", "pg_dynshmem/patroni.raft.owner"])
            File.WriteAllText(Path.Combine(Volume(node), file), content);
        // After a reboot the process ID in an intact lock file may belong to another process.
        File.WriteAllText(Path.Combine(cluster.Root, $".s.PGSQL.{node.PostgresPort}.lock"),
            isSocketLockIntact ? $"{Environment.ProcessId}\n{node.DataDirectory}\n" : content);
    }

    private static Task NamesMountPointAsync(TestNode node) => Wait.UntilAsync($"{node.Name} to name its mount point", async () =>
        (await node.GetAsync("/patroni")).Json?["raft"]?["note"]?.ToString().Contains(node.DataDirectory, StringComparison.Ordinal) == true);
}
