using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>Who changed what in the dynamic configuration.</summary>
public static class ConfigHistoryTable
{
    private static readonly string[] Columns = ["Version", "Time", "By", "From", "Reason", "Change"];

    /// <summary>Renders the versions of <c>GET /config/history</c>, oldest first; ends with a line break.</summary>
    public static string Render(string scope, IReadOnlyList<ConfigVersionInfo> versions)
    {
        var rows = new List<IReadOnlyList<string>>();
        SettingMap? before = null;
        foreach (var version in versions)
        {
            var (by, config) = (version.By ?? new(), version.Config);
            var names = new[] { by.Login, by.User }.Where(static name => name.Length > 0).ToList();
            rows.Add(
                [$"{version.Version}", ApiTime.Text(version.Time),
                    names.Count == 2 ? $"{names[0]} ({names[1]})" : string.Concat(names), by.Address, by.Reason,
                before is null ? "" : string.Join('\n', Changes(before, config))]);
            before = config;
        }

        return PrettyTable.Draw($" Configuration history: {scope} ", [.. Columns.Select(static c => (c, c == "Version" ? Align.Right : Align.Left))], rows)
            + "\n";
    }

    /// <summary>Every value that differs, by its whole path.</summary>
    public static IEnumerable<string> Changes(SettingMap before, SettingMap after)
    {
        var (old, now) = (Flat(before, ""), Flat(after, ""));
        return old.Keys.Union(now.Keys).Order(StringComparer.Ordinal).Where(key => old.GetValueOrDefault(key) != now.GetValueOrDefault(key))
            .Select(key => (old.GetValueOrDefault(key), now.GetValueOrDefault(key)) switch
            {
                (null, var added) => $"{key}: {added} (new)",
                (var removed, null) => $"{key}: {removed} (removed)",
                var (was, isNow) => $"{key}: {was} -> {isNow}",
            });
    }

    private static Dictionary<string, string> Flat(SettingMap map, string path)
    {
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var entry in map.Entries)
        {
            var key = path + entry.Key;
            if (entry.Value is SettingMap { Entries.Length: > 0 } below)
            {
                foreach (var (name, value) in Flat(below, key + ".")) values[name] = value;
            }
            else
            {
                values[key] = YamlText.Flow(entry.Value).ReplaceLineEndings(" ");
            }
        }

        return values;
    }
}
