using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>A logical slot as its server keeps it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="RestartLsn">The WAL position from which it is read.</param>
/// <param name="State">Its file, which has a checksum of its own.</param>
public sealed record SlotFile(string Name, Lsn RestartLsn, byte[] State);

/// <summary>The slots of a PostgreSQL that is stopped: one directory each in <c>pg_replslot</c>.</summary>
public static class SlotDirectories
{
    private const string Parent = "pg_replslot", StateFile = "state", Unfinished = ".tmp";
    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The slots as they were last saved. PostgreSQL may be running.</summary>
    /// <exception cref="IOException">A slot cannot be read.</exception>
    public static IEnumerable<ReplicationSlot> Read(string dataDir) => Directory.GetDirectories(Path.Combine(dataDir, Parent))
        .Where(static slot => !slot.EndsWith(Unfinished, StringComparison.Ordinal)).Order(StringComparer.Ordinal)
        .Select(static slot => SlotState.Read(Path.GetFileName(slot), File.ReadAllBytes(Path.Combine(slot, StateFile)))
            ?? throw new IOException($"the state of the replication slot {slot} is damaged or has an unknown format"));

    /// <summary>Writes slots, in the place of those that have their names.</summary>
    /// <param name="settings">Whose.</param>
    /// <param name="proof">That nothing of the instance runs.</param>
    /// <param name="slots">The slots.</param>
    /// <exception cref="IOException">Not all are there; none is there in part.</exception>
    public static void Write(PostgresSettings settings, VerifiedStopped proof, IEnumerable<SlotFile> slots)
    {
        proof.Require(settings.DataDir);
        string parent = Path.Combine(settings.DataDir, Parent);
        UnixFileMode mode = File.GetUnixFileMode(parent);
        foreach (SlotFile slot in slots)
        {
            string unfinished = Path.Combine(parent, slot.Name + Unfinished);
            if (Directory.Exists(unfinished)) Directory.Delete(unfinished, recursive: true);
            Directory.CreateDirectory(unfinished, mode);
            using (FileStream file = new(Path.Combine(unfinished, StateFile),
                new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = mode & ~Executable }))
            {
                file.Write(slot.State);
                DurableFile.Flush(file);
            }
            DurableFile.FsyncDirectory(unfinished);
            Remove(settings, proof, slot.Name);
            Directory.Move(unfinished, Path.Combine(parent, slot.Name));
            DurableFile.FsyncDirectory(parent);
        }
    }

    /// <summary>Removes a slot, also one that the running server lets nobody drop: a copy of the primary's. It may be missing.</summary>
    /// <param name="settings">Whose.</param>
    /// <param name="proof">That nothing of the instance runs.</param>
    /// <param name="name">Its name.</param>
    /// <exception cref="IOException">It is still there, or may be back after a power loss.</exception>
    public static void Remove(PostgresSettings settings, VerifiedStopped proof, string name)
    {
        proof.Require(settings.DataDir);
        string parent = Path.Combine(settings.DataDir, Parent), slot = Path.Combine(parent, name);
        if (!Directory.Exists(slot)) return;
        // In one step, because PostgreSQL does not start with half a slot. What has such a name it removes at its start.
        string former = $"{slot}.former{Unfinished}";
        if (Directory.Exists(former)) Directory.Delete(former, recursive: true);
        Directory.Move(slot, former);
        DurableFile.FsyncDirectory(parent);
        Directory.Delete(former, recursive: true);
    }
}
