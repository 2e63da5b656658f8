using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Markers;

/// <summary>The files in the data directory that tell PostgreSQL which role to take (manual, "Recovery" and "Promotion").</summary>
public static class SignalFiles
{
    private const string Standby = "standby.signal", Recovery = "recovery.signal", Promote = "promote";

    /// <summary>Whether the directory would start as a standby.</summary>
    public static bool HasStandby(string dataDir) => File.Exists(Path.Combine(dataDir, Standby));

    /// <summary>Whether a start would recover from an archive, by <c>restore_command</c>.</summary>
    internal static bool HasRecovery(string dataDir) => File.Exists(Path.Combine(dataDir, Recovery));

    /// <summary>Makes the files fit a launch mode, durably.</summary>
    public static void Prepare(string dataDir, LaunchMode mode)
    {
        // Left over by an agent that died between writing it and the signal: it must not promote a later start.
        DurableFile.Delete(Path.Combine(dataDir, Promote));
        if (mode == LaunchMode.Private) return;
        DurableFile.Delete(Path.Combine(dataDir, Recovery));
        if (mode == LaunchMode.Primary) DurableFile.Delete(Path.Combine(dataDir, Standby));
        else if (!HasStandby(dataDir)) DurableFile.Write(Path.Combine(dataDir, Standby), "", DataFileMode.Of(dataDir));
        // Found, perhaps in the page cache only: without it, whoever starts PostgreSQL after a power loss would start a primary.
        else DurableFile.FsyncDirectory(dataDir);
    }

    /// <summary>Removes standby.signal and recovery.signal: crash recovery and pg_rewind need them gone.</summary>
    public static void RemoveRecovery(string dataDir)
    {
        DurableFile.Delete(Path.Combine(dataDir, Standby));
        DurableFile.Delete(Path.Combine(dataDir, Recovery));
    }

    /// <summary>Asks for a recovery that ends in a primary; standby.signal, which would win, asks for one that never ends.</summary>
    internal static void RequestRecovery(string dataDir)
    {
        DurableFile.Write(Path.Combine(dataDir, Recovery), "", DataFileMode.Of(dataDir));
        DurableFile.Delete(Path.Combine(dataDir, Standby));
    }

    /// <summary>Not flushed, as with pg_ctl: the file means nothing after a restart.</summary>
    internal static void RequestPromotion(string dataDir) => File.Open(Path.Combine(dataDir, Promote),
        new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, UnixCreateMode = DataFileMode.Of(dataDir) }).Dispose();
}
