using System.Globalization;
using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Counts commits whose wait for a synchronous standby was cancelled. PostgreSQL has no counter and no specific
/// SQLSTATE for them, so the English warning in its log is the only evidence. Only reports use the count.
/// </summary>
public static partial class CancelledCommits
{
    /// <summary>PostgreSQL's message.</summary>
    public const string Warning = "canceling wait for synchronous replication due to user request";

    /// <summary>The consequence and the next step.</summary>
    public const string Advice = "a client can see success for such a commit, and a failover can lose it; see 'Cancelled commits' in docs/failover.md";

    private const long MostBytes = 64 << 20;

    /// <summary>Searches the end of the logging collector's current file, or else of the server's output. Null if the file cannot be read.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="outputFile">The file that receives the server's standard error.</param>
    /// <param name="since">Lines with an earlier timestamp do not count. Time zones are ignored.</param>
    public static int? Count(string dataDir, string outputFile, DateTime since = default)
    {
        try
        {
            using FileStream file = File.OpenRead(CollectedLog.Files(dataDir) is [var first, ..] ? first.Path : outputFile);
            if (!file.CanSeek) return null;
            file.Position = Math.Max(0, file.Length - MostBytes);
            using StreamReader reader = new(file);
            int count = 0;
            while (reader.ReadLine() is { } line)
                if (line.Contains(Warning, StringComparison.Ordinal) && !IsBefore(line, since)) count++;
            return count;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static bool IsBefore(string line, DateTime limit) =>
        DateTime.TryParse(Timestamp().Match(line).Value, CultureInfo.InvariantCulture, out DateTime time) && time < limit;

    [GeneratedRegex(@"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d")]
    private static partial Regex Timestamp();
}
