using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// In pause the agent ends and leaves PostgreSQL running. In a container that is impossible: the kernel kills every process when process 1 ends
/// (pid_namespaces(7)). Process 1 therefore shuts PostgreSQL down first.
/// </summary>
internal static class ContainerShutdown
{
    /// <summary>The grace period of the shipped manifest. The container runtime ends the wait earlier if its own period is shorter.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(300);

    /// <summary>Requests a fast shutdown of the postmasters in this PID namespace, and waits for them. Only process 1 may call it.</summary>
    internal static Task StopPostgresAsync(TextWriter log) =>
        Task.WhenAll(Directory.EnumerateDirectories("/proc").Select(entry => StopAsync(entry, log)));

    private static async Task StopAsync(string entry, TextWriter log)
    {
        // A postmaster works in its data directory, where postmaster.pid names it.
        if (!int.TryParse(Path.GetFileName(entry), out int pid) || PostmasterPidFile.Read($"{entry}/cwd")?.Pid != pid) return;
        using ProcessWatch? postmaster = ProcessWatch.TryOpen(pid);
        if (postmaster is null || postmaster.Signal(Libc.SigInt) != 0) return;
        await log.WriteLineAsync("Shutting down PostgreSQL, because its container is stopping. While the cluster is "
            + "paused, the next agent does not start PostgreSQL: run \"patroni-raft restart\" for this member, or "
            + "\"patroni-raft resume\".");
        if (await Task.WhenAny(postmaster.Exited, Task.Delay(Limit)) != postmaster.Exited)
            await log.WriteLineAsync($"PostgreSQL did not stop within {Limit.TotalSeconds} s and is killed with the container.");
    }
}
