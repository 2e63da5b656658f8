using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;
using YamlDotNet.Core;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// What a person probably meant where YAML reads something else: most often a value, such as a password, that needs quotes. Values are never shown.
/// </summary>
internal static partial class YamlMistakes
{
    private const string Indicators = "!&*@%`|>,]}";

    /// <summary>The problem as a person sees it; null when the place shows none of the usual mistakes.</summary>
    /// <param name="text">The document.</param>
    /// <param name="message">What the parser said.</param>
    /// <param name="line">Where it said so, from 1; 0 when it did not.</param>
    /// <param name="parsed">The line up to which the parser had accepted the document.</param>
    /// <param name="source">Name of the document.</param>
    public static ConfigurationProblem? Explain(string text, string message, int line, int parsed, string source)
    {
        string[] lines = text.Split('\n');
        // The parser knows no place of an alias, and of a bracket only that the document ended.
        if (MissingAnchor().Match(message) is { Success: true } alias)
        {
            line = 1 + Array.FindIndex(lines, l => l.Contains("*" + alias.Groups[1].Value, StringComparison.Ordinal));
        }

        line = Math.Min(line, lines.Length);
        // It stops at a tab, or before it. When it names the tab itself, its line can be any earlier one.
        var suspects = message.Contains(" tab ", StringComparison.Ordinal) ? Enumerable.Range(Math.Max(line, parsed), lines.Length) : [];
        foreach (var at in suspects.Concat([line, line + 1]).Where(at => at >= 1 && at <= lines.Length))
        {
            if (lines[at - 1].AsSpan(0, Depth(lines[at - 1])).Contains('\t'))
            {
                var key = Entries(lines[at - 1]).FirstOrDefault().Key ?? "";
                return new(PathOf(lines, at, key), "is indented by a tab, which YAML does not allow: use spaces", ConfigurationProblemKind.Syntax, at, source);
            }
        }

        for (var at = line > 0 ? line : 1; at <= (line > 0 ? line : lines.Length); at++)
        {
            foreach (var (key, value) in Entries(lines[at - 1]))
            {
                if (MistakeOf(value) is { } mistake) return new(PathOf(lines, at, key), mistake, ConfigurationProblemKind.Syntax, at, source);
            }
        }

        // Where a bracket became a comment, the parser complains of what comes below.
        for (var at = line > 0 ? line : lines.Length; at >= 1; at--)
        {
            if (CutBefore(lines[at - 1]) is { } cut)
            {
                return new(PathOf(lines, at, cut), "has a # in its value, which starts a comment in YAML: put it in quotes, '...'",
                    ConfigurationProblemKind.Syntax, at, source);
            }
        }

        return Array.FindIndex(lines, static l => l.Contains(":\u00A0", StringComparison.Ordinal) || l.StartsWith('\u00A0')) is >= 0 and var pasted
            ? new("", "has a no-break space (U+00A0): replace it with an ordinary space", ConfigurationProblemKind.Syntax, pasted + 1, source)
            : null;
    }

    /// <summary>The parser's error in our words. The parser has no error codes, so unknown texts get general advice.</summary>
    public static string Translate(Exception error)
    {
        bool Has(string fragment) => error.Message.Contains(fragment, StringComparison.OrdinalIgnoreCase);
        return error switch
        {
            AnchorNotFoundException => "an alias (*name) has no anchor (&name); define the anchor, or put the value in quotes",
            _ when Has("escape") || Has("hexadecimal") || Has("surrogate") =>
                "a backslash in double quotes starts an invalid escape sequence; use single quotes",
            _ when Has("comment") => "a comment is not allowed here; move the comment to its own line, or put the value in quotes",
            _ when Has("quoted scalar") => "a quote is not closed; add the closing quote",
            _ when error is InvalidOperationException || Has("flow ") || Has("node content") =>
                "a list or map is incomplete; check for a missing value, comma or closing bracket",
            _ when Has(" tab ") => "a line is indented by a tab; use spaces",
            _ when Has("mapping") || Has("simple key") || Has("block ") =>
                "expected 'key: value' or '- item'; check the indentation and the colons near this line",
            _ => "unexpected text; check the indentation, and put values with special characters in quotes",
        };
    }

