using System.CommandLine;
using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Backups;

/// <summary>A repository as the operator described it.</summary>
/// <param name="Location">The directory or the S3 URL.</param>
/// <param name="Text">pgBackRest's options, one <c>name=value</c> in each line.</param>
/// <param name="HasSecrets">Whether an option is a credential.</param>
internal sealed record RepositoryChoice(string Location, string Text, bool HasSecrets);

/// <summary>The command line options that describe a repository.</summary>
internal sealed partial class RepositoryOptions(string name, string description)
{
    private static readonly (string Option, string Variable)[] S3Needs =
    [
        ("repo1-s3-endpoint", "AWS_ENDPOINT_URL"), ("repo1-s3-region", "AWS_REGION"),
        ("repo1-s3-key", "AWS_ACCESS_KEY_ID"), ("repo1-s3-key-secret", "AWS_SECRET_ACCESS_KEY"),
    ];

    private readonly Option<string?> location = new(name) { Description = $"{description}: a shared directory, or s3://BUCKET/PATH", HelpName = "LOCATION" };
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
            throw new CliException($"{name} must be an absolute path or s3://BUCKET/PATH, without credentials.", 2);
        SortedDictionary<string, string> options = new(StringComparer.Ordinal);
        foreach ((int index, string line) in ReadLines(parsed.GetValue(file), terminal).Index())
            if (line is not ("" or ['#' or ';', ..] or "[global]")) Add(options, line, $"Line {index + 1} of --options-file");
        foreach (string option in given)
        {
            if (Add(options, option, "--option") is var added && PgBackRest.IsSecret(added))
                throw new CliException($"Other users can read a command's arguments. Pass {added} with --options-file.", 2);
        }
        options["repo1-path"] = Path.GetFullPath("/" + parts.Groups["path"].Value);
        if (options.ContainsKey("repo1-cipher-pass")) options.TryAdd("repo1-cipher-type", "aes-256-cbc");
        if (parts.Groups["bucket"] is { Success: true, Value: var bucket }) CompleteS3(options, bucket, terminal);
        return new(place, string.Concat(options.Select(static option => $"{option.Key}={option.Value}\n")), options.Keys.Any(PgBackRest.IsSecret));
    }

    private static string[] ReadLines(string? path, Terminal terminal)
    {
        if (path is null) return [];
        List<ConfigurationProblem> problems = [];
        string? text = path == "-" ? ConfigurationText.Read(terminal.Input, "standard input", problems) : ConfigurationText.Read(path, problems);
        return text?.TrimStart('\uFEFF').ReplaceLineEndings("\n").Split('\n', StringSplitOptions.TrimEntries)
            ?? throw new CliException(string.Join('\n', problems), 2);
    }

    /// <summary>The messages never repeat the line, which can contain a credential.</summary>
    private static string Add(SortedDictionary<string, string> options, string line, string source)
    {
        if (line.Split('=', 2, StringSplitOptions.TrimEntries) is not [var key, [_, ..] value] || !Name().IsMatch(key) || value.Any(char.IsControl))
            throw new CliException($"{source} must have the form NAME=VALUE, such as process-max=4.", 2);
        if (Reserved().IsMatch(key))
            throw new CliException($"{source}: remove {key}. The agent sets the server, the repository's location and the retention (--retention).", 2);
        return options.TryAdd(key, value) ? key : throw new CliException($"{source}: {key} is given twice. Remove one value.", 2);
    }

    private static void CompleteS3(SortedDictionary<string, string> options, string bucket, Terminal terminal)
    {
        (options["repo1-type"], options["repo1-s3-bucket"]) = ("s3", bucket);
        bool needsKeys = options.GetValueOrDefault("repo1-s3-key-type", "shared") == "shared";
        foreach ((string option, string variable) in
            S3Needs.Where(need => !options.ContainsKey(need.Option) && (needsKeys || !PgBackRest.IsSecret(need.Option))))
        {
            string value = Environment.GetEnvironmentVariable(variable) ?? (Console.IsInputRedirected
                ? throw new CliException($"S3 needs the option {option}. Pass it with --options-file, or set {variable}.", 2)
                : PgBackRest.IsSecret(option) ? terminal.PromptHidden(option) : terminal.Prompt(option, null));
            Add(options, $"{option}={value}", option);
        }
    }

    [GeneratedRegex(@"^(?:s3://(?<bucket>[A-Za-z0-9._-]+)|(?=/))(?<path>/\P{C}{0,1000}[^\s\p{C}])?\z")]
    private static partial Regex Location();

    [GeneratedRegex("^[a-z][a-z0-9-]*$")]
    private static partial Regex Name();

    [GeneratedRegex(@"^(pg\d*-|repo(?!1-)|repo1-(path|type|host|s3-bucket|retention-full(-type)?)$|backup-standby$|link-|tablespace-map|recovery-option$)")]
    private static partial Regex Reserved();
}
