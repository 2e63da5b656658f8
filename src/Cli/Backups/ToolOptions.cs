using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Backups;

/// <summary>
/// Collects pgBackRest's options from the command line and from a file such as <c>pgbackrest.conf</c>. The messages
/// never repeat a line, because the line can contain a credential.
/// </summary>
internal sealed partial class ToolOptions
{
    private static readonly string[] Commands =
    [
        "annotate", "archive-get", "archive-push", "backup", "check", "expire", "info", "repo-get", "repo-ls", "restore",
        "stanza-create", "stanza-delete", "stanza-upgrade", "start", "stop", "verify",
    ];

    // The options of all commands have the empty key, which sorts first.
    private readonly SortedDictionary<string, SortedDictionary<string, string>> sections =
        new(StringComparer.Ordinal) { [""] = new(StringComparer.Ordinal) };

    private readonly Dictionary<(string Command, string Name), Origin> origins = [];

    // Only this option can be repeated. Its first value is in the section.
    private readonly Dictionary<string, List<string>> furtherExcludes = [];

    private enum Origin { Global, Stanza, CommandLine }

    /// <summary>The file's options for the local server. The agent has its own values.</summary>
    public List<string> Skipped { get; } = [];

    /// <summary>The options that were dropped, because a replica needs all databases.</summary>
    public SortedSet<string> DatabaseFilters { get; } = new(StringComparer.Ordinal);

    private SortedDictionary<string, string> Global => sections[""];

    public string? Get(string name) => Global.GetValueOrDefault(name);

    /// <summary>Adds the trimmed lines of a file. The section of a stanza wins over the global section.</summary>
    public void AddFile(IEnumerable<string> lines)
    {
        (string command, string? stanza, Origin origin) = ("", null, Origin.Global);
        foreach ((int index, string line) in lines.Index())
        {
            string source = $"Line {index + 1} of --options-file";
            if (line is "" or ['#' or ';', ..]) continue;
            if (Heading().Match(line) is { Success: true, Groups: var heading })
            {
                command = heading["command"].Value;
                if (command.Length > 0 && !Commands.Contains(command))
                    throw new CliException($"{source}: pgBackRest has no command {command}. Correct the section's name.", 2);
                string owner = heading["stanza"].Value;
                origin = owner.Equals("global", StringComparison.OrdinalIgnoreCase) ? Origin.Global : Origin.Stanza;
                if (origin == Origin.Stanza && (stanza ??= owner) != owner)
                    throw new CliException($"{source} begins a second stanza. Keep only the stanza of this cluster.", 2);
            }
            else if (LocalServer().Match(line) is { Success: true, Value: var name }) Skipped.Add(name);
            else Add(WithoutDecoration(line), source, command, origin);
        }
    }

    /// <summary>Adds <c>NAME=VALUE</c>, and returns the name.</summary>
    public string Add(string line, string source) => Add(line, source, "", Origin.CommandLine);

    private string Add(string line, string source, string command, Origin origin)
    {
        if (line.Split('=', 2, StringSplitOptions.TrimEntries) is not [var key, [_, ..] value] || !Name().IsMatch(key) || value.Any(char.IsControl))
            throw new CliException($"{source} must have the form NAME=VALUE, such as process-max=4.", 2);
        if (Reserved().IsMatch(key))
            throw new CliException($"{source}: remove {key}. The agent uses one repository, and takes the backups on the primary.", 2);
        if (SharedOptions.OmitsDatabases(key))
        {
            DatabaseFilters.Add(key);
            return key;
        }
        if (command.Length > 0 && OfRepository().IsMatch(key))
            throw new CliException($"{source}: move {key} to the section [global], because all commands must agree on it.", 2);
        sections.TryAdd(command, new(StringComparer.Ordinal));
        SortedDictionary<string, string> section = sections[command];
        Origin known = origins.GetValueOrDefault((command, key), origin);
        origins[(command, key)] = origin > known ? origin : known;
        if (section.TryAdd(key, value) || section[key] == value) return key;

        if (key == "exclude") (CollectionsMarshal.GetValueRefOrAddDefault(furtherExcludes, command, out _) ??= []).Add(value);
        else if (origin == Origin.CommandLine || known == Origin.CommandLine || origin == known)
            throw new CliException($"{source}: {key} is given twice. Remove one value.", 2);
        else if (origin == Origin.Stanza) section[key] = value;
        return key;
    }

