using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>What the server makes of a configuration file that is people's own.</summary>
/// <param name="Text">The file and all that it includes, as it was read.</param>
/// <param name="Corrected">
/// What the server shall get instead: the same without the lines that it refuses, and with whole lists of libraries where they had been cut short. Null when it
/// takes everything, or could not be asked.
/// </param>
/// <param name="LeftOut">What is left out of <paramref name="Corrected"/>: file, line and reason.</param>
internal sealed record UserFileVerdict(string Text, string? Corrected, ImmutableArray<string> LeftOut)
{
    /// <summary>Whether the server did not run to its end, so that the file was not checked.</summary>
    public bool IsUnfinished { get; init; }
}

/// <summary>
/// Has the installed server read the files that people write: postgresql.base.conf or custom_conf, and postgresql.auto.conf. With one line that it refuses
/// PostgreSQL does not start, and takes nothing of a reload, not even whom to follow (guc-file.l). Included files are put in the place of their directives,
/// so that a line of any of them can be left out.
/// </summary>
internal static partial class UserFileTrial
{
    internal const string PrivateMark = "# Copied from a private file:\n";
    private const int DeepestInclude = 10;
    private const int Rounds = 50;
    private const int Remembered = 16;
    // A parameter of nobody's, as extensions have them: the server takes it, and ALTER SYSTEM keeps it.
    private const string WholeList = "patroni_raft.";
    private static readonly ConcurrentDictionary<string, UserFileVerdict> Verdicts = new(StringComparer.Ordinal);

    /// <summary>The verdict; null when there is no such file.</summary>
    /// <param name="settings">Where the programs are.</param>
    /// <param name="majorVersion">Version of the server.</param>
    /// <param name="path">The file.</param>
    /// <param name="isReplaced">
    /// Whether the corrected text takes the file's place: what it leaves out of a list of libraries must then come back from there.
    /// </param>
    /// <param name="cancellation">Ends the trial.</param>
    internal static async Task<UserFileVerdict?> RunAsync(
        PostgresSettings settings, int majorVersion, string path, bool isReplaced, CancellationToken cancellation)
    {
        if (Read(path, 0) is not { Count: > 0 } lines) return null;
        string binary = settings.Binary("postgres"), text = Join(lines);
        bool isChanged = isReplaced && TakeWholeLists(lines);
        // Libraries come and go without the program and the file.
        ImmutableArray<(RefusedParameter Refused, string Installed)> missing =
            PreloadLibraries.Check(WithPath(settings, ValuesOf(lines)), binary, majorVersion);
        string libraries = string.Join('\n', missing.Select(static list => $"{list.Refused}: {list.Installed}"));
        string key = $"{binary}\n{File.GetLastWriteTimeUtc(binary).Ticks}\n{path}\n{libraries}\n{text}";
        if (Verdicts.TryGetValue(key, out UserFileVerdict? known)) return known;
        string whole = LeaveOut(missing, lines, out ImmutableArray<string> leftOut);
        (ImmutableArray<string>? judged, bool isUnfinished) = await JudgeAsync(binary, majorVersion, lines, leftOut, cancellation);
        if (judged is not { } refused) return new(text, null, []) { IsUnfinished = isUnfinished };
        UserFileVerdict verdict = new(text, refused.IsEmpty && !isChanged ? null : Join(lines) + (isReplaced ? whole : ""), refused);
        if (Verdicts.Count >= Remembered) Verdicts.Clear();
        return Verdicts[key] = verdict;
    }

    /// <summary>The file and all that it includes; empty when it cannot be read.</summary>
    internal static string Read(string path) => Read(path, 0) is { } lines ? Join(lines) : "";

    /// <summary>The text that one line of a file includes from the file's own directory. Null for any other line.</summary>
    internal static string? IncludedBy(string path, string line)
    {
        if (Include().Match(line) is not { Success: true } include) return null;
        string target = Unquote(include.Groups[2].Value);
        if (Path.IsPathRooted(target) && !target.StartsWith(Path.GetDirectoryName(path) + "/", StringComparison.Ordinal)) return null;
        return Read(path, 0, [line]) is { Count: > 0 } lines ? (IsPrivate(lines) ? PrivateMark : "") + Join(lines) : null;
    }

    /// <summary>Whether other users cannot read the file, or a file that it includes.</summary>
    internal static bool HasPrivateLines(string path) => IsPrivate(Read(path, 0) ?? []);

    private static bool IsPrivate(List<Line> lines) =>
        lines.DistinctBy(static line => line.File).Any(static line => !File.GetUnixFileMode(line.File).HasFlag(UnixFileMode.OtherRead));

    /// <summary>What a file and all that it includes set a parameter to; null when they do not.</summary>
    internal static string? ValueOf(string path, string name) =>
        LinesOf(path, name).Select(static line => line.Value).LastOrDefault();

