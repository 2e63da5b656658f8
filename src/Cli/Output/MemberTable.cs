using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Cli.Output.Cells;

namespace Patroni.Raft.Cli.Output;

/// <summary>How members are printed.</summary>
public enum MemberFormat
{
    /// <summary>A framed table.</summary>
    Pretty,

    /// <summary>A framed table ordered and indented by who streams from whom.</summary>
    Topology,

    /// <summary>Values separated by tabs.</summary>
    Tsv,

    /// <summary>JSON on one line.</summary>
    Json,

    /// <summary>YAML.</summary>
    Yaml,
}

/// <summary>The member list of <c>list</c> and <c>topology</c>, column by column as patronictl prints it.</summary>
public static class MemberTable
{
    private static readonly string[] Columns =
        ["Cluster", "Member", "Host", "Role", "State", "TL", "Receive LSN", "Receive Lag", "Replay LSN", "Replay Lag"];

    private static readonly string[] Extended = ["Pending restart", "Pending restart reason", "Scheduled restart", "Tags"];

    private static readonly string[] RightAligned = ["Receive LSN", "Replay LSN", "Lag", "TL"];

    /// <summary>The text, ending with a line break; in colors when the reader is a terminal.</summary>
    /// <param name="view">The cluster.</param>
    /// <param name="format">The form.</param>
    /// <param name="extended">Every column, also empty ones.</param>
    /// <param name="colors">Whether the reader sees colors.</param>
    /// <param name="site">Only members of this site; null for all.</param>
    /// <param name="notes">If given, gets everything that Patroni does not print. JSON and YAML keep their keys.</param>
    /// <param name="now">The situation to print below a framed table, or null.</param>
    public static string Render(ClusterView view, MemberFormat format, bool extended, bool colors = false, string? site = null,
        TextWriter? notes = null, Situation? now = null)
    {
        if (format is MemberFormat.Json or MemberFormat.Yaml) notes = null;
        notes?.Write(Notes(view) + Operation(view));
        var sites = view.All.Select(Site).Distinct().ToList();
        var members = format == MemberFormat.Topology ? Topology.Order(view.All) : [.. view.All.Select(m => (m.Name, m))];
        members = site is null ? members : [.. members.Where(m => Site(m.Member) == site)];
        var columns = Columns.Concat(Extended.Where(c => extended || view.All.Any(m => m.Host is not null && IsSet(m, c)))).ToArray();
        // One site for all stands in the title.
        if (sites.Count > 1) columns = [columns[0], "Site", .. columns[1..]];
        if (view.All.Any(m => m.Vip is { Length: > 0 })) columns = [.. columns, "VIP"];
        if (view.All.Any(ClusterView.IsNonVoter)) columns = [.. columns, "Voter"];
        // A sentence would tear a table apart: it stands below.
        var drawn = format is MemberFormat.Pretty or MemberFormat.Topology;
        if (!drawn && view.All.Any(m => Note(m).Length > 0)) columns = [.. columns, "Note"];
        if (!drawn && view.All.Any(static m => Codes(m).Length > 0)) columns = [.. columns, "Problems"];
        if (notes is not null) columns = [.. columns.Except(["VIP", "Voter", "Note", "Problems"])];
        var withPort = WithPort(view);
        var rows = members.Select(m => columns.Select(c => Cell(view, m.Member, m.Name, c, format, withPort)).ToArray()).ToList();
        return format switch
        {
            MemberFormat.Json => PythonJson.Write(Objects(columns, rows)) + "\n",
            MemberFormat.Yaml => YamlText.Block(Objects(columns, rows)) + "\n",
            MemberFormat.Tsv =>
                string.Concat(rows.Select(r => r.Select(v => Text(v, format)).ToArray()).Prepend(columns).Select(r => string.Join('\t', r) + "\n")),
            _ => Framed(view, columns, rows, format, colors) + (now is null ? "" : SituationText.BelowTable(now, colors))
                + (notes is null ? Notes(view) + ServiceInfo(view.Document) + Operation(view) : ServiceInfo(view.Document)),
        };
    }

