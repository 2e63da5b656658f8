using Patroni.Raft.Api.Contracts;
using Patroni.Raft.StateMachine.Configuration;
using static Patroni.Raft.Cli.Output.Cells;

namespace Patroni.Raft.Cli.Output;

/// <summary>The history of failovers as text.</summary>
public static class HistoryTable
{
    private static readonly string[] Columns = ["TL", "LSN", "Reason", "Timestamp", "New Leader"];

    /// <summary>Renders the answer of <c>GET /history</c>; ends with a line break.</summary>
    public static string Render(IReadOnlyList<HistoryRow> history, string format)
    {
        var rows = history.Select(static row => new[] { Of(row.Timeline), Of(row.Lsn), Of(row.Reason), Of(row.Time), Of(row.NewLeader) }).ToList();
        var objects = new SettingList([.. rows.Select(r => new SettingMap([.. Columns.Zip(r).Select(c => new SettingEntry(c.First, c.Second, 0))]))]);
        var texts = rows.Select(r => (IReadOnlyList<string>)[.. r.Select(v => SettingReader.Text(v) ?? "")]).ToList();
        return format switch
        {
            "json" => PythonJson.Write(objects) + "\n",
            "yaml" or "yml" => YamlText.Block(objects) + "\n",
            "tsv" => string.Concat(texts.Prepend(Columns).Select(r => string.Join('\t', r) + "\n")),
            _ => PrettyTable.Draw("", [.. Columns.Select(c => (c, c is "TL" or "LSN" ? Align.Right : Align.Left))], texts) + "\n",
        };
    }
}
