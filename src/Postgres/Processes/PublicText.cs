using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Keeps the secrets of the configuration out of failure messages, which the REST API shows without credentials.</summary>
public static partial class PublicText
{
    private const string Mask = "***";
    private const int ShortestSecret = 4;

    /// <summary>A command's first word. It can be a mistaken variable assignment, such as PGPASSWORD=VALUE.</summary>
    public static string OfProgram(string word) => word.Split('=', 2) is [var name, _] ? $"{name}={Mask}" : word;

    /// <summary>A message about parameters, in which PostgreSQL or the agent may have quoted a value that is not public.</summary>
    public static string OfParameters(string message, PostgresSettings settings) =>
        message.Length == 0 ? message : settings.Parameters.Concat(settings.RecoveryConf)
            .Where(static parameter => SettingMask.OfParameter(parameter.Key, parameter.Value) != parameter.Value)
            .Aggregate(message, static (text, parameter) => text
                .Replace($"\"{parameter.Value}\"", $"\"{SettingMask.Text}\"", StringComparison.Ordinal)
                .Replace($"'{parameter.Value.Replace("'", "''", StringComparison.Ordinal)}'", $"'{SettingMask.Text}'", StringComparison.Ordinal));

    /// <summary>Describes the failure of a user's command. Usage messages and shell traces repeat the configured arguments.</summary>
    internal static string OfFailure(ToolResult result, string? command, IEnumerable<ToolOption> options)
    {
        IEnumerable<string> arguments = (ShellWords.Split(command ?? "") ?? []).Skip(1).Concat(options.Select(static option => option.Value ?? ""));
        IEnumerable<string> secrets =
            from argument in arguments
            from part in Separator().Split(argument).Append(OptionName().Replace(argument, ""))
            let value = OptionName().Replace(part, "")
            where value.Length >= ShortestSecret
            orderby value.Length descending
            select value;
        string output = secrets.Aggregate(result.Output, static (text, secret) => text.Replace(secret, Mask, StringComparison.Ordinal));
        return (result with { Output = output }).Describe();
    }

    /// <summary>Lines of PostgreSQL's log, which quotes a failed command and an invalid value in full.</summary>
    internal static string OfServerLog(string lines) => QuotedValue().Replace(
        QuotedCommand().Replace(lines, Mask), static value => SettingMask.OfParameter(value.Groups["name"].Value, value.Value)!);

    /// <summary>Why a pg_hba rule is invalid, up to the value of a quoted option. The end of that value is unknown.</summary>
    internal static string OfRuleProblem(string problem) => QuotedOption().Replace(problem, "$1" + SettingMask.Text);

    [GeneratedRegex("""[\s'"=:@;,&?]+""")]
    private static partial Regex Separator();

    [GeneratedRegex("^(--[^=]*=?|-.)")]
    private static partial Regex OptionName();

    [GeneratedRegex("""(?<=command ").*(?=")|(?<=command was: ).*""")]
    private static partial Regex QuotedCommand();

    [GeneratedRegex("""(?<=invalid value for parameter "(?<name>[^"]+)": ").*(?=")""")]
    private static partial Regex QuotedValue();

    [GeneratedRegex("('[^' ]*=).*")]
    private static partial Regex QuotedOption();
}
