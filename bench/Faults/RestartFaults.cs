namespace Patroni.Raft.Bench.Faults;

/// <summary>All nodes restart. The clock starts when they return.</summary>
internal static class RestartFaults
{
    public static IEnumerable<Fault> Rows =>
    [
        new("subtransactions", "Power cut with 100 open subtransactions; the primary returns 15 s after the standbys", SubtransactionsAsync),
        new("foreign-history", "Restart with the history file of a trial restore in the archive", ForeignHistoryAsync)
        {
            Postgresql = """{"recovery_conf": {"restore_command": "cp $SHARED/%f %p && touch $SHARED/restored"}}""",
        },
        new("late-mount", "Power cut; the data volumes are mounted 20 s after the agents start", MountLateAsync) { Prepare = CreateVolumes },
        new("empty-lock-file", "Power cut that leaves `postmaster.pid` empty on all nodes", EmptyLockFilesAsync),
    ];

    private static async Task SubtransactionsAsync(Trial trial)
    {
        await trial.HoldAsync(trial.Primary, "BEGIN;" + string.Concat(Enumerable.Repeat($"SAVEPOINT s; {FaultClient.Insert(0)};", 100)));
        await trial.Primary.SqlAsync("CHECKPOINT");
        await trial.ReplayedAsync();
        foreach (var node in trial.Standbys)
        {
            await node.SqlAsync("CHECKPOINT");
            var redo = (string)(await node.SqlAsync("SELECT redo_lsn::text FROM pg_control_checkpoint()"))!;
            var wal = await Shell.RunAsync(trial.Program("pg_waldump"), ["-p", node.DataDirectory, "-s", redo, "-r", "Standby"]);
            Trial.Require(wal.Output.Split('\n').FirstOrDefault(line => line.Contains("RUNNING_XACTS"))?.Contains("subxid ov") == true,
                $"the recovery of {node.Name} starts with an overflowed snapshot");
        }

        trial.Cluster.Crash();
        trial.Begin();
        trial.Cluster.Start(except: trial.Primary);
        await Task.Delay(TimeSpan.FromSeconds(15));
        trial.Cluster.StartAgent(trial.Primary);
    }

    private static async Task ForeignHistoryAsync(Trial trial)
    {
        var fork = await trial.Primary.SqlAsync("SELECT pg_current_wal_insert_lsn()::text");
        await trial.Primary.SqlAsync("CREATE TABLE after_the_trial (); CHECKPOINT");
        await trial.ReplayedAsync();
        await File.WriteAllTextAsync(trial.Shared("00000002.history"), $"1\t{fork}\tno recovery target specified\n");
        await trial.Cluster.StopAgentsAsync();
        trial.Begin();
        foreach (var node in trial.Cluster.Nodes) trial.Cluster.StartAgent(node);
        await Wait.UntilAsync("the history file to be restored", () => File.Exists(trial.Shared("restored")), Trial.WatchSeconds);
    }

    private static async Task MountLateAsync(Trial trial)
    {
        CrashAndUnmount(trial);
        Trial.Require(trial.Cluster.Nodes.All(node => Directory.GetFileSystemEntries(node.DataDirectory) is []), "empty mount points");
        trial.Cluster.Start();
        await Task.Delay(TimeSpan.FromSeconds(20));
        trial.Begin();
        Mount(trial);
    }

    private static Task EmptyLockFilesAsync(Trial trial)
    {
        trial.Cluster.Crash();
        foreach (var node in trial.Cluster.Nodes)
        {
            Trial.Require(ProcessControl.PostmasterOf(node.DataDirectory) is not null, "no clean shutdown");
            File.WriteAllText(Path.Combine(node.DataDirectory, "postmaster.pid"), "");
        }

        trial.Begin();
        trial.Cluster.Start();
        return Task.CompletedTask;
    }

    private static void CreateVolumes(Trial trial)
    {
        foreach (var node in trial.Cluster.Nodes) Shell.Run("mkdir", "-m", "700", Volume(node), node.DataDirectory);
        Mount(trial);
        trial.Defer(() => CrashAndUnmount(trial));
    }

    private static void Mount(Trial trial)
    {
        foreach (var node in trial.Cluster.Nodes)
        {
            // Patroni removes an empty data directory. systemd also creates a missing mount point.
            Directory.CreateDirectory(node.DataDirectory);
            Shell.Run("mount", "--bind", Volume(node), node.DataDirectory);
        }
    }

    private static void CrashAndUnmount(Trial trial)
    {
        trial.Cluster.Crash();
        foreach (var node in trial.Cluster.Nodes) Shell.Can("umount", "--lazy", node.DataDirectory);
    }

    private static string Volume(NodeAddress node) => Path.Combine(node.Directory, "volume");
}
