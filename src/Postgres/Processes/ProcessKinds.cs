namespace Patroni.Raft.Postgres.Processes;

/// <summary>What a process is whose working directory is the data directory.</summary>
internal enum ProcessKind
{
    /// <summary>An operator's program, an <c>archive_command</c>, or a process that has ended. It is neither killed nor waited for.</summary>
    Unrelated,
    /// <summary>A postmaster, a backend or a single-user server.</summary>
    Server,
    /// <summary>A program that an agent or PostgreSQL started, or may have started.</summary>
    Helper,
    /// <summary>It cannot be examined at the moment. It is not killed, and the instance does not count as stopped.</summary>
    Unknown,
}

/// <summary>Tells the processes of an instance from other programs in its data directory. The scan and the fence share this rule. Allocates nothing.</summary>
internal static class ProcessKinds
{
    private const int ENOMEM = 12, ENFILE = 23, EMFILE = 24;

    /// <summary>Whether the executable or the command has the server's usual name. Never waits for the process.</summary>
    internal static bool HasServerName(ProcessTable table, int pid)
    {
        if (table.RunsServer(pid, out bool server) == 0 && server) return true;
        Span<byte> stat = stackalloc byte[ProcessTable.StatSize];
        int length = table.Stat(pid, stat);
        return length > 0 && ProcessTable.IsServerName(ProcessTable.CommandIn(stat[..length]));
    }

    /// <summary>Whether a process belongs to an <c>archive_command</c>, which may outlive PostgreSQL.</summary>
    internal static bool IsSpared(ProcessTable table, int pid) => ArchiveMark.IsAnyOn(pid) && Of(table, pid) == ProcessKind.Unrelated;

    /// <summary>Examines a process. Unless it has the server's name, its memory is read, which can wait for a disk.</summary>
    internal static ProcessKind Of(ProcessTable table, int pid)
    {
        if (HasServerName(table, pid)) return ProcessKind.Server;
        Span<byte> buffer = stackalloc byte[ProcessTable.StatSize];
        int length = table.Stat(pid, buffer);
        if (length <= 0) return ProcessTable.IsGone(-length) ? ProcessKind.Unrelated : ProcessKind.Unknown;
        ReadOnlySpan<byte> stat = buffer[..length];

        // A server under any name (bin_name) is attached to the System V segment that guards its data directory (sysv_shmem.c).
        int error = table.Contains(pid, "/maps"u8, " /SYSV"u8, out bool found);
        // The segments of desktop programs are private: their key is 0.
        if (found && (table.Contains(pid, "/maps"u8, " /SYSV00000000"u8, out bool isPrivate) != 0 || !isPrivate)) return ProcessKind.Server;
        found = false;
        if (error == 0 && ArchiveMark.IsAnyOn(pid)) return ProcessKind.Unrelated;
        // The agent and PostgreSQL start their programs in sessions without a terminal.
        if (ProcessTable.TerminalIn(stat) != 0) return ProcessKind.Unrelated;
        if (IsUnmarkedTool(pid, stat)) return ProcessKind.Helper;
        if (error == 0) error = LaunchMark.Read(pid, out found);
        // A server that no agent started has no mark, but it exports this variable to archive_command and restore_command (set_pglocale_pgservice).
        if (error == 0 && !found) error = table.Contains(pid, "/environ"u8, "PGSYSCONFDIR="u8, out found);
        if (!found && MayBeExitingServer(table, pid, buffer)) return ProcessKind.Helper;
        return found ? ProcessKind.Helper : error == 0 ? ProcessKind.Unrelated : InDoubt(table, pid, error);
    }

    /// <summary>
    /// An exiting server shows no memory and no environment, but can still hold the shared memory and the port that the next server needs.
    /// Every backend leads a session. The status is read after the memory, because the exit can begin at any moment.
    /// </summary>
    private static bool MayBeExitingServer(ProcessTable table, int pid, Span<byte> stat) =>
        table.Stat(pid, stat) is > 0 and int length && ProcessTable.IsExitingIn(stat[..length]) && ProcessTable.SessionIn(stat[..length]) == pid;

    /// <summary>Agents older than <see cref="LaunchMark"/> start these tools as session leaders too, and an upgrade can leave one behind.</summary>
    private static bool IsUnmarkedTool(int pid, ReadOnlySpan<byte> stat)
    {
        ReadOnlySpan<byte> name = ProcessTable.CommandIn(stat);
        return ProcessTable.SessionIn(stat) == pid
            && (name.SequenceEqual("pg_basebackup"u8) || name.SequenceEqual("pg_rewind"u8) || name.SequenceEqual("initdb"u8));
    }

    /// <summary>A process that stays unreadable counts as the instance's, unless it has ended or has become another user's (sudo) meanwhile.</summary>
    private static ProcessKind InDoubt(ProcessTable table, int pid, int error)
    {
        if (ProcessTable.IsGone(error)) return ProcessKind.Unrelated;
        if (error is ENOMEM or ENFILE or EMFILE) return ProcessKind.Unknown;
        int now = table.WorkingDirectory(pid, out _);
        return ProcessTable.IsGone(now) || ProcessTable.IsForeign(now) ? ProcessKind.Unrelated : ProcessKind.Helper;
    }
}
