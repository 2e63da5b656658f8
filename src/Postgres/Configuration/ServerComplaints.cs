using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>Makes refusals that a person can act on of what <c>postgres</c> writes about a configuration file (guc.c, guc-file.l), in English.</summary>
internal static partial class ServerComplaints
{
    private const string UnknownName = "unrecognized configuration parameter";

    /// <summary>Whether the names that the server knows are needed to explain what it wrote.</summary>
    internal static bool NameUnknown(string output) => output.Contains(UnknownName, StringComparison.Ordinal);

    /// <summary>One refusal for each parameter that is named; what names none is not in it.</summary>
    /// <param name="output">What the server wrote, without a prefix before the severity.</param>
    /// <param name="majorVersion">Its version.</param>
    /// <param name="known">Names that it knows, for the nearest one.</param>
    internal static ImmutableArray<RefusedParameter> Read(string output, int majorVersion, IReadOnlyCollection<string> known)
    {
        var refused = ImmutableArray.CreateBuilder<RefusedParameter>();
        bool follows = false;
        foreach (string line in output.Split('\n'))
        {
            if (Message().Match(line) is not { Success: true } message) continue;
            string text = message.Groups[2].Value.TrimEnd();
            if (message.Groups[1].ValueSpan is "HINT" or "DETAIL")
            {
                if (follows) refused[^1] = refused[^1] with { Reason = $"{refused[^1].Reason} ({text.TrimEnd('.')})" };
                continue;
            }
            Match name = Name().Match(text);
            follows = name.Success;
            if (follows) refused.Add(new(name.Groups[1].Value, Reason(text, name.Groups[1].Value, majorVersion, known)));
        }
        return refused.ToImmutable();
    }

    /// <summary>The last FATAL with its detail; null when there is none.</summary>
    internal static string? LastFatal(string output)
    {
        string? fatal = null;
        foreach (Match message in output.Split('\n').Select(static line => Message().Match(line)).Where(static message => message.Success))
        {
            if (message.Groups[1].ValueSpan is "FATAL") fatal = message.Groups[2].Value.TrimEnd();
            else if (message.Groups[1].ValueSpan is "DETAIL" && fatal is not null) fatal += $" ({message.Groups[2].Value.TrimEnd()})";
        }
        return fatal;
    }

    private static string Reason(string text, string name, int majorVersion, IReadOnlyCollection<string> known)
    {
        if (text.StartsWith(UnknownName, StringComparison.Ordinal))
            return $"PostgreSQL {majorVersion} has no parameter of this name{Meant(name, majorVersion, known)}";
        if (Range().Match(text) is { Success: true } range)
        {
            string unit = range.Groups["unit"].Value;
            return $"{range.Groups["value"].Value}{unit} is outside the valid range of {range.Groups["min"].Value}{unit} "
                + $"to {range.Groups["max"].Value}{unit}";
        }
        if (Invalid().Match(text) is { Success: true } invalid) return $"\"{invalid.Groups[1].Value}\" is not a valid "
            + $"value in PostgreSQL {majorVersion}";
        return text.Replace($"parameter \"{name}\"", "it", StringComparison.Ordinal);
    }

    /// <summary>What a name that the server does not know probably meant, as the end of a sentence; empty when nothing is near.</summary>
    internal static string Meant(string name, int majorVersion, IReadOnlyCollection<string> known)
    {
        if (ParameterHistory.Explain(name, majorVersion) is { } history) return $"; {history}";
        string word = name.Trim().ToLowerInvariant().Replace('-', '_').Replace(' ', '_');
        if (SettingHints.Nearest(word, [.. known, .. ParameterTranslation.Understood(majorVersion)]) is { } near) return $"; did you mean '{near}'?";
        // Shortened beyond any typing error, and only one begins so.
        string[] longer = word.Length > 3 ? [.. known.Where(name => name.StartsWith(word, StringComparison.Ordinal))] : [];
        if (longer is [var whole]) return $"; did you mean '{whole}'?";
        return SettingHints.Nearest(word, ParameterHistory.Names) is { } other && ParameterHistory.Explain(other, majorVersion) is { } why
            ? $"; did you mean '{other}'? But {why}"
            : "";
    }

    [GeneratedRegex("^(LOG|WARNING|ERROR|FATAL|HINT|DETAIL):  (.*)$")]
    private static partial Regex Message();

    [GeneratedRegex("parameter \"([^\"]+)\"")]
    private static partial Regex Name();

    [GeneratedRegex("""^invalid value for parameter "[^"]+": "(.*)"$""")]
    private static partial Regex Invalid();

    // Some versions write the unit beside the limits, too.
    [GeneratedRegex("""^(?<value>\S+)(?<unit> \w+)? is outside the valid range for parameter "[^"]+" \((?<min>\S+)(?: \w+)? \.\. (?<max>[^\s)]+)(?: \w+)?\)""")]
    private static partial Regex Range();
}