    /// <summary>The text for a terminal's standard output.</summary>
    public static string Render(
        ClusterView view, Terminal terminal, MemberFormat format, bool extended = false, string? site = null, Situation? now = null) =>
        Render(view, format, extended, terminal.HasColors, site, terminal.PrintsAsPatroni ? terminal.Error : null, now);

    private static string Operation(ClusterView view) =>
        view.Document.Raft?.Operation is { } running ? $" {OperationText.Title(running)}: {OperationText.Progress(running)}\n"
        : view.Document.Raft?.Upgrade is { } open ? $" Note: {open.NextStep}\n" : "";

    private static string Framed(ClusterView view, string[] columns, List<SettingValue[]> rows, MemberFormat format, bool colors) => PrettyTable.Draw(
        $" {(view.All.Select(Site).Distinct().ToList() is [{ Length: > 0 } site] ? $"Site: {site}, " : "")}Cluster: {view.Scope} ({view.SystemIdentifier}) ",
        [.. columns.Skip(1).Select(c => c is "Receive Lag" or "Replay Lag" ? "Lag" : c).Select(c => (c, RightAligned.Contains(c) ? Align.Right : Align.Left))],
        [.. rows.Select(r => r.Skip(1).Select(v => Text(v, format)).ToArray())],
        colors ? (row, column) => Color(columns[column + 1], Text(rows[row][column + 1], format)) : null) + "\n";

    /// <summary>The color of a member's state.</summary>
    public static Paint OfState(string state) => state switch
    {
        "running" or "streaming" => Paint.Good,
        "in archive recovery" or "starting" or "restarting" or "stopping" or "creating replica" => Paint.Notice,
        _ => Paint.Bad,
    };

    private static Paint Color(string column, string value) => (column, value) switch
    {
        ("Role", "Leader" or "Standby Leader") => Paint.Strong,
        ("State", _) => OfState(value),
        ("Receive LSN" or "Replay LSN", "unknown") => Paint.Notice,
        ("Pending restart", "*") => Paint.Notice,
        _ => Paint.None,
    };

    private static SettingList Objects(string[] columns, List<SettingValue[]> rows) => new([.. rows.Select(r => new SettingMap(
        [.. columns.Zip(r).Where(c => Text(c.Second, MemberFormat.Json).Length > 0).Select(c => new SettingEntry(c.First, c.Second, 0))]))]);

    private static SettingValue Cell(ClusterView view, ClusterMember member, string name, string column, MemberFormat format, bool withPort) => column switch
    {
        "Cluster" => Of(view.Scope),
        "Member" => Of(name),
        "Host" => Of(Host(member, withPort)),
        "Role" => Of(Title(member.Role)),
        "State" => Of(member.State),
        "TL" => Of(member.Timeline),
        "Receive LSN" => Of(member.ReceiveLsn),
        "Replay LSN" => Of(member.ReplayLsn),
        "Receive Lag" => Megabytes(member.ReceiveLag),
        "Replay Lag" => Megabytes(member.ReplayLag),
        "Pending restart" => Of(member.PendingRestart == true ? "*" : ""),
        "Pending restart reason" => Of(Reasons(member, format)),
        "Scheduled restart" => Of(Schedule(member)),
        "Voter" => Of(ClusterView.IsNonVoter(member) ? "no" : "yes"),
        "Note" => Of(Note(member)),
        "Problems" => Of(Codes(member)),
        "Tags" => member.Tags ?? Of(""),
        "Site" => Of(member.Site),
        "VIP" => Of(member.Vip),
        _ => throw new ArgumentOutOfRangeException(nameof(column), column, null),
    };

    private static string Text(SettingValue value, MemberFormat format) => value switch
    {
        SettingScalar scalar => scalar.Text,
        SettingMap { Entries.Length: 0 } => "",
        SettingMap map when format == MemberFormat.Pretty => YamlText.Block(map).Trim(),
        SettingNull => "",
        _ => YamlText.Flow(value),
    };

    private static string Host(ClusterMember member, bool withPort)
    {
        var host = member.Host ?? "";
        return withPort && host.Length > 0 && member.Port is { } port ? $"{host}:{port}" : host;
    }

