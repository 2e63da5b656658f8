using System.Text.Json;
using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// What PostgreSQL told its logging collector, wherever that writes and in whatever format: current_logfiles in the data directory names the files.
/// </summary>
internal sealed partial class CollectedLog
{
    private const int Read = 64 * 1024;
    // Refusals of clients (57P03), also of this agent's looks, are told as FATAL, too.
    private const string ClientsRefusal = "57P03", ClientsRefusalText = "the database system is ";

    private readonly string dataDir;
    private readonly Dictionary<string, long> before = [];

    /// <summary>Begins to look.</summary>
    /// <param name="dataDir">The data directory.</param>
    /// <param name="isLaunch">Whether a postmaster is about to be launched: then what others said before does not count.</param>
    internal CollectedLog(string dataDir, bool isLaunch)
    {
        this.dataDir = dataDir;
        if (!isLaunch) return;
        // The next one may write to another of the files that are there.
        foreach (string directory in Files(dataDir).Select(static file => Path.GetDirectoryName(file.Path)!).Distinct())
        {
            try
            {
                foreach (FileInfo file in new DirectoryInfo(directory).EnumerateFiles()) before[file.FullName] = file.Length;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // Then there is nothing to tell from it either.
            }
        }
    }

    /// <summary>The last FATAL or PANIC of the server since then, with detail and hint; null when it told none here.</summary>
    internal string? LastFatal() => Files(dataDir)
        .Select(file => LastFatal(DurableFile.Tail(file.Path, Read, before.GetValueOrDefault(file.Path)), file.Format))
        .FirstOrDefault(static line => line is not null);

    /// <summary>The end of what the postmaster told it; empty when it has no collector.</summary>
    internal string Tail() => Files(dataDir) is [var first, ..] ? DurableFile.Tail(first.Path, Read, before.GetValueOrDefault(first.Path)) : "";

    /// <summary>The last FATAL or PANIC in a text of the log.</summary>
    /// <param name="text">Whole lines.</param>
    /// <param name="format">stderr, csvlog or jsonlog.</param>
    internal static string? LastFatal(string text, string format) => format switch
    {
        "jsonlog" => text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(OfJson).LastOrDefault(static line => line is not null),
        "csvlog" => CsvRecord().Matches(text).Where(static record => record.Groups["state"].ValueSpan is not ClientsRefusal)
            .Select(static record => Sentence(Column(record, "severity"), Column(record, "message"), Column(record, "detail"), Column(record, "hint")))
            .LastOrDefault(),
        _ => text.Split('\n').LastOrDefault(IsFatal)?.Trim(),
    };

    /// <summary>Whether a line tells why the server ended.</summary>
    internal static bool IsFatal(string line) =>
        (line.Contains("FATAL", StringComparison.Ordinal) || line.Contains("PANIC", StringComparison.Ordinal))
        && !line.Contains(ClientsRefusalText, StringComparison.Ordinal);

    private static string Column(Match record, string name) => record.Groups[name].Value.Replace("\"\"", "\"", StringComparison.Ordinal);

    private static string Sentence(string severity, string message, string detail, string hint)
    {
        string more = string.Join(" ", new[] { detail, hint }.Where(static text => text.Length > 0));
        return $"{severity}:  {message}{(more.Length > 0 ? $" ({more})" : "")}".ReplaceLineEndings(" ");
    }

    private static string? OfJson(string line)
    {
        try
        {
            using JsonDocument record = JsonDocument.Parse(line);
            return Text("error_severity") is "FATAL" or "PANIC" && Text("state_code") != ClientsRefusal
                ? Sentence(Text("error_severity"), Text("message"), Text("detail"), Text("hint"))
                : null;

            string Text(string name) =>
                record.RootElement.TryGetProperty(name, out JsonElement value) && value.ValueKind == JsonValueKind.String ? value.GetString()! : "";
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>The files that are written now; those that say most of an error first.</summary>
    internal static List<(string Format, string Path)> Files(string dataDir)
    {
        string[] lines = (DurableFile.ReadOrNull(Path.Combine(dataDir, "current_logfiles")) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return [.. lines.Select(static line => line.Split(' ', 2)).Where(static parts => parts.Length == 2)
            .Select(parts => (parts[0], Path.GetFullPath(parts[1], dataDir)))
            .OrderBy(static file => file.Item1 switch { "jsonlog" => 0, "csvlog" => 1, _ => 2 })];
    }

    // The columns around the severity (manual, "Using CSV-Format Log Output"); a message may hold line breaks.
    [GeneratedRegex("""
        ,(?<severity>FATAL|PANIC),(?<state>[0-9A-Z]{5}),"(?<message>(?:[^"]|"")*)",(?:"(?<detail>(?:[^"]|"")*)")?,(?:"(?<hint>(?:[^"]|"")*)")?,
        """)]
    private static partial Regex CsvRecord();
}
