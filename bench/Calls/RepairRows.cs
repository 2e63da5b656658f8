using Patroni.Raft.Postgres.Directories;
using static Patroni.Raft.Bench.Calls.CallRow;

namespace Patroni.Raft.Bench.Calls;

/// <summary>The calls that replace the data of a node or of the cluster.</summary>
internal static class RepairRows
{
    private const string HasMistake = "SELECT to_regclass('mistake') IS NOT NULL";

    public static CallRow[][] Nodes { get; } =
    [
        [
            new("run (a crashed primary, with pg_rewind)", Holds(WasRewoundAsync))
            {
                Prepare = CrashWithOwnWalAsync, Work = static cluster => StartAsync(cluster, cluster.Primary),
            },
        ],
        [
            new("reinit main STANDBY --force --wait", Holds(static async cluster =>
                await cluster.Standby.StreamsAsync() && IncarnationOf(cluster.Standby) != cluster.Fill("INCARNATION")))
            {
                Prepare = static cluster =>
                {
                    cluster.Placeholders["INCARNATION"] = IncarnationOf(cluster.Standby);
                    // A copy from the repository needs the segment in which the timeline began, so that must be archived.
                    return cluster.Profile.SwitchWalAsync(1);
                },
                Routes = ["POST /reinitialize"],
            },
        ],
        [
            new("raft remove node4 --postgres-is-stopped --force", Shows("/raft/members", "node4", isPresent: false))
            {
                Prepare = static cluster => EraseAsync(cluster.Profile.ReadReplica), Routes = ["DELETE /raft/members/{member}"],
            },
            new("token", static (cluster, output) => Task.FromResult((cluster.Placeholders["TOKEN"] = output.Trim()).Length > 0))
            {
                Routes = ["POST /raft/tokens"],
            },
            new("join --no-start", Holds(static cluster => Task.FromResult(File.Exists(cluster.Profile.ReadReplica.ClusterFile))))
            {
                Elsewhere = static cluster => SetUp(cluster, cluster.Profile.ReadReplica, "join TOKEN"),
                Routes = ["GET /raft/keys/{fingerprint}", "POST /raft/enrollment"],
            },
            new("run (a new node, with a clone)", Holds(static cluster => HasAllDatabasesAsync(cluster, cluster.Profile.ReadReplica)))
            {
                Work = static async cluster =>
                {
                    HarnessNode node = cluster.Profile.ReadReplica;
                    await new InitAndJoin(cluster.Aged.Hosts, cluster.Aged.Options).StartAsync(node, "west", [], null);
                    return await StartAsync(cluster, node);
                },
                Routes = ["POST /raft/join/non-voter"],
            },
        ],
    ];

    public static CallRow[] Restore { get; } =
    [
        new("restore --to-name before --force", Prints("psql")) { Prepare = MakeMistakeAsync },
        new("restore --accept --force", Holds(static async cluster => !await cluster.Primary.SqlAsync<bool>(HasMistake))),
    ];

    /// <summary>Ends the cluster, so it is the last scenario.</summary>
    public static CallRow[] Rebuild { get; } =
    [
        new("init main --from-repo REPOSITORY --no-start", Holds(static cluster => Task.FromResult(File.Exists(cluster.Primary.ClusterFile))))
        {
            Prepare = static async cluster =>
            {
                await cluster.RunAsync("stop-cluster --force");
                await Task.WhenAll(cluster.Profile.Nodes.Select(EraseAsync));
            },
            Elsewhere = static cluster => SetUp(cluster, cluster.Primary, "init main --from-repo REPOSITORY"),
        },
        new("run (a new cluster, from the repository)", Prints("Leader"))
        {
            Work = static cluster =>
            {
                cluster.Primary.Start();
                return Wait.ForAsync("the new primary", async () => await IsPrimaryAsync(cluster) ? "Leader" : null, cluster.Profile.Deadline, pauseMs: 250);
            },
        },
    ];

    /// <summary>The new cluster has other certificates and passwords, so the question goes through its socket.</summary>
    private static async Task<bool> IsPrimaryAsync(CallCluster cluster) => (await PsqlAsync(cluster, cluster.Primary,
        $"SELECT NOT pg_is_in_recovery() AND count(*) = {cluster.Sizes.Databases} FROM pg_database WHERE datname ~ '^app'")).Output == "t\n";