    /// <summary>The places where a file and its includes set a parameter, in PostgreSQL's order.</summary>
    internal static IEnumerable<(string File, string Value)> LinesOf(string path, string name) =>
        (Read(path, 0) ?? []).Where(line => line.Sets(name))
            .Select(static line => (line.File, Unquote(Setting().Match(line.Text).Groups[2].Value)));

    /// <summary>All parameters that a text sets in which nothing is included.</summary>
    internal static ImmutableSortedDictionary<string, string> ValuesIn(string text) =>
        ValuesOf(text.Split('\n').Select(static (line, i) => new Line(line, "", i + 1)));

    /// <summary>The same text in which the lines that set certain parameters are comments.</summary>
    internal static string Without(string text, IEnumerable<string> names)
    {
        HashSet<string> left = new(names, StringComparer.OrdinalIgnoreCase);
        string[] lines = text.Split('\n');
        for (int i = 0; i < lines.Length; i++)
            if (left.Contains(Setting().Match(lines[i]).Groups[1].Value)) lines[i] = "# " + lines[i];
        return string.Join('\n', lines);
    }

    private static ImmutableSortedDictionary<string, string> ValuesOf(IEnumerable<Line> lines) => ServerParameters.Of(
        lines.Where(static line => !line.IsLeftOut).Select(static line => Setting().Match(line.Text)).Where(static setting => setting.Success)
            .Select(static setting => KeyValuePair.Create(setting.Groups[1].Value, Unquote(setting.Groups[2].Value))));

    /// <summary>
    /// Leaves out what the server refuses, and returns all that is left out with its reason. Null when the server could not be asked, or says nothing that
    /// leads to a line: then the files stay as they are, and a start tells what it thinks of them.
    /// </summary>
    private static async Task<(ImmutableArray<string>? Refused, bool IsUnfinished)> JudgeAsync(
        string binary, int majorVersion, List<Line> lines, ImmutableArray<string> leftOut, CancellationToken cancellation)
    {
        ImmutableArray<string>.Builder refused = leftOut.ToBuilder();
        foreach (Line line in lines.Where(static line => line.Problem is not null)) Refuse(line, line.Problem!);
        for (int round = 0; round < Rounds; round++)
        {
            ToolResult result = await ParameterTrial.ReadFileAsync(binary, Join(lines), cancellation);
            if (result.IsSuccess) return (refused.ToImmutable(), false);
            if (result.Exit is null) return (null, true);
            int before = refused.Count;
            IReadOnlyCollection<string> names =
                ServerComplaints.NameUnknown(result.Output) ? await ParameterTrial.NamesAsync(binary, cancellation) : [];
            foreach (RefusedParameter complaint in ServerComplaints.Read(result.Output, majorVersion, names))
            {
                // Of several lines the last one counts; the one before it is looked at in the next round.
                if (lines.FindLast(line => line.Sets(complaint.Name)) is { } line) Refuse(line, complaint.ToString());
            }
            foreach (Match syntax in SyntaxError().Matches(result.Output))
            {
                int number = int.Parse(syntax.Groups[1].ValueSpan, CultureInfo.InvariantCulture);
                if (number <= lines.Count && !lines[number - 1].IsLeftOut) Refuse(lines[number - 1], $"syntax error{syntax.Groups[2].Value}");
            }
            if (refused.Count == before) break;
        }
        return (null, false);

        void Refuse(Line line, string reason)
        {
            refused.Add(Tell(line, reason));
            line.Leave();
        }
    }

    private static string Tell(Line line, string reason) => $"{line.File} line {line.Number}: {reason}";

    /// <summary>The path of libraries may be configured, and not stand in this file.</summary>
    private static ImmutableSortedDictionary<string, string> WithPath(PostgresSettings settings, ImmutableSortedDictionary<string, string> values) =>
        PreloadLibraries.WithPath(settings, settings.Parameters.TryGetValue(PreloadLibraries.PathName, out string? path)
            ? values.SetItem(PreloadLibraries.PathName, path) : values);

    /// <summary>
    /// A library that is not installed keeps PostgreSQL from starting, or everybody out; the others of the list are kept. Returns lines that keep the whole
    /// lists, for the end of a file.
    /// </summary>
    private static string LeaveOut(
        ImmutableArray<(RefusedParameter Refused, string Installed)> missing, List<Line> lines, out ImmutableArray<string> leftOut)
    {
        var reasons = ImmutableArray.CreateBuilder<string>();
        string whole = "";
        foreach ((RefusedParameter refused, string installed) in missing)
        {
            Line line = lines.FindLast(line => line.Sets(refused.Name))!;
            whole += $"{WholeList}{refused.Name} = {Setting().Match(line.Text).Groups[2].Value}\n";
            reasons.Add(Tell(line, refused.ToString()));
            line.Leave();
            line.Text = $"{refused.Name} = {PostgresqlConf.Quote(installed)}";
        }
        leftOut = reasons.ToImmutable();
        return whole;
    }