    /// <summary>Sets the options that follow from the location. The file may repeat them.</summary>
    /// <param name="type">s3, azure or gcs; null for a directory.</param>
    /// <param name="bucket">The bucket or the container.</param>
    /// <param name="path">The directory, or the path in the bucket.</param>
    /// <param name="option">The command line option that has named the location.</param>
    public void SetLocation(string? type, string bucket, string path, string option)
    {
        Set("repo1-path", path);
        if (type is null)
        {
            // pgBackRest's default needs no line, and cifs is a directory too.
            if (Get("repo1-type") != "cifs") Set("repo1-type", "posix");
            if (Get("repo1-type") == "posix") Global.Remove("repo1-type");
            return;
        }
        Set("repo1-type", type);
        Set(type == "azure" ? "repo1-azure-container" : $"repo1-{type}-bucket", bucket);

        void Set(string name, string value) => Global[name] = Get(name) is not { } given || given.TrimEnd('/') == value.TrimEnd('/') ? value
            : throw new CliException($"The option {name} contradicts {option}. Remove the option, or correct {option}.", 2);
    }

    /// <summary>The repository. The retention becomes a setting of the cluster.</summary>
    public RepositoryChoice ToChoice(string location)
    {
        if (Global.ContainsKey("repo1-cipher-pass")) Global.TryAdd("repo1-cipher-type", "aes-256-cbc");
        Global.Remove("repo1-retention-full-type", out string? unit);
        if (unit is not (null or "count" or "time")) throw new CliException("repo1-retention-full-type must be count or time.", 2);
        int? retention = !Global.Remove("repo1-retention-full", out string? text) ? null
            : int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number)
                && number is >= 1 and <= BackupSettings.LargestRetention ? number
            : throw new CliException($"repo1-retention-full must be between 1 and {BackupSettings.LargestRetention}.", 2);
        IEnumerable<string> lines = sections.SelectMany(section => section.Value
            .SelectMany(option => (option.Key == "exclude" ? furtherExcludes.GetValueOrDefault(section.Key, []) : [])
                .Prepend(option.Value).Select(value => $"{option.Key}={value}\n"))
            .Prepend(section.Key.Length == 0 ? "" : $"[global:{section.Key}]\n"));
        return new(location, string.Concat(lines), sections.Values.Any(static options => options.Keys.Any(PgBackRest.IsSecret)))
        {
            Retention = unit == "time" ? null : retention,
            RetentionDays = unit == "time" ? retention : null,
        };
    }

    /// <summary>Removes quotes and a trailing comment. A credential stays as pgBackRest reads it, because both can be part of it.</summary>
    private static string WithoutDecoration(string line) =>
        line.Split('=', 2, StringSplitOptions.TrimEntries) is [var key, var value] && !PgBackRest.IsSecret(key)
            ? $"{key}={Decorated().Match(value).Groups["value"].Value}"
            : line;

    // An unquoted value keeps the spaces before a comment, because a search for their beginning takes quadratic time.
    [GeneratedRegex("""^(?:(?:"(?<value>[^"]*)"|'(?<value>[^']*)')(?:\s+[#;].*)?|(?<value>.*?)(?:(?:^|\s)[#;].*)?)$""")]
    private static partial Regex Decorated();

    [GeneratedRegex(@"^\[\s*(?<stanza>[\w.-]+)(?::(?<command>[\w-]+))?\s*\]\s*(?:[#;].*)?$")]
    private static partial Regex Heading();

    [GeneratedRegex(@"^pg1?-(path|port|socket-path|user|database)(?=\s*=)")]
    private static partial Regex LocalServer();

    [GeneratedRegex("^[a-z][a-z0-9-]*$")]
    private static partial Regex Name();

    [GeneratedRegex(@"^(pg\d*-|repo(?!1-)|repo1-host$|backup-standby$|link-|tablespace-map|recovery-option$)")]
    private static partial Regex Reserved();

    [GeneratedRegex("^repo1-(path|type|cipher-|s3-|azure-|gcs-|storage-|retention-full)")]
    private static partial Regex OfRepository();
}