    private static async Task<Printed> PsqlAsync(CallCluster cluster, HarnessNode node, string sql)
    {
        string file = Path.Combine(node.DataDirectory, "postmaster.pid");
        string sockets = File.Exists(file) ? File.ReadLines(file).ElementAtOrDefault(4) ?? "" : "";
        if (sockets.Length == 0) return new(1, "", $"PostgreSQL on {node.Name} has no socket.");
        return await Shell.RunAsync(Path.Combine(cluster.Aged.Hosts.PostgresBinaries, "psql"), ["-XAtwq", "-U", "postgres", "-h", sockets, "-c", sql]);
    }

    private static (HarnessNode, string[]) SetUp(CallCluster cluster, HarnessNode node, string verb) => (node,
    [
        .. cluster.Words(verb), "--no-start", "--name", node.Name, "--address", node.Address, "--file", node.ClusterFile,
        "--raft-dir", node.RaftDirectory, "--data-dir", node.DataDirectory, "--bin-dir", cluster.Aged.Hosts.PostgresBinaries,
    ]);

    private static async Task<string> StartAsync(CallCluster cluster, HarnessNode node)
    {
        node.Start();
        await Wait.UntilAsync($"{node.Name} to stream", () => node.StreamsAsync(), ProductionProfile.Patience);
        return cluster.Fill("PRIMARY");
    }

    private static async Task EraseAsync(HarnessNode node)
    {
        node.SignalAgent(ProcessControl.SigTerm);
        await node.AgentExitAsync();
        node.KillGuard();
        // The tablespace's directory is mounted, so it stays.
        await Shell.MustAsync("rm", ["-rf", node.ClusterFile, node.DataDirectory, node.RaftDirectory,
            .. Directory.GetFileSystemEntries(node.DataDirectory + "-tablespace")]);
    }

    private static async Task CrashWithOwnWalAsync(CallCluster cluster)
    {
        HarnessNode primary = cluster.Primary;
        int number = cluster.Profile.Nodes.ToList().IndexOf(primary) + 1;
        cluster.Aged.Hosts.Network.Unplug(number);
        Printed written = await PsqlAsync(cluster, primary, "SET synchronous_commit = local; CREATE TABLE diverged ()");
        if (written.ExitCode != 0) throw new InvalidOperationException($"{written}");
        cluster.Aged.Hosts.Lose(primary);
        await primary.AgentExitAsync();
        await cluster.Profile.SettleAsync(absent: primary);
        cluster.Aged.Hosts.Network.Plug(number);
    }

    /// <summary>A clone would have the same effect on the data, but leaves no log of pg_rewind.</summary>
    private static async Task<bool> WasRewoundAsync(CallCluster cluster) =>
        await cluster.Primary.SqlAsync<bool>("SELECT to_regclass('diverged') IS NULL")
        && Directory.EnumerateFiles(cluster.Primary.Directory, "pg_rewind.log", SearchOption.AllDirectories)
            .Any(log => File.GetLastWriteTimeUtc(log) > cluster.Began && File.ReadAllText(log).Contains("Done!", StringComparison.Ordinal));

    private static async Task MakeMistakeAsync(CallCluster cluster)
    {
        // A restore renames the directory of each tablespace, and that of the profile is a mount point.
        await cluster.Primary.SqlAsync("ALTER TABLE pages SET TABLESPACE pg_default; ALTER INDEX pages_pkey SET TABLESPACE pg_default");
        await cluster.Primary.SqlAsync("DROP TABLESPACE slow");
        await cluster.RunAsync("backup now");
        await cluster.Primary.SqlAsync("SELECT 1 FROM pg_create_restore_point('before')");
        await cluster.Primary.SqlAsync("CREATE TABLE mistake ()");
    }

    private static async Task<bool> HasAllDatabasesAsync(CallCluster cluster, HarnessNode node) =>
        await node.SqlAsync<long>("SELECT count(*) FROM pg_database WHERE datname ~ '^app'") == cluster.Sizes.Databases;

    private static string IncarnationOf(HarnessNode node) => File.ReadLines(Path.Combine(node.DataDirectory, DataIncarnation.FileName)).First();
}
