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

    private static IEnumerable<string> Changes(SettingMap before, SettingMap after) =>
        from change in SettingChange.Between(before, after)
        select change switch
        {
            { Before: null } => $"{change.Path}: {Text(change.After!)} (new)",
            { After: null } => $"{change.Path}: {Text(change.Before)} (removed)",
            _ => $"{change.Path}: {Text(change.Before)} -> {Text(change.After)}",
        };

    private static string Text(SettingValue value) => YamlText.Flow(value).ReplaceLineEndings(" ");
}
