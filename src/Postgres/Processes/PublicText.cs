using System.Text.RegularExpressions;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Keeps the secrets of a node's local file out of failure messages, which the REST API shows without credentials.</summary>
public static partial class PublicText
{
    private const string Mask = "***";
    private const int ShortestSecret = 4;

    /// <summary>A command's first word. It can be a mistaken variable assignment, such as PGPASSWORD=VALUE.</summary>
    public static string OfProgram(string word) => word.Split('=', 2) is [var name, _] ? $"{name}={Mask}" : word;

    /// <summary>The value of a PostgreSQL parameter.</summary>
    public static string? OfParameter(string name, string? value) => SecretParameter().IsMatch(name) ? Mask : value;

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

    /// <summary>Lines of PostgreSQL's log, which quotes a failed command in full.</summary>
    internal static string OfServerLog(string lines) => QuotedCommand().Replace(lines, Mask);

    /// <summary>A pg_hba rule up to its first secret. In an invalid rule, the end of the secret is unknown.</summary>
    internal static string OfRule(string rule) => RuleSecret().Replace(rule, "$1" + Mask);

    [GeneratedRegex("""[\s'"=:@;,&?]+""")]
    private static partial Regex Separator();

    [GeneratedRegex("^(--[^=]*=?|-.)")]
    private static partial Regex OptionName();

    [GeneratedRegex("""(?<=command ").*(?=")|(?<=command was: ).*""")]
    private static partial Regex QuotedCommand();

    [GeneratedRegex(@"((?:pass|secret)\w*\s*=).*", RegexOptions.IgnoreCase)]
    private static partial Regex RuleSecret();

    [GeneratedRegex("(command|conninfo|dsn|password|passphrase|secret|token|key)$", RegexOptions.IgnoreCase)]
    private static partial Regex SecretParameter();
}
