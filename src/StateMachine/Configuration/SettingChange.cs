using System.Collections.Immutable;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>A value that differs between two configurations.</summary>
/// <param name="Path">The dotted path of the key.</param>
/// <param name="Before">The former value; null for a new key.</param>
/// <param name="After">The new value; null for a removed key.</param>
public sealed record SettingChange(string Path, SettingValue? Before, SettingValue? After)
{
    private const int MostLines = 20, LongestLine = 200;

    /// <summary>All changes, ordered by path. A list is one value.</summary>
    public static IEnumerable<SettingChange> Between(SettingMap before, SettingMap after)
    {
        Dictionary<string, SettingValue> old = Leaves(before), now = Leaves(after);
        return from path in old.Keys.Union(now.Keys).Order(StringComparer.Ordinal)
               let change = new SettingChange(path, old.GetValueOrDefault(path), now.GetValueOrDefault(path))
               where change is not { Before: { } was, After: { } value } || SettingJson.Write(was) != SettingJson.Write(value)
               select change;
    }

    /// <summary>
    /// The lines of an event. Events are public, so the lines have no password, and no former value, which an operator
    /// may have removed because it was a secret. Agents store the result, so it is frozen with the feature level.
    /// </summary>
    internal static ImmutableArray<string> Summarize(string beforeJson, string afterJson)
    {
        static SettingMap Parse(string json) => SettingJson.ParseObject(json, []) ?? SettingMap.Empty;
        SettingChange[] all = [.. Between(Parse(beforeJson), Parse(afterJson))];
        ImmutableArray<string> lines = [.. all.Take(MostLines).Select(static change => Cut(change.Describe()))];
        return all.Length > MostLines ? lines.Add($"and {all.Length - MostLines} more") : lines;
    }

    /// <summary>A value without passwords. None has an effect in the dynamic configuration, but operators write them there.</summary>
    internal static SettingValue WithoutPasswords(SettingValue value, string key = "") => value switch
    {
        SettingScalar secret when key is "password" or "sslpassword" => secret with { Text = "***", Kind = SettingScalarKind.Text },
        SettingMap map => map with
        {
            Entries = [.. map.Entries.Select(static entry => entry with { Value = WithoutPasswords(entry.Value, entry.Key) })],
        },
        SettingList list => list with { Items = [.. list.Items.Select(static item => WithoutPasswords(item))] },
        _ => value,
    };

    private string Describe()
    {
        if (After is null) return $"{Path} removed";
        SettingValue shown = WithoutPasswords(After, Path[(Path.LastIndexOf('.') + 1)..]);
        if (Before is not SettingList former || shown is not SettingList list) return $"{Path} = {SettingJson.Write(shown)}";
        // A list such as pg_hba is too long for a line.
        string[] old = [.. former.Items.Select(static item => SettingJson.Write(WithoutPasswords(item)))];
        string[] now = [.. list.Items.Select(SettingJson.Write)];
        string[] added = [.. now.Except(old)];
        int removed = old.Except(now).Count();
        return (added.Length, removed) switch
        {
            (0, 0) => $"{Path} = {SettingJson.Write(shown)}",
            (0, _) => $"{Path}: {removed} removed",
            (_, 0) => $"{Path}: added {string.Join(", ", added)}",
            _ => $"{Path}: {removed} removed, added {string.Join(", ", added)}",
        };
    }

    private static string Cut(string line) => line.Length <= LongestLine ? line
        : line[..(char.IsHighSurrogate(line[LongestLine - 1]) ? LongestLine - 1 : LongestLine)] + "...";

    private static Dictionary<string, SettingValue> Leaves(SettingMap document)
    {
        var leaves = new Dictionary<string, SettingValue>(StringComparer.Ordinal);
        Add(document, "");
        return leaves;

        void Add(SettingMap map, string prefix)
        {
            foreach ((string key, SettingValue value, _) in map.Entries)
            {
                if (value is SettingMap { Entries.Length: > 0 } below) Add(below, $"{prefix}{key}.");
                else leaves[prefix + key] = value;
            }
        }
    }
}
