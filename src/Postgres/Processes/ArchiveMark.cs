using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Marks <c>archive_command</c> and its descendants. They cannot write to the database, and killing them leaves part of
/// a file in the archive, so a stop or a fence spares them. The mark replaces the <see cref="LaunchMark"/>. PostgreSQL's
/// archiver gets it only to pass it on: a server process is never spared.
/// </summary>
/// <param name="dataDir">The data directory, as configured.</param>
internal readonly unsafe struct ArchiveMark(string dataDir)
{
    private const ulong First = 1UL << 48, Values = 1UL << 40;
    private readonly ulong value = First + (StableHash.Of(Encoding.UTF8.GetBytes(dataDir.TrimEnd('/'))) % Values);

    /// <summary>Whether a process has the mark of any data directory. Allocates nothing, and cannot block.</summary>
    internal static bool IsAnyOn(int pid) => Read(pid).Soft - First < Values;

    internal bool IsOn(int pid) => Read(pid).Soft == value;

    /// <summary>Marks a process and its descendants.</summary>
    internal void Set(int pid)
    {
        Libc.ResourceLimit limit = Read(pid);
        limit.Soft = value;
        _ = Libc.PrLimit(pid, LaunchMark.Locks, &limit, null);
        foreach (int child in ProcFs.ChildrenOf(pid)) Set(child);
    }

    private static Libc.ResourceLimit Read(int pid)
    {
        Libc.ResourceLimit limit = default;
        _ = Libc.PrLimit(pid, LaunchMark.Locks, null, &limit);
        return limit;
    }
}
