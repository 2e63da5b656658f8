using System.Text.Json.Nodes;
using Patroni.Raft.Postgres.Upgrades;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Helps with a cluster whose major version changes, and whose directories therefore move.</summary>
internal static class UpgradedCluster
{
    /// <summary>A cluster that is not started yet. The programs of all versions lie side by side, as Debian's do.</summary>
    /// <param name="dataDir">The data directory below a node's directory.</param>
    public static async Task<TestCluster> CreateAsync(ClusterOptions options, int from, int to, string dataDir)
    {
        var cluster = new TestCluster(options);
        foreach (int major in new[] { from, to })
        {
            Directory.CreateDirectory(Path.GetDirectoryName(cluster.Programs(major))!);
            Directory.CreateSymbolicLink(cluster.Programs(major), await OtherPostgres.BinariesAsync(major));
        }
        cluster.Document["postgresql"]!["bin_dir"] = cluster.Programs(from);
        foreach (TestNode node in cluster.DataNodes) cluster.Section(node)["data_dir"] = node.DataDirectory = Path.Combine(node.Directory, dataDir);
        cluster.WriteFile();
        return cluster;
    }

    public static string Programs(this TestCluster cluster, int major) => Path.Combine(cluster.Root, "postgresql", $"{major}", "bin");

    public static JsonNode Section(this TestCluster cluster, TestNode node) => cluster.Document["nodes"]![node.Name]!["postgresql"]!;

    /// <summary>Forms the cluster, and runs a scenario. Without synchronous mode, node1 is the primary.</summary>
    public static Task FormAndRunAsync(this TestCluster cluster, Func<Task> scenario) => cluster.RunAsync(async () =>
    {
        try
        {
            await cluster.FormAsync();
            if (cluster.Document["bootstrap"]!["dcs"]!["synchronous_mode"]?.ToString() is null or "false"
                && await cluster.PrimaryAsync() != cluster.Nodes[0])
                await cluster.SwitchOverAsync();
            await cluster.ReadyAsync();
            await scenario();
        }
        finally
        {
            cluster.FindData();
        }
    });

    /// <summary>Waits until every member streams, and an operation can begin.</summary>
    public static async Task ReadyAsync(this TestCluster cluster)
    {
        await cluster.WholeAsync();
        await Wait.UntilAsync("operations to be available", async () => (await cluster.WhereAsync(static async node =>
            (await node.GetAsync("/operations")).Json is { } list && (bool)list["available"]!
            && list["operations"]!.AsArray().All(static one => (string?)one!["status"] != "running"))).Length == cluster.Nodes.Count);
        cluster.FindData();
    }

    /// <summary>Follows the data directories to their present paths. The cluster's file keeps the first ones.</summary>
    public static void FindData(this TestCluster cluster)
    {
        foreach (TestNode node in cluster.DataNodes)
        {
            string configured = cluster.Section(node)["data_dir"]!.ToString();
            node.DataDirectory = UpgradeRecord.Read(node.RaftDirectory, configured).Map(configured);
        }
    }

    public static async Task<Printed> UpgradeAsync(this TestCluster cluster, int? exitCode, params string[] arguments)
    {
        Printed printed = await Product.RunAsync(cluster.Root, ["upgrade", .. arguments, "--force", "-c", cluster.File], 600);
        cluster.FindData();
        Assert.True(exitCode is null || printed.ExitCode == exitCode, printed.ToString());
        return printed;
    }

    /// <summary>Creates the tablespace <c>space</c>, at another location on each node.</summary>
    public static async Task CreateTablespaceAsync(this TestCluster cluster, Func<TestNode, string> location)
    {
        // The servers resolve this path to a directory of their own. The links then get the real paths.
        foreach (TestNode node in cluster.DataNodes)
            Directory.CreateSymbolicLink(Path.Combine(node.DataDirectory, "space"), Directory.CreateDirectory(location(node)).FullName);
        await (await cluster.PrimaryAsync()).SqlAsync("CREATE TABLESPACE space LOCATION '/proc/self/cwd/space'");
        await cluster.CaughtUpAsync();
        foreach (TestNode node in cluster.DataNodes)
        {
            await Shell.MustAsync("ln", ["-sfn", location(node), Directory.GetFileSystemEntries(Path.Combine(node.DataDirectory, "pg_tblspc")).Single()]);
            File.Delete(Path.Combine(node.DataDirectory, "space"));
        }
    }

    public static async Task<int?> MajorAsync(this TestNode node) =>
        await node.TrySqlAsync("SELECT current_setting('server_version_num')::int / 10000") as int?;

    public static async Task AllRunAsync(this TestCluster cluster, int major)
    {
        await cluster.ReadyAsync();
        foreach (TestNode node in cluster.DataNodes) Assert.Equal(major, await node.MajorAsync());
    }

    /// <summary>The working directories and the directories that were set aside.</summary>
    public static string[] Leftovers(this TestCluster cluster) =>
    [
        .. Directory.EnumerateDirectories(cluster.Root, "*.*",
            new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint })
            .Where(static path => path.EndsWith(".upgrade", StringComparison.Ordinal) || Path.GetFileName(path).Contains(".old-", StringComparison.Ordinal)),
    ];
}
