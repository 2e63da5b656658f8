using System.Diagnostics;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Guard.Server;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Memory;

namespace Patroni.Raft.Guard.Client;

/// <summary>
/// Ends what agent and guard have left beside a PostgreSQL that somebody else manages from now on. An agent that came back to it would take it for its former
/// cluster's: it would kill a primary that it has no lease for, and the guard would hold a new group to the leases of the former one.
/// </summary>
public static class Departure
{
    private static readonly TimeSpan GuardLimit = TimeSpan.FromSeconds(5), RetryPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Ends the guard, and removes lease and marks. PostgreSQL is not touched.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="configDir">The directory of postgresql.conf.</param>
    /// <returns>Why nothing was changed; null when it was.</returns>
    /// <exception cref="IOException">A mark cannot be removed.</exception>
    /// <exception cref="UnauthorizedAccessException">They belong to another user.</exception>
    public static string? Leave(string dataDir, string configDir)
    {
        if (AgentLock.WhoHas(dataDir) is not null) return "an agent is still running for this data directory; pause the "
            + "cluster, then stop the agent";
        var files = new GuardFiles(dataDir);
        (GuardClient? guard, int? silent) = Find(files);
        using (guard)
        {
            if (guard is null && silent is null && InstanceLock.IsHeld(dataDir))
                return "the guard of this data directory is running but unreachable; run the command again as the agent's user";
            if (silent is { } pid) return $"the guard (process {pid}) does not respond";
            HeldLease? lease = guard is { Welcome: { IsArmed: true, Held: { } held } } ? held : new LeaseFile(files).Read();
            if (lease is { Unbounded: false } && lease.Permits(BootClock.NowMs) || guard is { Welcome.IsArmed: true } && lease is not { Unbounded: true })
                return "the cluster was not paused when the agent exited, so the guard will kill PostgreSQL when the "
                    + "lease expires; start the agent, pause the cluster, then stop the agent";
            guard?.Kill();
            if (guard?.WaitClosed(GuardLimit) == false) return $"the guard (process {guard.Pid}) could not be stopped";
        }

        files.Remove();
        string names = Path.Combine(configDir, SynchronousNames.FileName);
        // As long as postgresql.conf includes it, it says for whom commits wait. Whoever writes that file next does without.
        bool isIncluded = DurableFile.ReadOrNull(Path.Combine(configDir, "postgresql.conf"))?.Contains(SynchronousNames.FileName,
            StringComparison.Ordinal) == true;
        string[] own = Directory.Exists(dataDir) ? Directory.GetFiles(dataDir, "patroni.raft.*") : [];
        foreach (string mark in own.Append(Path.Combine(dataDir, OwnerFile.RelativePath)).Append(names))
            if (File.Exists(mark) && (mark != names || !isIncluded)) File.Delete(mark);
        return null;
    }

    /// <summary>The running guard. One whose place was lost, as a unit's runtime directory is when the unit ends, makes it anew within a second.</summary>
    private static (GuardClient? Guard, int? Silent) Find(GuardFiles files)
    {
        for (var clock = Stopwatch.StartNew(); ; Thread.Sleep(RetryPause), files.Follow())
        {
            (GuardClient? guard, int? silent) = GuardClient.Connect(files.Socket, GuardProgram.Version, GuardLimit, static _ => { }, static _ => { });
            if (guard is not null || silent is not null || !InstanceLock.IsHeld(files.DataDir) || clock.Elapsed > GuardLimit) return (guard, silent);
        }
    }
}
