using Npgsql;

namespace Patroni.Raft.Bench.Faults;

/// <summary>The primary runs but does not serve.</summary>
internal static class StallFaults
{
    public static IEnumerable<Fault> Rows =>
    [
        new("stopped", "SIGSTOP to all PostgreSQL processes of the primary", StopAllAsync),
        new("stopped-sync", "The same in synchronous mode", StopAllAsync) { IsSynchronous = true },
        new("postmaster-stopped", "SIGSTOP to the postmaster only", StopPostmasterAsync),
        new("smart-shutdown", "SIGTERM to the postmaster", SmartShutdownAsync),
        new("unreachable", "A firewall drops packets to the primary's PostgreSQL port", BlockPortAsync),
        new("unreachable-sync", "The same in synchronous mode", BlockPortAsync) { IsSynchronous = true },
        new("tablespace", "The file system of a tablespace is frozen on the primary", FreezeTablespaceAsync),
        new("crash-loop", "A process of the primary is killed every 1.4 s", CrashLoopAsync),
        new("paused-replay", "The synchronous standby pauses replay under `remote_apply`", PauseReplayAsync)
        {
            IsSynchronous = true,
            Postgresql = """{"parameters": {"synchronous_commit": "remote_apply"}}""",
        },
        new("standby-leader", "Only the standby leader is cut off from the remote primary", CutStandbyLeaderAsync)
        {
            IsStandbyCluster = true,
        },
    ];

    public static Task StopAllAsync(Trial trial)
    {
        Processes.Stop(Postmaster(trial));
        foreach (var process in ProcessControl.WorkingIn(trial.Primary.DataDirectory)) Processes.Stop(process);
        return BeginHangAsync(trial);
    }

    public static Task BlockPortAsync(Trial trial)
    {
        trial.Cluster.Network.BlockPort(trial.Cluster.NumberOf(trial.Primary), trial.Primary.PostgresPort);
        return BeginHangAsync(trial);
    }

    private static Task StopPostmasterAsync(Trial trial)
    {
        Processes.Stop(Postmaster(trial));
        return BeginHangAsync(trial);
    }

    private static Task SmartShutdownAsync(Trial trial)
    {
        ProcessControl.Signal(Postmaster(trial), ProcessControl.SigTerm);
        trial.Begin();
        return Wait.UntilAsync("the primary to refuse connections", async () =>
            await Sql.ErrorOfAsync(trial.Primary.SqlAsync("SELECT 1")) is PostgresException { SqlState: PostgresErrorCodes.CannotConnectNow }, 10);
    }

    private static async Task FreezeTablespaceAsync(Trial trial)
    {
        string disk = Path.GetFullPath($"disk-{trial.System}"), location = Path.Combine(disk, "tablespace");
        Trial.Require(Directory.Exists(location), "the disk of bench/freezer, which needs root and a loop device");
        // Nodes on one machine cannot share a location, so only the primary's tablespace is moved to the disk.
        var session = await trial.HoldAsync(trial.Primary, "SET allow_in_place_tablespaces = on");
        await session.SqlAsync("CREATE TABLESPACE frozen LOCATION ''");
        var link = Directory.GetDirectories(Path.Combine(trial.Primary.DataDirectory, "pg_tblspc")).Single();
        await Shell.MustAsync("cp", "-rT", link, location);
        Directory.Delete(link, recursive: true);
        File.CreateSymbolicLink(link, location);
        // Each row takes a new page, so that every insert needs the disk.
        await session.SqlAsync("ALTER TABLE written ADD pad char(1000) DEFAULT '', SET (fillfactor = 10), SET TABLESPACE frozen");
        await session.SqlAsync(FaultClient.Insert(0));
        await trial.ReplayedAsync();
        trial.DeferAsync(async () =>
        {
            File.Delete(disk + ".freeze");
            await Wait.UntilAsync("the disk to thaw", () => !File.Exists(disk + ".frozen"));
        });
        await File.WriteAllTextAsync(disk + ".freeze", "");
        await Wait.UntilAsync("the disk to freeze", () => File.Exists(disk + ".frozen"));
        await BeginHangAsync(trial);
    }

    private static Task CrashLoopAsync(Trial trial)
    {
        trial.Begin();
        trial.Continue(async cancellation =>
        {
            using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.4));
            do
            {
                // Only a primary that has finished its recovery has a WAL writer.
                var writers = ProcessControl.Where(id => File.ReadAllText($"/proc/{id}/cmdline").Contains(": walwriter"));
                foreach (var writer in writers.Intersect(ProcessControl.WorkingIn(trial.Primary.DataDirectory)))
                {
                    Processes.Kill(writer);
                    trial.Client.Interrupt(trial.Primary);
                }
            }
            while (await timer.WaitForNextTickAsync(cancellation));
        });
        return Wait.UntilAsync("three crashes", () =>
            File.ReadLines(trial.Primary.PostgresLog).Count(line => line.Contains("terminated by signal 9")) >= 3, Trial.WatchSeconds);
    }

    private static async Task PauseReplayAsync(Trial trial)
    {
        await trial.Standby.SqlAsync("SELECT pg_wal_replay_pause()");
        trial.Begin();
        Trial.Require(await trial.Primary.SqlAsync("SHOW synchronous_commit") is "remote_apply", "remote_apply");
        // Patroni resumes replay in its next cycle, which can come before the client's next commit.
        await Wait.UntilAsync("paused replay with WAL to apply", async () => await trial.Standby.SqlAsync(
            "SELECT pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn() FROM pg_wal_replay_pause()") is true);
    }

    private static async Task CutStandbyLeaderAsync(Trial trial)
    {
        var remote = trial.Remote!.Nodes[0];
        await Shell.MustAsync("nsenter", trial.Remote.Network.Inside(1, "ip", "route", "add", "blackhole", trial.Primary.Host));
        trial.Begin();
        bool Reaches(NodeAddress node) => trial.Cluster.Network.Reaches(trial.Cluster.NumberOf(node), remote.Host, remote.PostgresPort);
        Trial.Require(!Reaches(trial.Primary) && trial.Standbys.All(Reaches), "only the standby leader is cut off");
    }

    private static async Task BeginHangAsync(Trial trial)
    {
        trial.Begin();
        var error = await Sql.ErrorOfAsync(trial.Primary.SqlAsync(FaultClient.Insert(0), FaultClient.TimeoutSeconds));
        Trial.Require(error is TimeoutException or { InnerException: TimeoutException }, $"a timeout, not {error?.Message ?? "a commit"}");
    }

    private static int Postmaster(Trial trial) => ProcessControl.PostmasterOf(trial.Primary.DataDirectory)!.Value;
}
