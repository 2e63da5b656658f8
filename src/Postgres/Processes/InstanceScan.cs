using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// One look at the processes of an instance, for those who need to know all of them. Whatever could not be looked at is told: it is no proof of absence.
/// </summary>
internal sealed class InstanceScan(ProcessTable table)
{
    private const int MostChildren = 4096;
    private readonly int self = Environment.ProcessId;

    /// <summary>What was found.</summary>
    internal Dictionary<int, InstanceProcess> Found { get; } = [];
    /// <summary>The first thing that could not be looked at.</summary>
    internal string? Unknown { get; private set; }

    /// <summary>Finds the processes of the instance that work in the data directory.</summary>
    internal void Inside(DataHome home)
    {
        if (home.Look() is not 0 and int blind) Miss(home.DataDir, blind);
        List<int> inside = [];
        int pid = -table.Rewind();
        if (pid == 0)
            while ((pid = table.Next()) > 0)
            {
                if (pid == self) continue;
                int error = table.Whereabouts(pid, out FileIdentity directory);
                if (error == 0 && (home.Is(directory) || home.Writers.IsOn(pid))) inside.Add(pid);
                // Kernel threads and others' processes have no readable directory: their children cannot be ours either way.
                else if (error != 0 && !ProcessTable.IsGone(error) && !ProcessTable.IsForeign(error)) Miss($"the directory of process {pid}", error);
            }
        if (pid < 0) Miss("/proc", -pid);
        foreach (int one in inside)
        {
            ProcessKind kind = ProcessKinds.Of(table, one);
            if (kind == ProcessKind.Unknown) Unknown ??= $"process {one} works in the data directory and cannot be examined for lack of descriptors or memory";
            else if (kind != ProcessKind.Unrelated) Inspect(one, kind == ProcessKind.Server);
        }
    }

    /// <summary>Finds the descendants of what was found, and the orphans with theirs.</summary>
    internal void Descendants(int orphansOf)
    {
        Queue<int> parents = new(Found.Keys);
        if (orphansOf != 0 && (orphansOf != self || Libc.HasChildren())) parents.Enqueue(orphansOf);
        if (parents.Count == 0) return;
        using PidSet children = new(MostChildren);
        while (parents.TryDequeue(out int parent))
        {
            children.Clear();
            int error = table.Family(parent, children);
            if (error != 0 && !ProcessTable.IsGone(error)) Miss($"the children of process {parent}", error);
            if (children.IsFull) Unknown ??= $"process {parent} has more than {MostChildren} children";
            for (int i = 0; i < children.Count; i++)
            {
                int child = children[i];
                if (ProcessKinds.IsSpared(table, child)) continue;
                if (child != self && !Found.ContainsKey(child) && Inspect(child, ProcessKinds.HasServerName(table, child))) parents.Enqueue(child);
            }
        }
    }

    /// <summary>The process of postmaster.pid when another user's.</summary>
    internal int? ForeignPostmaster(string dataDir)
    {
        if (PostmasterPidFile.Read(dataDir) is not { } file || Found.ContainsKey(file.Pid)) return null;
        int error = table.Whereabouts(file.Pid, out _);
        // Readable directory: ours to judge, and it was not the data directory, so the file is stale.
        if (error == 0 || ProcessTable.IsGone(error)) return null;
        return ProcFs.ReadStat(file.Pid) is { State: not 'Z', Command: "postgres" or "postmaster" } ? file.Pid : null;
    }

    private bool Inspect(int pid, bool server)
    {
        Span<byte> bytes = stackalloc byte[ProcessTable.StatSize];
        int length = table.Stat(pid, bytes);
        if (length <= 0)
        {
            if (ProcessTable.IsGone(-length)) return false;
            // Found without its status: there are too few descriptors for that, and what it runs says enough.
            if (server) return Found.TryAdd(pid, new(pid, 0, "postgres", true));
            Miss($"process {pid}", -length);
            return false;
        }
        if (ProcFs.Parse(bytes[..length]) is not { } stat || stat.State is 'Z' or 'X') return false;
        return Found.TryAdd(pid, new(pid, stat.ParentPid, stat.Command, server));
    }

    private void Miss(string what, int error) => Unknown ??= $"{what}: {Libc.Describe(error)}";
}