    /// <summary>
    /// Puts the whole lists of libraries back, which <see cref="LeaveOut"/> had cut short in the file; returns whether there were any. ALTER SYSTEM keeps the
    /// order of the lines, and writes what it sets at the end: a list that stands behind the one that was kept is a newer wish.
    /// </summary>
    private static bool TakeWholeLists(List<Line> lines)
    {
        List<Line> kept = lines.FindAll(static line => Setting().Match(line.Text).Groups[1].Value.StartsWith(WholeList, StringComparison.OrdinalIgnoreCase));
        foreach (Line whole in kept)
        {
            Match setting = Setting().Match(whole.Text);
            string name = setting.Groups[1].Value[WholeList.Length..];
            int at = lines.FindLastIndex(line => line.Sets(name));
            if (at >= 0 && at < lines.IndexOf(whole)) lines[at].Text = $"{name} = {setting.Groups[2].Value}";
        }
        return lines.RemoveAll(kept.Contains) > 0;
    }

    /// <summary>Lines in the order in which the server reads them; null when the file is not there.</summary>
    private static List<Line>? Read(string path, int depth, string[]? only = null)
    {
        if (!File.Exists(path)) return null;
        List<Line> lines = [];
        int number = 0;
        foreach (string text in only ?? File.ReadLines(path))
        {
            number++;
            if (Include().Match(text) is not { Success: true } include)
            {
                lines.Add(new(text, path, number));
                continue;
            }
            string target = Path.Combine(Path.GetDirectoryName(path)!, Unquote(include.Groups[2].Value));
            string kind = include.Groups[1].Value.ToLowerInvariant();
            string[] files;
            try
            {
                files = kind != "include_dir" ? [target] : !Directory.Exists(target) ? []
                    : [.. Directory.EnumerateFiles(target, "*.conf").Where(static file => Path.GetFileName(file)[0] != '.').Order(StringComparer.Ordinal)];
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                lines.Add(Unreadable(text, path, number, target, error));
                continue;
            }
            List<Line>?[] included = [.. files.Select(file => depth < DeepestInclude ? ReadIncluded(file) : null)];
            if (kind == "include_dir" ? !Directory.Exists(target) : kind == "include" && included[0] is null)
                lines.Add(new(text, path, number) { Problem = $"the include target {target} does not exist" });
            foreach (List<Line>? part in included) lines.AddRange(part ?? []);

            List<Line>? ReadIncluded(string file)
            {
                try
                {
                    return Read(file, depth + 1);
                }
                catch (Exception error) when (error is IOException or UnauthorizedAccessException)
                {
                    // Passed over by the server, too, when it need not exist. The other files of a directory are kept.
                    return kind == "include_if_exists"
                        ? null
                        : [Unreadable(kind == "include" ? text : $"include {PostgresqlConf.Quote(file)}", path, number, file, error)];
                }
            }
        }
        return lines;
    }

    /// <summary>The server does not start with a file that it cannot read.</summary>
    private static Line Unreadable(string text, string path, int number, string target, Exception error) =>
        new(text, path, number) { Problem = $"the include target {target} cannot be read ({ErrorText.Of(error)})" };

    private static string Join(IEnumerable<Line> lines) => string.Concat(lines.Select(static line => line.Text + "\n"));

    private static string Unquote(string value) => value is ['\'', .., '\''] ? value[1..^1].Replace("''", "'").Replace(@"\\", @"\") : value;

    private sealed class Line(string text, string file, int number)
    {
        internal string File => file;
        internal int Number => number;
        internal string Text { get; set; } = text;
        internal string? Problem { get; init; }
        internal bool IsLeftOut { get; private set; }

        internal bool Sets(string name) => !IsLeftOut && Setting().Match(Text).Groups[1].Value.Equals(name, StringComparison.OrdinalIgnoreCase);

        /// <summary>As a comment, so that what was written is still to be seen, and all numbers of lines hold.</summary>
        internal void Leave() => (Text, IsLeftOut) = ("# " + Text, true);
    }

    private const string Value = @"('(?:[^'\\]|''|\\.)*'|[^\s#=']+)";

    [GeneratedRegex(@"^\s*(include|include_if_exists|include_dir)\s*=?\s*" + Value + @"\s*(?:#.*)?$", RegexOptions.IgnoreCase)]
    private static partial Regex Include();

    [GeneratedRegex(@"^\s*([A-Za-z_][\w$.]*)\s*=?\s*" + Value + "?")]
    private static partial Regex Setting();

    [GeneratedRegex("""syntax error in file "[^"]*" line (\d+)(, near .*)?""")]
    private static partial Regex SyntaxError();
}