    // host:port as soon as a port is unusual, or two members share a host.
    private static bool WithPort(ClusterView view)
    {
        var withHost = view.All.Where(m => m.Host is not null).ToList();
        return withHost.Any(m => m.Port is { } port && port != 5432)
            || withHost.Select(m => m.Host).Distinct().Count() < withHost.Count;
    }

    private static SettingValue Megabytes(Lag? lag) =>
        Of(lag?.Bytes is { } bytes ? (long?)Math.Round(bytes / 1024d / 1024, MidpointRounding.ToEven) : null);

    private static string Reasons(ClusterMember member, MemberFormat format) => string.Join('\n', member.PendingRestartReason?.Select(e =>
    {
        var text = $"{e.Key}: {e.Value.OldValue}->{e.Value.NewValue ?? "?"}";
        return format is MemberFormat.Pretty or MemberFormat.Topology && text.Length > 50 ? e.Key + ": [hidden - too long]" : text;
    }) ?? []);

    private static string Schedule(ClusterMember member) => member.ScheduledRestart is { PostgresVersion: { } version } restart
        ? $"{restart.Schedule} if version < {version}"
        : member.ScheduledRestart?.Schedule ?? "";

    private static string Site(ClusterMember member) => member.Site ?? "";

    private static string Note(ClusterMember member) => string.Join("; ", new[]
    {
        ClusterView.AbsentSince(member) is { } since ? $"not reporting since {ApiTime.Text(since)}" : member.Raft?.Note ?? "",
    }.Concat(Orders(member)).Where(static note => note.Length > 0));

    private static string Codes(ClusterMember member) =>
        string.Join(',', ClusterView.Problems(member).Select(static problem => problem.Code).Where(static code => code != ProblemCodes.Unclassified));

    /// <summary>What operators ordered of a member, a phrase each.</summary>
    public static IEnumerable<string> Orders(ClusterMember member) =>
        new[] { Order(member.Raft?.Maintenance, "in maintenance"), Order(member.Raft?.Fence, "fenced") }.Where(static order => order.Length > 0);

    /// <summary>What an operator ordered of a member, by whom, until when and why.</summary>
    private static string Order(ModeInfo? order, string words)
    {
        if (order is null) return "";
        static string Part(string before, string? text) => text is { Length: > 0 } ? before + text : "";
        return words + Part(" by ", order.By) + Part(" until ", ApiTime.Text(order.Until)) + Part(": ", order.Reason);
    }

    private static string Notes(ClusterView view) =>
        string.Concat(view.All.SelectMany(static m => NoteLines(m).Select(line => $" {m.Name}: {line}\n")));

    private static IEnumerable<string> NoteLines(ClusterMember member) => Codes(member).Length > 0
        ? ClusterView.ProblemLines(member).Concat(Orders(member))
        : Note(member) is { Length: > 0 } note ? [note] : [];

    private static string ServiceInfo(ClusterResponse cluster)
    {
        var lines = new List<string>();
        if (cluster.Pause == true)
        {
            lines.Add(" Maintenance mode: on");
        }

        if (cluster.ScheduledSwitchover is { } scheduled)
        {
            lines.Add(" Switchover scheduled at: " + scheduled.At);
            if (scheduled.From is { } from) lines.Add($"{"from",24}: {from}");
            if (scheduled.To is { } to) lines.Add($"{"to",24}: {to}");
        }

        return string.Concat(lines.Select(l => l + "\n"));
    }

    private static bool IsSet(ClusterMember member, string extendedColumn) => extendedColumn switch
    {
        "Pending restart" => member.PendingRestart == true,
        "Pending restart reason" => member.PendingRestartReason is { Count: > 0 },
        "Scheduled restart" => member.ScheduledRestart is not null,
        _ => member.Tags is { Entries.Length: > 0 },
    };

    /// <summary>A role as tables show it: <c>Sync Standby</c> for <c>sync_standby</c>.</summary>
    public static string Title(string role) => string.Join(' ', role.Split('_').Select(w => w.Length == 0 ? w : char.ToUpperInvariant(w[0]) + w[1..]));
}
