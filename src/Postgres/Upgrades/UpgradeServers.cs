using System.Collections.Concurrent;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>The private servers of pg_upgrade and of its rehearsal.</summary>
internal sealed class UpgradeServers(params string[] directories)
{
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(20), StopPoll = TimeSpan.FromMilliseconds(20);
    private readonly ConcurrentDictionary<int, ProcessActivity> activities = new();

    /// <summary>Keeps the user's background workers, login triggers and login hooks from running. No standby would get their writes.</summary>
    public static string QuietOptions(int major) =>
        "-c max_worker_processes=0 -c session_preload_libraries= -c local_preload_libraries=" + (major >= 17 ? " -c event_triggers=off" : "");

    /// <summary>A tool is idle while a server runs a long statement, and the servers are not its descendants.</summary>
    public bool AreWorking() => directories.Select(PostmasterPidFile.Read).OfType<PostmasterPidFile>()
        .Any(file => activities.GetOrAdd(file.Pid, static pid => new(pid, isServer: true)).HasAdvanced() || HasWorkingSession(file.Pid));

    /// <summary>The error for a scratch server that <see cref="StopAsync"/> could not end.</summary>
    public static IOException NotStopped(string dataDir) =>
        new($"the scratch server in {dataDir} makes no progress in its shutdown. Check the disk, or run 'pg_ctl stop -m immediate -D {dataDir}'");

    /// <summary>Gives the server of a directory a fast shutdown, and waits while it makes progress. Returns whether it has ended.</summary>
    public static async Task<bool> StopAsync(string dataDir)
    {
        ProcessActivity? activity = null;
        for (long advancedMs = BootClock.NowMs; BootClock.NowMs - advancedMs < StopLimit.TotalMilliseconds; await Task.Delay(StopPoll))
        {
            InstanceProcess[] found = [.. InstanceProcesses.Scan(dataDir).All.Where(static process => process.IsServer)];
            if (PostmasterPidFile.Read(dataDir) is not { } file || found.All(server => server.Pid != file.Pid)) return true;
            if (file.State != PostmasterState.Stopping) Libc.Kill(file.Pid, Libc.SigInt);
            if ((activity ??= new(file.Pid, isServer: true)).HasAdvanced()) advancedMs = BootClock.NowMs;
        }
        return false;
    }

    /// <summary>The activity of a whole server ignores a session that only computes for long, as a query of large catalogs does.</summary>
    private bool HasWorkingSession(int postmaster) => ProcFs.ChildrenOf(postmaster)
        .Where(static pid => ProcFs.CommandLineOf(pid)?.Contains(" [local]", StringComparison.Ordinal) == true)
        .Any(session => activities.GetOrAdd(session, static pid => new(pid, isServer: false)).HasAdvanced());
}
