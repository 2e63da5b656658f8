using System.Diagnostics;
using System.Globalization;

namespace Patroni.Raft.ChaosTests.Cluster;

/// <summary>Faults of one node that need more than a signal, and their undoing.</summary>
internal sealed partial class ChaosNode
{
    // Limits as they were, of the processes that got others.
    private readonly Dictionary<int, (string Resource, string Before)> limited = [];
    private Process? foreign;

    /// <summary>kill -9 of agent and guards as if in one instant: stopped first, so that neither can react to the end of the other.</summary>
    public void KillAgentAndGuard()
    {
        SignalAgentAndGuard(ProcessControl.SigStop);
        SignalAgentAndGuard(ProcessControl.SigKill);
        Agent?.WaitForExit();
    }

    public void SignalAgentAndGuard(int signal)
    {
        SignalAgent(signal);
        SignalGuard(signal);
    }

    /// <summary>The host goes down and comes up: no process is left, and nothing of what was in memory.</summary>
    public void Reboot()
    {
        KillAll();
        SharedMemory.Empty();
        RuntimeDisk.Empty();
        // A rebooted host has no process of that number. Here it may be a zombie that nobody reaps, and PostgreSQL would believe that it lives.
        if (!System.IO.Directory.Exists(DataDirectory)) return;
        File.Delete(Path.Combine(DataDirectory, "postmaster.pid"));
        File.Delete(Path.Combine(Directory, ".s.PGSQL.5432.lock"));
    }

    /// <summary>The power of a dead node's host fails; false when its disks cannot lose what was not flushed.</summary>
    public bool LosePower()
    {
        SharedMemory.Empty();
        RuntimeDisk.Empty();
        if (cluster.Options.HasRealReboots) File.WriteAllText(BootIdFile, $"{Guid.NewGuid()}\n");
        return DataDisk.LosePower() & RaftDisk.LosePower();
    }

    /// <summary>Starts PostgreSQL as an init system does that knows nothing of the agent.</summary>
    public void StartForeignPostgres()
    {
        if (IsWitness || !File.Exists(Path.Combine(DataDirectory, "PG_VERSION"))) return;
        foreign = Process.Start(Product.Prepare(cluster.Root, "/bin/sh", Shell.Logged(Path.Combine(cluster.Root, Name + ".foreign.log"),
        [
            .. Prefix, Path.Combine(cluster.PostgresBinaries, "postgres"), "-D", DataDirectory, "-c", "listen_addresses=*", "-c", "port=5432",
            "-c", $"unix_socket_directories={Directory}",
        ])));
    }

    /// <summary>Whether all guards stand still, and there is one.</summary>
    public bool GuardIsStopped => Guards is { Count: > 0 } guards && guards.All(id => State(id) is 'T');

    public bool PostgresRuns => Postmaster() is not null;

    /// <summary>Whether the PostgreSQL that <see cref="StartForeignPostgres"/> started runs.</summary>
    public bool ForeignPostgresRuns => foreign is { HasExited: false } started && Postmaster() == started.Id;

    /// <summary>Whether the disks in memory that hold lease and socket are full.</summary>
    public bool VolatileIsFull => new DriveInfo(SharedMemory.Path).AvailableFreeSpace == 0 && new DriveInfo(RuntimeDisk.Path).AvailableFreeSpace == 0;

    public void FillVolatile()
    {
        SharedMemory.Fill();
        RuntimeDisk.Fill();
    }

    /// <summary>The directories that the product made in the places for volatile files.</summary>
    public IReadOnlyList<string> VolatileEntries =>
        [.. System.IO.Directory.EnumerateDirectories(SharedMemory.Path, "patroni-raft*"),
            .. System.IO.Directory.EnumerateFileSystemEntries(RuntimeDisk.Path).Where(entry => entry != RuntimeDisk.Ballast)];

    /// <summary>Somebody cleans up: everything that the product keeps in volatile places is removed, at a running node.</summary>
    public void RemoveVolatile()
    {
        foreach (string entry in VolatileEntries)
        {
            try
            {
                if (System.IO.Directory.Exists(entry)) System.IO.Directory.Delete(entry, recursive: true);
                else File.Delete(entry);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The product made or removed a file meanwhile.
            }
        }
    }

    /// <summary>Agent and guards may open that many descriptors more than they have, if the numbers are dense; what is open stays open.</summary>
    public void LimitDescriptors(int more) => LimitAll("nofile", id => System.IO.Directory.EnumerateFileSystemEntries($"/proc/{id}/fd").Count() + more);

    /// <summary>Agent and guards may have that much memory of their own more than they have.</summary>
    public void LimitMemory(int moreBytes) => LimitAll("data", id => StatusKilobytes(id, "VmData:") * 1024 + moreBytes);

    /// <summary>How many processes live with a limit that a fault gave them.</summary>
    public int Limited => Processes().Count(limited.ContainsKey);

    public void LiftLimits()
    {
        IReadOnlyList<int> alive = Processes();
        foreach ((int id, (string resource, string before)) in limited)
            if (alive.Contains(id)) Shell.Can("prlimit", "--pid", id.ToString(CultureInfo.InvariantCulture), $"--{resource}={before}:");
        limited.Clear();
    }

    private void LimitAll(string resource, Func<int, long> limit)
    {
        foreach (int id in AgentRuns ? [AgentId, .. Guards] : Guards)
        {
            try
            {
                // The runtime aborts when it cannot get memory or start a thread, which is the purpose of this fault.
                CrashWatch.Expect(id, ProcessControl.SigAbort);
                string before = SoftLimit(id, resource == "nofile" ? "Max open files" : "Max data size");
                if (Shell.Can("prlimit", "--pid", id.ToString(CultureInfo.InvariantCulture),
                    string.Create(CultureInfo.InvariantCulture, $"--{resource}={limit(id)}:")))
                    limited[id] = (resource, before);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // It ended meanwhile.
            }
        }
    }

    private static string SoftLimit(int id, string name) =>
        File.ReadLines($"/proc/{id}/limits").First(line => line.StartsWith(name, StringComparison.Ordinal))[name.Length..].Split(' ',
            StringSplitOptions.RemoveEmptyEntries)[0];

    private static long StatusKilobytes(int id, string name)
    {
        string line = File.ReadLines($"/proc/{id}/status").First(line => line.StartsWith(name, StringComparison.Ordinal));
        return long.Parse(line.Split(['\t', ' '], StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
    }
}
