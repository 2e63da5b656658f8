namespace Patroni.Raft.Postgres.Backups;

/// <summary>A pgBackRest option.</summary>
/// <param name="Command">The command to which it applies; empty for all commands.</param>
/// <param name="Name">The name.</param>
/// <param name="Value">The value, which can be a credential.</param>
public readonly record struct SharedOption(string Command, string Name, string Value);

/// <summary>
/// The contents of <see cref="BackupRepository.OptionsFile"/>: lines of the form <c>name=value</c>, and then the
/// sections of single commands. This is a stored format.
/// </summary>
public sealed class SharedOptions
{
    /// <summary>The first line of a file that gets the parallel defaults. Version 0.4.0 passes it on as a comment.</summary>
    public const string ParallelMark = "# defaults: parallel\n";

    private const string SectionPrefix = "[global:";

    // With resume, a new primary could continue a backup to which the old primary still writes.
    private static readonly SharedOption[] Defaults =
    [
        new("", "start-fast", "y"), new("", "resume", "n"), new("", "repo1-bundle", "y"), new("", "compress-type", "lz4"),
        new("", "archive-timeout", "600"), new("", "log-level-file", "off"), new("", "log-timestamp", "n"),
    ];

    // Fetching stays synchronous, because elections rely on a current answer of the archive.
    // If the asynchronous process dies, archive_command waits for its whole archive-timeout.
    private static readonly SharedOption[] ParallelDefaults =
    [
        new("archive-push", "archive-async", "y"), new("archive-push", "process-max", "4"),
        new("archive-push", "archive-timeout", "60"), new("backup", "process-max", "2"), new("restore", "process-max", "4"),
    ];

    private readonly List<SharedOption> options = [];

    /// <summary>Parses the text of the file.</summary>
    public SharedOptions(string text)
    {
        IsParallel = text.StartsWith(ParallelMark, StringComparison.Ordinal);
        string command = "";
        foreach (string line in text.Split('\n'))
        {
            if (line.StartsWith(SectionPrefix, StringComparison.Ordinal)) command = line[SectionPrefix.Length..].TrimEnd(']');
            else if (line.Split('=', 2) is [var name, var value]) options.Add(new(command, name, value));
        }
    }

    /// <summary>Whether the file begins with <see cref="ParallelMark"/>.</summary>
    public bool IsParallel { get; }

    /// <summary>The operator's options, without the defaults.</summary>
    public IReadOnlyList<SharedOption> All => options;

    /// <summary>Whether the repository is a file system that is mounted on the members.</summary>
    public bool IsMounted => Get("repo1-host") is null && Get("repo1-type") is null or "posix" or "cifs";

    /// <summary>Whether the repository has a passphrase.</summary>
    public bool IsEncrypted => Get("repo1-cipher-pass") is not null;

    /// <summary>Whether an option would restore replicas with zeroed databases. Version 0.4.0 has stored such options.</summary>
    public static bool OmitsDatabases(string name) => name is "db-include" or "db-exclude";

    /// <summary>The value that the operator has set for a command or for all commands, or null.</summary>
    public string? Get(string name, string command = "") =>
        options.FindLast(option => option.Name == name && (option.Command.Length == 0 || option.Command == command)).Value;

    /// <summary>The global sections of a configuration file. The operator's options take precedence.</summary>
    /// <param name="local">The defaults of this member.</param>
    public string Render(params SharedOption[] local)
    {
        SharedOption[] defaults = [.. Defaults, .. local, .. IsParallel ? ParallelDefaults : []];
        IEnumerable<string> sections =
            from option in options.Concat(defaults.Where(option => Get(option.Name, option.Command) is null))
            where !OmitsDatabases(option.Name)
            group $"{option.Name}={option.Value}\n" by option.Command into lines
            select (lines.Key.Length == 0 ? "[global]\n" : $"{SectionPrefix}{lines.Key}]\n") + string.Concat(lines);
        return string.Join('\n', sections);
    }
}
