using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Migration;

/// <summary>Changes the settings of a YAML text, and keeps the other lines with their comments and their order. Pure.</summary>
internal sealed class YamlEdit
{
    private readonly string[] lines;
    private readonly HashSet<int> deleted = [];
    private readonly List<(int After, string Line)> inserted = [];

    private YamlEdit(string text) => lines = text.Split('\n');

    /// <summary>A text with exactly the wanted settings. It is written anew if lines cannot be edited, as with JSON or aliases.</summary>
    public static string Apply(string? text, SettingMap wanted)
    {
        if (text is not null && Parse(text) is { } present && new YamlEdit(text) is var edit && edit.Change(present, wanted)
            && edit.Result() is var edited && Parse(edited) is { } read && IsSame(read, wanted) && !IgnoredSettings.Repeated(read).Any())
            return edited;
        return string.Concat(wanted.Entries.Select(static entry => YamlText.Block(new SettingMap([entry]))));
    }

    private static SettingMap? Parse(string text) => ConfigurationFiles.Parse(text, "", []);

    private static bool IsSame(SettingValue one, SettingValue other) => YamlText.Block(one) == YamlText.Block(other);

    private static int Indent(string line) => line.Length - line.TrimStart().Length;

    /// <summary>Returns false if a key has no line of its own.</summary>
    private bool Change(SettingMap present, SettingMap wanted)
    {
        if (IsSame(present, wanted)) return true;
        if (present.Entries.IsEmpty || present.Entries.Any(entry => entry.KeyLine < 1 || entry.KeyLine > lines.Length)) return false;
        foreach (SettingEntry entry in present.Entries)
        {
            SettingValue? value = wanted.Entries.FirstOrDefault(other => other.Key == entry.Key).Value;
            int key = entry.KeyLine - 1;
            if (value is not null && IsSame(entry.Value, value)) continue;
            if (entry.Value is SettingMap { Entries: [var first, ..] } below && first.KeyLine > entry.KeyLine
                && value is SettingMap { Entries.IsEmpty: false } changed)
            {
                if (!Change(below, changed)) return false;
                continue;
            }
            int start = value is null ? StartOfComment(key) : key;
            deleted.UnionWith(Enumerable.Range(start, EndOfValue(key) - start + 1));
            if (value is not null) Insert(key, entry with { Value = value });
        }
        int last = present.Entries.Max(static entry => entry.KeyLine) - 1;
        foreach (SettingEntry entry in wanted.Entries.ExceptBy(present.Entries.Select(static one => one.Key), static one => one.Key))
            Insert(last, entry);
        return true;
    }

    /// <summary>Adds a setting after the one whose key is in a line, at the same depth.</summary>
    private void Insert(int key, SettingEntry entry) => inserted.AddRange(
        from line in YamlText.Block(new SettingMap([entry])).TrimEnd('\n').Split('\n')
        select (EndOfValue(key), new string(' ', Indent(lines[key])) + line));

    /// <summary>The first line of the comment directly above a key, or the key's line.</summary>
    private int StartOfComment(int key)
    {
        int at = key, depth = Indent(lines[key]);
        while (at > 0 && Indent(lines[at - 1]) == depth && lines[at - 1][depth..].StartsWith('#')) at--;
        return at;
    }

    /// <summary>The last line of a key's value. Empty lines and comments count only inside the value.</summary>
    private int EndOfValue(int key)
    {
        int end = key, depth = Indent(lines[key]);
        for (int at = key + 1; at < lines.Length; at++)
        {
            string content = lines[at].TrimStart();
            if (content is "" or ['#', ..]) continue;
            if (Indent(lines[at]) < depth || (Indent(lines[at]) == depth && content[0] != '-')) break;
            end = at;
        }
        return end;
    }

    private string Result() => string.Join('\n', lines.SelectMany((line, at) =>
        inserted.Where(one => one.After == at).Select(static one => one.Line).Prepend(line).Skip(deleted.Contains(at) ? 1 : 0)));
}
