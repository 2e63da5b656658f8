using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>The voters of the consensus group as text.</summary>
public static class RaftTable
{
    private static readonly string[] Columns = ["Name", "Address", "Role", "API", "Data", "Last seen"];

    /// <summary>Renders the answer of <c>GET /raft/members</c>; ends with a line break.</summary>
    public static string Render(SettingMap document, string format)
    {
        var members = Nodes(document);
        if (format == "json")
        {
            return PythonJson.Write(document) + "\n";
        }

        if (format is "yaml" or "yml")
        {
            return YamlText.Block(document) + "\n";
        }

        var rows = members.Select(m => (IReadOnlyList<string>)[
            Text(m, "name"), Text(m, "address"),
            SettingReader.Boolean(m["voter"]) == false ? "Non-voter" : Text(m, "role") is { Length: > 0 } role ? char.ToUpperInvariant(role[0]) + role[1..] : "",
            Text(m, "api_url"), SettingReader.Boolean(m["data"]) == false ? "witness" : "yes", LastSeen(m)]).ToList();
        return format == "tsv"
            ? string.Concat(rows.Prepend(Columns).Select(r => string.Join('\t', r) + "\n"))
            : PrettyTable.Draw($" Raft group: {Text(document, "cluster_id")} ", [.. Columns.Select(c => (c, c == "Last seen" ? Align.Right : Align.Left))],
                rows) + "\n";
    }

    /// <summary>The voters of a document, and then the non-voters, which get the key <c>voter: false</c>.</summary>
    internal static IEnumerable<SettingMap> Nodes(SettingMap document)
    {
        IEnumerable<SettingMap> Under(string key) => (document[key] as SettingList)?.Items.OfType<SettingMap>() ?? [];
        return Under("members").Concat(Under("non_voters").Select(node => node.With("voter", new SettingScalar("false", SettingScalarKind.Boolean))));
    }

    private static string Text(SettingMap member, string key) => SettingReader.Text(member[key]) ?? "";

    private static string LastSeen(SettingMap member) => SettingReader.Number(member["last_seen_ms"]) is { } ms
        ? (ms / 1000).ToString("0.0", CultureInfo.InvariantCulture) + " s"
        : "unknown";
}
