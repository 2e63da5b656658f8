using System.Text.RegularExpressions;

namespace Patroni.Raft.IntegrationTests.CommandLine;

/// <summary>A command of a document with the output that the document shows below it.</summary>
/// <param name="Line">Line of the document, from 1.</param>
/// <param name="Command">What a human types.</param>
/// <param name="Output">What the document shows; empty when it shows nothing. A line of three dots stands for any lines.</param>
internal sealed record RunbookStep(int Line, string Command, IReadOnlyList<string> Output);

/// <summary>
/// The commands of a Markdown page. In a <c>console</c> block, "$ " starts a command and other lines are output.
/// A command continues after a backslash and through a here-document named END.
/// A line <c>&lt;!-- test: COMMAND --&gt;</c> is a command that readers do not see, such as a polling loop.
/// </summary>
internal static partial class Runbook
{
    private const string Opening = "```console";

    public static IReadOnlyList<RunbookStep> Read(string document)
    {
        var steps = new List<RunbookStep>();
        string[] lines = document.ReplaceLineEndings("\n").Split('\n');
        for (int i = 0; i < lines.Length; i++)
        {
            if (Hidden().Match(lines[i]) is { Success: true } hidden) steps.Add(new(i + 1, hidden.Groups[1].Value, []));
            if (lines[i].Trim() != Opening) continue;
            int indent = Indent(lines[i]);
            while (lines[++i].Trim() != "```")
            {
                string line = lines[i][Math.Min(indent, lines[i].Length)..];
                if (line.StartsWith("$ ", StringComparison.Ordinal)) steps.Add(new(i + 1, line[2..], []));
                else if (Continues(steps[^1].Command)) steps[^1] = steps[^1] with { Command = $"{steps[^1].Command}\n{line}" };
                else steps[^1] = steps[^1] with { Output = [.. steps[^1].Output, line] };
            }
        }
        return steps;
    }

    /// <summary>
    /// The commands by block. A block runs on each machine if the paragraph before it says "on every node".
    /// Other blocks and hidden commands run on one machine.
    /// </summary>
    public static IEnumerable<(bool IsEverywhere, IReadOnlyList<RunbookStep> Steps)> Blocks(string document)
    {
        string[] lines = document.ReplaceLineEndings("\n").Split('\n', StringSplitOptions.TrimEntries);
        foreach (IGrouping<int, RunbookStep> block in Read(document).GroupBy(StartOf))
        {
            int end = Array.FindLastIndex(lines, block.Key - 1, static line => line.Length > 0);
            string paragraph = string.Join(' ', lines[(Array.LastIndexOf(lines, "", end) + 1)..(end + 1)]);
            bool isEverywhere = paragraph.Contains("on every node", StringComparison.OrdinalIgnoreCase);
            yield return (isEverywhere && lines[block.Key] == Opening, [.. block]);
        }

        int StartOf(RunbookStep step) =>
            Array.FindLastIndex(lines, step.Line - 1, static line => line == Opening || Hidden().IsMatch(line));
    }

    private static int Indent(string line) => line.Length - line.TrimStart().Length;

    private static bool Continues(string command) => command.EndsWith('\\')
        || (command.Contains("<<'END'", StringComparison.Ordinal) && !command.EndsWith("\nEND", StringComparison.Ordinal));

    /// <summary>The first line in which an output differs from what a document shows, or null. Numbers that no two runs share do not count.</summary>
    public static string? Difference(IReadOnlyList<string> shown, string output)
    {
        // Some tests use fewer nodes than a page assumes.
        string[] real = [.. output.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n')
            .Where(static line => !line.EndsWith("[availability.too-few-nodes]", StringComparison.Ordinal)).Select(Normal)];
        int at = 0;
        for (int i = 0; i < shown.Count; i++)
        {
            if (shown[i].Trim() == "...")
            {
                if (i == shown.Count - 1) return null;
                string next = Normal(shown[i + 1]);
                int found = Array.FindIndex(real, at, line => line == next);
                if (found < 0) return $"after '...' nothing reads: {next}";
                at = found;
                continue;
            }
            string line = at < real.Length ? real[at] : "(nothing)";
            if (line != Normal(shown[i])) return $"shown: {Normal(shown[i])}\n  real: {line}";
            at++;
        }
        return at < real.Length && real[at].Length > 0 ? $"there is more: {real[at]}" : null;
    }

    /// <summary>
    /// A line without what differs between two runs of the same commands: positions, times, ids, ports, timelines, and the widths that follow from them.
    /// </summary>
    private static string Normal(string line)
    {
        string text = SystemIdentifier().Replace(line, "ID");
        text = Timestamp().Replace(text, "TIME");
        text = Clock().Replace(text, "TIME");
        text = Duration().Replace(text, "DURATION");
        text = Position().Replace(text, "LSN");
        text = Port().Replace(text, "HOST:PORT");
        text = Numbered().Replace(text, "$1 N");
        text = Cell().Replace(text, "| N ");
        text = Percent().Replace(text, "N%");
        text = Dashes().Replace(text, "-");
        text = Blanks().Replace(text, " ").TrimEnd();
        // A replica connects anew for seconds after its primary was restarted, and reports it a moment later: both are what the page shows.
        return text.Replace("| Replica | running |", "| Replica | streaming |", StringComparison.Ordinal);
    }

    [GeneratedRegex("^ *<!-- test: (.+) -->$")]
    private static partial Regex Hidden();

    [GeneratedRegex(@"\b\d{19}\b")]
    private static partial Regex SystemIdentifier();

    [GeneratedRegex(@"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?( ?[+-]\d\d:\d\d)?")]
    private static partial Regex Timestamp();

    [GeneratedRegex(@"\b\d\d:\d\d:\d\d\.\d+")]
    private static partial Regex Clock();

    [GeneratedRegex(@"[+-]?[\d,]+\.\d+ s\b")]
    private static partial Regex Duration();

    [GeneratedRegex(@"\b[0-9A-F]{1,8}/[0-9A-F]{1,8}\b")]
    private static partial Regex Position();

    [GeneratedRegex(@"127\.0\.0\.1:\d+")]
    private static partial Regex Port();

    [GeneratedRegex(@"\b(timeline|epoch|vacancy|version|term) \d+(\.\d+)?")]
    private static partial Regex Numbered();

    [GeneratedRegex(@"\| +\d+ (?=\|)")]
    private static partial Regex Cell();

    [GeneratedRegex(@"\d+ ?%")]
    private static partial Regex Percent();

    [GeneratedRegex(@"-{2,}")]
    private static partial Regex Dashes();

    [GeneratedRegex(@" {2,}")]
    private static partial Regex Blanks();
}
