using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;

namespace Patroni.Raft.Cli.Output;

/// <summary>The voters of the consensus group as text.</summary>
public static class RaftTable
{
    private static readonly string[] Columns = ["Name", "Address", "Role", "API", "Data", "Last seen"];

    /// <summary>Renders the answer of <c>GET /raft/members</c>; ends with a line break. JSON and YAML keep unknown keys.</summary>
    /// <exception cref="CliException">The response has an error status or another content.</exception>
    public static string Render(ApiAnswer answer, string format)
    {
        var group = answer.Require<RaftMembersResponse>();
        if (format == "json")
        {
            return PythonJson.Write(answer.Json!) + "\n";
        }

        if (format is "yaml" or "yml")
        {
            return YamlText.Block(answer.Json!) + "\n";
        }

        var rows = group.Members.Select(static node => Row(node, MemberTable.Title(node.Role)))
            .Concat((group.NonVoters ?? []).Select(static node => Row(node, "Non-voter"))).ToList();
        return format == "tsv"
            ? string.Concat(rows.Prepend(Columns).Select(r => string.Join('\t', r) + "\n"))
            : PrettyTable.Draw($" Raft group: {group.ClusterId} ", [.. Columns.Select(c => (c, c == "Last seen" ? Align.Right : Align.Left))],
                rows) + "\n";
    }

    internal static string Age(long? ms) => ms is { } known ? (known / 1000m).ToString("0.0", CultureInfo.InvariantCulture) + " s" : "unknown";

    private static IReadOnlyList<string> Row(RaftMemberInfo node, string role) =>
        [node.Name, node.Address, role, node.ApiUrl, node.Data ? "yes" : "witness", Age(node.LastSeenMs)];
}
