using Microsoft.Extensions.Logging;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Agent.Configuration.NodeConfigurationReader;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>The <c>log</c> section: its rules beyond single types, and its typed form.</summary>
internal static class LogSectionReader
{
    private const UnixFileMode EveryPermission = (UnixFileMode)0x1FF;

    public static void Check(SettingMap log, ICollection<ConfigurationProblem> problems, ICollection<string> notices)
    {
        void Wrong(string key, string message) =>
            problems.Add(new("log." + key, message, ConfigurationProblemKind.OutOfRange, log.Find(key)?.Line ?? 0, log.Find(key)?.Source));

        var (_, formatKey, problem) = LogLineFormat.Read(log["format"], Text(log, "dateformat"), IsJson(log));
        if (problem is not null)
        {
            Wrong(formatKey, problem);
        }

        if (log["mode"] is not null && Mode(log) is null)
        {
            Wrong("mode", $"must be a file mode in octal with a leading 0, for example 0640, not {log["mode"]!.Describe()}");
        }

        foreach (var entry in log.Section("loggers").Entries)
        {
            if (SettingReader.Text(entry.Value) is not { } level || LogLevels.Parse(level) is null)
            {
                problems.Add(new("log.loggers." + entry.Key, "must be one of DEBUG, INFO, WARNING, ERROR, CRITICAL, or a numeric Python log level",
                    ConfigurationProblemKind.OutOfRange, entry.KeyLine, entry.Value.Source));
            }
            else if (LogLevels.Meant(entry.Key).IsEmpty)
            {
                notices.Add($"log.loggers.{entry.Key} has no effect: the agent has no logger with that name");
            }
        }

        if (!log.Section("static_fields").Entries.IsEmpty && !IsJson(log))
        {
            notices.Add("log.static_fields has no effect without log.type: json");
        }
    }

    public static LogSettings Read(SettingMap log, string baseDirectory)
    {
        var least = Level(log, "level", LogLevel.Information);
        var (files, bytes, queue) = (Number(log, "file_num", 4), SettingReader.Bytes(log["file_size"]) ?? 25_000_000, Number(log, "max_queue_size", 1000));
        return new()
        {
            Json = IsJson(log),
            Levels = LogLevels.Of(least, Texts(log.Section("loggers"))),
            TracebackLevel = Level(log, "traceback_level", LogLevel.Debug),
            Format = LogLineFormat.Read(log["format"], Text(log, "dateformat"), IsJson(log)).Format!,
            StaticFields = [.. log.Section("static_fields").Entries.Select(static e => KeyValuePair.Create(e.Key, SettingJson.Write(e.Value)))],
            Directory = FilePath(log, "dir", baseDirectory),
            Mode = log["mode"] is null ? null : Mode(log),
            FileCount = files,
            // As in Python's logging.
            FileSizeBytes = files == 0 || bytes == 0 ? long.MaxValue : bytes,
            QueueSize = queue == 0 ? int.MaxValue : queue,
        };
    }

    private static bool IsJson(SettingMap log) => string.Equals(Text(log, "type"), "json", StringComparison.OrdinalIgnoreCase);

    private static int Number(SettingMap log, string key, int otherwise) => (int)Math.Min(SettingReader.Integer(log[key]) ?? otherwise, int.MaxValue);

    private static LogLevel Level(SettingMap log, string key, LogLevel otherwise) =>
        Text(log, key) is { } text && LogLevels.Parse(text) is { } level ? level : otherwise;

    /// <summary>
    /// 0640 as YAML and people write it; 416, the same number in decimal, as JSON must write it. Without the leading zero 640 would be neither.
    /// </summary>
    private static UnixFileMode? Mode(SettingMap log)
    {
        var text = Text(log, "mode") ?? "";
        try
        {
            var number = text is ['0', 'o', ..]
                ? Convert.ToInt32(text[2..], 8)
                : text is ['0', ..] ? Convert.ToInt32(text, 8) : (int)(SettingReader.Integer(log["mode"]) ?? -1);
            return number >= 0 && (number & ~(int)EveryPermission) == 0 ? (UnixFileMode)number : null;
        }
        catch (Exception e) when (e is FormatException or OverflowException or ArgumentException)
        {
            return null;
        }
    }
}
