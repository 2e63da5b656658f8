using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Keeps the first error of a series of failed rewinds, because later errors are often only its consequences.</summary>
internal static class FirstRewindError
{
    /// <summary>Stores the error if it is the first. Returns it, followed by the first error if that is a different one.</summary>
    internal static string Keep(PostgresSettings settings, string error)
    {
        try
        {
            // The error that damaged the directory matters more than one that left it intact.
            if (DirectoryWork.Find(settings.StateDirectory, settings.DataDir) is { Error: { } damaging }) return Join(error, damaging);
            string identity = WorkEvidence.ControlIdentity(settings.DataDir);
            if (DurableFile.ReadOrNull(PathOf(settings))?.Split('\n', 2) is [var data, var first] && data == identity) return Join(error, first);
            DurableFile.Write(PathOf(settings), $"{identity}\n{Dated(error, DateTimeOffset.UtcNow)}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A full disk must not hide the error itself.
        }
        return error;
    }

    /// <summary>Ends the series.</summary>
    internal static void Forget(PostgresSettings settings)
    {
        if (File.Exists(PathOf(settings))) DurableFile.Delete(PathOf(settings));
    }

    /// <summary>An error as it is stored: on one line, with its time.</summary>
    internal static string Dated(string error, DateTimeOffset time) =>
        $"{TimeText.Utc(time)}: {error.ReplaceLineEndings(" ")}";

    private static string Join(string error, string first) =>
        first.EndsWith(error.ReplaceLineEndings(" "), StringComparison.Ordinal) ? error : $"{error}; the first error was at {first}";

    private static string PathOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "rewind-first-error");
}
