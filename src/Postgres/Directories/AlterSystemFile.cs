using System.Text;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Carries a member's postgresql.auto.conf over a rewind or a re-clone. Both bring the source's file, whose values can
/// be too large for this machine. The copy waits in the state directory, so it also survives a restart of the agent.
/// </summary>
public static partial class AlterSystemFile
{
    private const string Name = "postgresql.auto.conf", KeptPrefix = "alter-system-";

    /// <summary>Saves the file of a stopped server. A failure is only logged, because the repair matters more.</summary>
    public static void Save(PostgresSettings settings, ILogger logger)
    {
        string own = Path.Combine(settings.DataDir, Name);
        try
        {
            // An unfinished copy has the file of its source.
            if (DirectoryWork.Find(settings.StateDirectory, settings.DataDir) is not null
                || !File.Exists(own) || KeptFile(settings) is not { } kept) return;
            StateDirectory.Create(settings.StateDirectory);
            DurableFile.Write(kept, File.ReadAllBytes(own), UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogFailed(logger, own, ErrorText.Of(error));
        }
    }

    /// <summary>Puts the saved file into a new copy. A member without one, or with one of another major version, keeps the source's.</summary>
    internal static void Restore(PostgresSettings settings)
    {
        if (KeptFile(settings) is not { } kept || !File.Exists(kept)) return;
        string copied = Path.Combine(settings.DataDir, Name);
        // Latin-1 preserves the bytes of any encoding.
        string[] own = File.ReadAllLines(kept, Encoding.Latin1);
        IEnumerable<string> lines = LacksTlsFile(kept, settings)
            ? own.Select(static line => IsOfTls(line) ? $"# The copy has replaced the TLS files: {line}" : line)
                .Concat(File.Exists(copied) ? File.ReadAllLines(copied, Encoding.Latin1).Where(IsOfTls) : [])
            : own;
        DurableFile.Write(copied, Encoding.Latin1.GetBytes(string.Concat(lines.Select(static line => line + "\n"))),
            DataFileMode.Of(settings.DataDir));
    }

    /// <summary>Deletes the saved file, once the copy is complete.</summary>
    internal static void Forget(PostgresSettings settings)
    {
        if (!Directory.Exists(settings.StateDirectory)) return;
        Array.ForEach(Directory.GetFiles(settings.StateDirectory, KeptPrefix + "*"), DurableFile.Delete);
    }

    /// <summary>The server would not start without a file that was in the old data directory. The source's files are there now.</summary>
    private static bool LacksTlsFile(string kept, PostgresSettings settings) => File.ReadLines(kept).Any(line =>
        TlsFile().Match(line) is { Success: true } named && !File.Exists(Path.Combine(settings.DataDir, named.Groups[1].Value)));

    [GeneratedRegex("^ssl_[a-z_]+_file = '([^']+)'$")]
    private static partial Regex TlsFile();

    private static bool IsOfTls(string line) => line.StartsWith("ssl", StringComparison.OrdinalIgnoreCase);

    private static string? KeptFile(PostgresSettings settings) =>
        int.TryParse(DurableFile.TryRead(Path.Combine(settings.DataDir, "PG_VERSION")), out int major)
            ? Path.Combine(settings.StateDirectory, $"{KeptPrefix}{major}.conf")
            : null;

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Path} could not be saved ({Reason}), so this member gets the "
        + "ALTER SYSTEM values of its source. Check them with 'patroni-raft show-config --effective'")]
    private static partial void LogFailed(ILogger logger, string path, string reason);
}
