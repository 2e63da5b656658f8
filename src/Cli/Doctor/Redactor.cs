using System.Text.RegularExpressions;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Doctor;

/// <summary>
/// Removes secrets from the content of a bundle. Commands and connection strings are removed whole, because a secret in
/// them can have any form. A value that is removed in one place is also removed wherever a message quotes it.
/// </summary>
internal sealed partial class Redactor
{
    private const string Mask = "***";
    private const int ShortestQuoted = 4;
    private readonly HashSet<string> secrets = [];

    /// <summary>Learns the secrets of a document. Call this for every document before the first redaction.</summary>
    public void Learn(SettingValue document) => Walk(document, "", false, (text, isSecret) =>
    {
        if (isSecret && text.Length >= ShortestQuoted) secrets.Add(text);
        return text;
    });

    public SettingValue Redact(SettingValue document) => Walk(document, "", false, (text, isSecret) => isSecret ? Mask : Redact(text));

    public string Redact(string text)
    {
        foreach (string secret in secrets.OrderByDescending(static secret => secret.Length)) text = text.Replace(secret, Mask, StringComparison.Ordinal);
        return Token().Replace(SqlPassword().Replace(MaskedDocument.WithoutPasswords(text), "$1" + Mask), Mask);
    }

    private static SettingValue Walk(SettingValue value, string key, bool isSecret, Func<string, bool, string> change)
    {
        // Custom bootstrap and clone methods pass every key to their command as an argument. A record of discarded WAL also has a command.
        isSecret |= SecretKey().IsMatch(key) || (value is SettingMap method && method["command"] is not null && method["commits"] is null);
        switch (value)
        {
            // These keys are names of members, slots and loggers. A dot in them does not mean a custom parameter.
            case SettingMap named when key is "members" or "peers" or "failsafe" or "stands" or "declines" or "newest_answers" or "slots" or "loggers":
                return named with { Entries = [.. named.Entries.Select(entry => entry with { Value = Walk(entry.Value, "", isSecret, change) })] };
            case SettingMap operation when key is "operation":
                return Walk(operation with { Entries = [.. operation.Entries.Where(static entry => entry.Key is not ("by" or "reason"))] }, "", isSecret, change);
            case SettingMap map:
                return map with { Entries = [.. map.Entries.Select(entry => entry with { Value = Walk(entry.Value, entry.Key, isSecret, change) })] };
            case SettingList list:
                return list with { Items = [.. list.Items.Select(item => Walk(item, "", isSecret, change))] };
            // Events carry changes of the configuration as JSON text.
            case SettingScalar { Text: ['{', ..] } nested when !isSecret && SettingJson.ParseObject(nested.Text, []) is { } inner:
                return nested with { Text = SettingJson.Write(Walk(inner, "", false, change)) };
            case SettingScalar scalar when scalar.Kind == SettingScalarKind.Text || (isSecret && scalar.Kind == SettingScalarKind.Number):
                return scalar with { Text = change(scalar.Text, isSecret), Kind = SettingScalarKind.Text };
            default:
                return value;
        }
    }

    [GeneratedRegex("""
        (password|passwd|passphrase|secret|token|apikey|[_.-]key|[_.-]pass|command|conninfo|headers|callbacks|dsn|endpoint)$
        | ^(post_bootstrap|post_init|post_upgrade|pre_promote|before_stop)$ | ^(?!patroni).+\.
        """, RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex SecretKey();

    [GeneratedRegex(@"(\bPASSWORD\s+)E?'(?:[^']|'')*'", RegexOptions.IgnoreCase)]
    private static partial Regex SqlPassword();

    [GeneratedRegex(@"\bjoin1_[\w-]+")]
    private static partial Regex Token();
}
