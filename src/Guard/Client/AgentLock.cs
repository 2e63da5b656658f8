using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;

namespace Patroni.Raft.Guard.Client;

/// <summary>
/// One agent for one data directory. A second one on the same machine, of a node that was given the directory of another by mistake, would find a primary
/// without a lease of its own and kill it, or, from a container that does not see those processes, replace the files under them. Two locks keep it out, which
/// go with their process: on the place of lease file and guard, which is the same for every path that leads to the directory; and in the directory itself,
/// which containers share that have places of their own. Neither needs a file, nor room for one.
/// </summary>
/// <param name="files">The volatile files of the instance.</param>
public sealed class AgentLock(GuardFiles files)
{
    private readonly InstanceLock ofPlace = new(), ofData = new();
    private readonly Lock gate = new();
    private bool isReleased;

    /// <summary>
    /// Takes the locks, and again those of what was replaced since (a clone brings another directory); null, or who has it. May wait for the disk.
    /// </summary>
    public string? Take()
    {
        lock (gate)
            if (isReleased || ofPlace.TryTakeDirectory(files.Directory) & ofData.TryTakeDirectory(Inside(files.DataDir))) return null;
        return Explain(files.DataDir);
    }

    /// <summary>Gives the locks up for good, so that this process can take them again after a major upgrade.</summary>
    public void Release()
    {
        lock (gate)
        {
            isReleased = true;
            ofPlace.Release();
            ofData.Release();
        }
    }

    /// <summary>Whose the directory is, for an agent that is about to start and has no lock yet; null when it is free.</summary>
    public static string? WhoHas(string dataDir) =>
        InstanceLock.IsHeld(new GuardFiles(dataDir).Directory) || InstanceLock.IsHeld(Inside(dataDir)) ? Explain(dataDir) : null;

    /// <summary>What every data directory has, and neither the guard's lock nor a copy nor pg_rewind touches.</summary>
    private static string Inside(string dataDir) => Path.Combine(dataDir, "pg_dynshmem");

    private static string Explain(string dataDir)
    {
        string who = OwnerFile.Read(dataDir) is { Released: false } sign && sign.BootId == BootClock.BootId ? $"the agent of {sign.Node}" : "another agent";
        return $"{who} already uses {dataDir} on this machine; give each node its own data directory";
    }
}
