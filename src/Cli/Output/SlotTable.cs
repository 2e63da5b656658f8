using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Output;

/// <summary>The replication slots of a cluster as text.</summary>
public static class SlotTable
{
    private static readonly string[] Columns = ["Slot", "Member", "Type", "Active", "Kept WAL", "Status", "Note"];

    /// <summary>Renders what the members answered; ends with a line break.</summary>
    public static string Render(string scope, ImmutableArray<MemberSlots> members, string format)
    {
        if (format is "json" or "yaml" or "yml")
        {
            var document = members.Aggregate(SettingMap.Empty, static (map, member) =>
                map.With(member.Member, member.AsSent ?? new SettingNull()));
            return (format == "json" ? PythonJson.Write(document) : YamlText.Block(document)) + "\n";
        }

        var rows = members.Where(static m => m.Slots is not null)
            .SelectMany(static m => m.Slots!.Select(slot => (Slot: slot.Name, Row: Row(m.Member, slot))))
            .OrderBy(static r => r.Slot, StringComparer.Ordinal).Select(static r => r.Row)
            .Concat(members.Where(static m => m.Slots is null)
                .Select(
                    static m => (IReadOnlyList<string>)["", m.Member, "", "", "", "",
                        m.AbsentSince is { } since ? $"slots unknown: not reporting since {ApiTime.Text(since)}"
                        : m.Reply?.Denial is null ? "slots unknown: no response"
                        : "slots unknown: no access"])).ToList();
        return format == "tsv"
            ? string.Concat(rows.Prepend(Columns).Select(static r => string.Join('\t', r) + "\n"))
            : PrettyTable.Draw($" Replication slots: {scope} ", [.. Columns.Select(static c => (c, c == "Kept WAL" ? Align.Right : Align.Left))], rows) + "\n";
    }

    /// <summary>Bytes in the largest unit that leaves a whole number to read: <c>12 MB</c>.</summary>
    public static string Size(long bytes)
    {
        string[] units = ["B", "kB", "MB", "GB", "TB"];
        decimal size = bytes;
        var unit = 0;
        for (; size >= 1024 && unit < units.Length - 1; unit++) size /= 1024;
        return size.ToString(size < 10 && unit > 0 ? "0.#" : "0", CultureInfo.InvariantCulture) + " " + units[unit];
    }

    private static IReadOnlyList<string> Row(string member, SlotInfo slot) =>
        [slot.Name, member, slot.Type, slot.Active ? "yes" : "no", Size(slot.RetainedBytes), slot.WalStatus ?? "", slot.Note];
}
