using System.CommandLine;
using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Backups;

/// <summary>A repository as the operator described it.</summary>
/// <param name="Location">The directory, or the URL of the bucket.</param>
/// <param name="Text">pgBackRest's options, one <c>name=value</c> in each line, and then the sections of single commands.</param>
/// <param name="HasSecrets">Whether an option is a credential.</param>
internal sealed record RepositoryChoice(string Location, string Text, bool HasSecrets)
{
    /// <summary>The number of full backups that <c>repo1-retention-full</c> asks for.</summary>
    public int? Retention { get; init; }

    /// <summary>The same with <c>repo1-retention-full-type=time</c>.</summary>
    public int? RetentionDays { get; init; }
}

/// <summary>The command line options that describe a repository.</summary>
internal sealed partial class RepositoryOptions(string name, string description)
{
    private static readonly (string Option, string Variable)[] S3Needs =
    [
        ("repo1-s3-endpoint", "AWS_ENDPOINT_URL"), ("repo1-s3-region", "AWS_REGION"),
        ("repo1-s3-key", "AWS_ACCESS_KEY_ID"), ("repo1-s3-key-secret", "AWS_SECRET_ACCESS_KEY"),
    ];

    private readonly Option<string?> location = new(name)
    { Description = $"{description}: a shared directory, s3://BUCKET/PATH, azure://CONTAINER/PATH or gcs://BUCKET/PATH", HelpName = "LOCATION" };
    private readonly Option<string[]> inline = new("--option") { Description = "A pgBackRest option. Can be repeated", HelpName = "NAME=VALUE" };
    private readonly Option<string?> file = new("--options-file")
    { Description = "pgBackRest options and credentials, one NAME=VALUE per line; - is standard input", HelpName = "FILE" };

    public Command AddTo(Command command, params Option[] related)
    {
        foreach (Option option in (Option[])[location, inline, file, .. related]) command.Options.Add(option);
        return command;
    }

    /// <summary>The repository, or null if none is given. On a terminal, missing S3 options are asked for.</summary>
    public RepositoryChoice? Read(ParseResult parsed, Terminal terminal)
    {
        string[] given = parsed.GetValue(inline) ?? [];
        if (parsed.GetValue(location)?.TrimEnd('/') is not { } place)
            return given.Length == 0 && parsed.GetValue(file) is null ? null : throw new CliException($"Missing option '{name}'.", 2);
        if (Location().Match(place) is not { Success: true } parts)
            throw new CliException($"{name} must be an absolute path, s3://BUCKET/PATH, azure://CONTAINER/PATH or gcs://BUCKET/PATH, without credentials.", 2);
        var options = new ToolOptions();
        string[] lines = ReadLines(parsed.GetValue(file), terminal);
        if (parsed.GetValue(file) is not null && lines.All(static line => line.Length == 0))
            terminal.Error.WriteLine("Warning: The file of --options-file is empty. Check how it is generated.");
        options.AddFile(lines);
        foreach (string option in given)
        {
            if (options.Add(option, "--option") is var added && PgBackRest.IsSecret(added))
                throw new CliException($"Other users can read a command's arguments. Pass {added} with --options-file.", 2);
        }
        string? type = parts.Groups["type"].Success ? parts.Groups["type"].Value : null;
        options.SetLocation(type, parts.Groups["bucket"].Value, Path.GetFullPath("/" + parts.Groups["path"].Value), name);
        if (type == "s3") CompleteS3(options, terminal);
        if (options.Skipped.Count > 0)
            terminal.Error.WriteLine($"Note: The agent sets {string.Join(", ", options.Skipped)}, so the values in --options-file are not used.");
        foreach (string filter in options.DatabaseFilters)
            terminal.Error.WriteLine($"Warning: {filter} is not used, because a member needs all databases. Remove the option.");
        return options.ToChoice(place);
    }

    private static string[] ReadLines(string? path, Terminal terminal)
    {
        if (path is null) return [];
        List<ConfigurationProblem> problems = [];
        string? text = path == "-" ? ConfigurationText.Read(terminal.Input, "standard input", problems) : ConfigurationText.Read(path, problems);
        return text?.TrimStart('\uFEFF').ReplaceLineEndings("\n").Split('\n', StringSplitOptions.TrimEntries)
            ?? throw new CliException(string.Join('\n', problems), 2);
    }

    private static void CompleteS3(ToolOptions options, Terminal terminal)
    {
        bool needsKeys = options.Get("repo1-s3-key-type") is null or "shared";
        foreach ((string option, string variable) in
            S3Needs.Where(need => options.Get(need.Option) is null && (needsKeys || !PgBackRest.IsSecret(need.Option))))
        {
            string value = Environment.GetEnvironmentVariable(variable) ?? (Console.IsInputRedirected
                ? throw new CliException($"S3 needs the option {option}. Pass it with --options-file, or set {variable}.", 2)
                : PgBackRest.IsSecret(option) ? terminal.PromptHidden(option) : terminal.Prompt(option, null));
            options.Add($"{option}={value}", option);
        }
    }

    [GeneratedRegex(@"^(?:(?<type>s3|azure|gcs)://(?<bucket>[A-Za-z0-9._-]+)|(?=/))(?<path>/\P{C}{0,1000}[^\s\p{C}])?\z")]
    private static partial Regex Location();
}