    /// <summary>The key whose value has a # that takes a closing bracket with it; null when there is none.</summary>
    private static string? CutBefore(string line)
    {
        if (line.IndexOf(" #", StringComparison.Ordinal) is not (>= 0 and var hash) || !IsOpen(line[..hash]) || IsOpen(line)) return null;
        return Entries(line[..(hash + 1)]).Select(static entry => entry.Key).SkipLast(1).LastOrDefault();

        static bool IsOpen(string text) => text.Count(static c => c is '{' or '[') > text.Count(static c => c is '}' or ']');
    }

    private static string? MistakeOf(string value) => value switch
    {
        [] => null,
        ['{' or '[', ..] => value.Count(static c => c is '{' or '[') > value.Count(static c => c is '}' or ']')
            ? $"has a value that begins with {value[0]}, and the bracket is not closed: close it, or put the value in quotes, '{value[0]}...'" : null,
        ['\'' or '"', ..] => Quoted().IsMatch(value) ? null : "has a quote that is not closed: close it, and double any quote inside single quotes, as in 'it''s'",
        [var first, ..] when Indicators.Contains(first) =>
            $"has a value that begins with {first}, which has a special meaning in YAML: put it in quotes, '{first}...'",
        _ => value.Contains(": ", StringComparison.Ordinal) ? "has a value with a colon followed by a space: put it in quotes, '...'" : null,
    };

    /// <summary>Keys and values of a line, those in braces included; an item of a list has no key.</summary>
    private static IEnumerable<(string Key, string Value)> Entries(string line)
    {
        if (OwnKey().Match(line) is not { Success: true } own)
        {
            if (Item().Match(line) is { Success: true } item) yield return ("", item.Groups[1].Value);
            yield break;
        }

        var (key, value) = (own.Groups[1].Value, own.Groups[2].Value.TrimEnd());
        foreach (var inner in value is ['{', ..] ? InBraces(key, value) : []) yield return inner;
        yield return (key, value);
    }

    private static IEnumerable<(string Key, string Value)> InBraces(string key, string value)
    {
        var above = new List<string> { key };
        var (last, end) = ("", 0);
        foreach (Match entry in InnerKey().Matches(value))
        {
            var left = Math.Max(1, above.Count - value[end..entry.Index].Count(static c => c == '}'));
            above.RemoveRange(left, above.Count - left);
            if (entry.Value[0] == '{' && last.Length > 0) above.Add(last);
            (last, end) = (entry.Groups[1].Value, entry.Index + entry.Length);
            yield return (string.Join('.', above.Append(last)), entry.Groups[2].Value.TrimEnd());
        }
    }

    /// <summary>The dotted path of a key: the lines above that are indented less.</summary>
    private static string PathOf(string[] lines, int line, string key)
    {
        var parts = new List<string>();
        if (key.Length > 0) parts.Add(key);
        var depth = Depth(lines[line - 1]);
        for (var at = line - 2; at >= 0 && depth > 0; at--)
        {
            if (Depth(lines[at]) >= depth || OwnKey().Match(lines[at]) is not { Success: true } above) continue;
            depth = Depth(lines[at]);
            parts.Insert(0, above.Groups[1].Value);
        }

        return string.Join('.', parts);
    }

    private static int Depth(string line) => line.Length - line.TrimStart().Length;

    [GeneratedRegex("""^\s*(?:-\s+)?["']?([\w.-]+)["']?\s*:(?:\s+(.*))?$""")]
    private static partial Regex OwnKey();

    [GeneratedRegex("""[{,]\s*["']?([\w.-]+)["']?\s*:\s+([^,{}]*)""")]
    private static partial Regex InnerKey();

    [GeneratedRegex("""^(?:'(?:[^']|'')*'|"(?:[^"\\]|\\.)*")\s*(?:#.*)?$""")]
    private static partial Regex Quoted();

    [GeneratedRegex(@"^\s*-\s+(\S.*)$")]
    private static partial Regex Item();

    [GeneratedRegex("anchor '([^']*)'")]
    private static partial Regex MissingAnchor();
}
