using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Decides from the files what a rewind that did not finish has left. The output of pg_rewind plays no part.</summary>
internal static class UnfinishedRewind
{
    /// <summary>Waits for the lock that is held for the whole of a rewind, so that no inspection removes the mark just before pg_rewind starts.</summary>
    internal static SafeFileHandle Lock(PostgresSettings settings) => Libc.LockFile(LockPath(settings), waits: true);

    /// <summary>
    /// Removes the mark of a rewind that provably changed nothing, and puts back the standby.signal that was removed for crash recovery. The caller holds the
    /// lock, and knows that no tool of the rewind still runs.
    /// </summary>
    internal static void Settle(PostgresSettings settings)
    {
        if (DirectoryWork.Find(settings.StateDirectory, settings.DataDir) is not { Kind: DirectoryWorkKind.Rewind, HasEnded: false } work) return;
        if (work.IsRecoveringStandby)
        {
            if (WorkEvidence.HasSameControlFile(work)) SignalFiles.Prepare(settings.DataDir, LaunchMode.Standby);
        }
        // The comparison includes the boot: after a power loss a block may be on disk although the modification time of its file is not.
        else if (work.Before is not { Boot.Length: > 0 } before || before.Retake(settings.DataDir) != before)
        {
            return;
        }
        new RewindLinks(settings.DataDir).Release();
        DirectoryWork.Abandon(settings.StateDirectory);
    }

    /// <summary>Does the same unless a process works in the directory: a pg_rewind that outlived its agent may still write.</summary>
    internal static void TrySettle(PostgresSettings settings)
    {
        try
        {
            using SafeFileHandle held = Libc.LockFile(LockPath(settings), waits: false);
            if (!IsInUse(settings.DataDir)) Settle(settings);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A rewind is running, or nothing can be proved now. The directory stays half done.
        }
    }

    /// <summary>Why the directory is provably unusable and pg_rewind cannot repair it; null otherwise. The mark must match the files.</summary>
    internal static string? WhyNotRepeatable(DirectoryWork work, ControlData? control)
    {
        // pg_rewind starts from a clean shutdown, and writes backup_label and this state last. A second run would find nothing to do and exit with 0, after
        // its crash recovery had ruined the directory.
        if (DataDirectory.WasNeverStarted(work.DataDir) || control is { State: ClusterRunState.InArchiveRecovery })
            return "pg_rewind was interrupted in its last step and cannot be run again";
        if (work.Before is not { } before || before.Retake(work.DataDir) is var now && now.Databases == before.Databases) return null;
        return now.Wal != before.Wal ? "pg_rewind failed after it had overwritten data files and the WAL that another run needs"
            : now.Boot != before.Boot ? "the machine restarted after pg_rewind had overwritten data files, and another run would not find lost writes"
            : work.SourceWasReplaced ? "pg_rewind failed after it had copied data from a former leader, and another run would not undo that"
            : null;
    }

    private static string LockPath(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "rewind.lock");

    private static bool IsInUse(string dataDir)
    {
        using ProcessTable table = new();
        if (Libc.Identify(dataDir) is not { } home || table.Rewind() != 0) return true;
        int pid;
        while ((pid = table.Next()) > 0)
        {
            int error = table.Whereabouts(pid, out FileIdentity directory);
            if (error == 0 ? directory == home : !ProcessTable.IsGone(error) && !ProcessTable.IsForeign(error)) return true;
        }
        return pid < 0;
    }
}
