using System.Globalization;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Watching;

/// <summary>The size of a window in cells.</summary>
internal readonly record struct WindowSize(int Width, int Height);

/// <summary>What <c>watch</c> draws: what matters most stands first, the newest decisions take the room that is left.</summary>
/// <param name="size">The window.</param>
/// <param name="colors">Whether text may carry colors.</param>
internal sealed class WatchPicture(WindowSize size, bool colors)
{
    private const int ShortestTrend = 10, LongestTrend = 60, LeaseBar = 20;

    /// <summary>Below this a lag is nothing to look at, and its curve stays low.</summary>
    private const long NotableLag = 1024 * 1024;

    /// <summary>A lease that is renewed in time has more than this left.</summary>
    private const double LateShare = 1 / 3d;

    // In the last cell a terminal would delete what was written there together with the rest of the line.
    private readonly int width = Math.Max(20, size.Width - 1);

    /// <summary>Draws the window; without a line break at its end, which would move everything up.</summary>
    /// <param name="sight">What was seen last.</param>
    /// <param name="trouble">Why nothing newer is known; null while the nodes answer.</param>
    /// <param name="nowMs">The watcher's monotonic clock.</param>
    public string Draw(ClusterSight sight, string? trouble, long nowMs)
    {
        var quorum = QuorumSight.Of(sight);
        List<string> lines = [.. Headline(sight, trouble), "",
            trouble is null ? Lease(sight.Lease, nowMs) : "Lease    unknown", trouble is null ? Quorum(quorum) : "Quorum   unknown", "",
            .. Members(sight), .. Notes(sight)];
        var bottom = ScreenText.Cut($"q: quit | data from {Name(sight)}", width);
        var free = size.Height - lines.Count - 1;
        if (free >= 3)
        {
            lines.AddRange(["", Painted("Latest events (UTC)", Paint.Strong), .. Decisions(sight).Take(free - 2)]);
        }

        lines = [.. lines.Take(Math.Max(1, size.Height - 1)).Select(line => ScreenText.Cut(line, width))];
        lines.AddRange(Enumerable.Repeat("", Math.Max(0, size.Height - 1 - lines.Count)));
        return string.Join('\n', size.Height > 1 ? lines.Append(Painted(bottom, Paint.Place)) : lines);
    }

    private IEnumerable<string> Headline(ClusterSight sight, string? trouble)
    {
        Situation now = SituationText.Read(sight.Now) ?? new(default, "the node did not report the leader", []);
        var (text, paint) = trouble is not null
            ? ($"This view is out of date. {trouble.Replace("\n  ", " ", StringComparison.Ordinal)}", Paint.Bad)
            : (SituationText.Summary(now), SituationText.PaintOf(now));
        foreach (var line in ScreenText.Wrap($"{sight.View.Scope}: ", text, width)) yield return Painted(line, paint);
        if (trouble is not null) yield break;
        List<string> reasons = [.. SituationText.Steps(now)];
        if (now.Kind != SituationKind.Led) reasons.AddRange([.. now.Reasons.Except(reasons).Take(5)]);
        if (sight.View.IsPaused) reasons.Insert(0, "the cluster is paused: automatic failover is disabled");
        if (sight.View.Document.Raft?.Operation is { } running) reasons.Add($"operation {running.Id} ({running.Kind}) is running: {OperationText.Progress(running)}");
        if (sight.View.Document.ScheduledSwitchover is { } planned)
            reasons.Add($"a switchover is scheduled for {ApiTime.Text(planned.At)}");
        foreach (var line in reasons.SelectMany(reason => ScreenText.Wrap("  - ", reason, width))) yield return line;
    }

    private string Lease(LeaseSight? lease, long nowMs)
    {
        if (lease is null) return "Lease    not held by any member";
        if (lease.IsUnbounded) return "Lease    needs no renewal, because the cluster was paused or stopped";
        var left = lease.LeftMs(nowMs);
        var share = left / (double)lease.TtlMs;
        return $"Lease    {Painted(ScreenText.Bar(share, LeaseBar), share < LateShare ? Paint.Bad : Paint.Good)}  "
            + (left > 0 ? $"{Seconds(left)} of {Seconds(lease.TtlMs)} left" : $"expired {Seconds(-left)} ago");
    }

    private string Quorum(QuorumSight quorum) =>
        "Quorum   " + Painted(quorum.Sentence, quorum.Spare switch { < 0 => Paint.Bad, 0 => Paint.Notice, _ => Paint.Good });

    private IEnumerable<string> Members(ClusterSight sight)
    {
        var rows = Topology.Order(sight.View.All);
        if (rows.IsEmpty) return ["There are no members yet"];
        (string Name, Align Align)[] columns = [("Member", Align.Left), ("Role", Align.Left), ("State", Align.Left), ("TL", Align.Right),
            ("Streams from", Align.Left), ("Lag", Align.Right)];
        List<IReadOnlyList<string>> cells = [.. rows.Select(row => Row(sight, row.Name, row.Member))];
        var table = PrettyTable.Draw("", columns, cells);
        // A column has a frame and two spaces of its own.
        var trend = Math.Min(LongestTrend, width - table.IndexOf('\n', StringComparison.Ordinal) - 3);
        if (trend >= ShortestTrend)
        {
            columns = [.. columns, (TrendTitle(trend), Align.Left)];
            var shown = sight.Lags.TakeLast(trend).ToList();
            var highest = shown.SelectMany(static sample => sample.Bytes.Values).Append(NotableLag).Max();
            cells = [.. cells.Zip(rows,
                (cell, row) => (IReadOnlyList<string>)[.. cell, Trend(sight, shown, highest, row.Member.Name).PadLeft(trend)])];
        }

        return PrettyTable.Draw("", columns, cells, colors ? (row, column) => Color(columns[column].Name, cells[row][column]) : null).Split('\n');
    }

    private static IReadOnlyList<string> Row(ClusterSight sight, string shown, ClusterMember member)
    {
        var isAbsent = ClusterView.AbsentSince(member) is not null;
        return
        [
            shown, MemberTable.Title(member.Role), member.State, $"{member.Timeline}",
            isAbsent ? "" : sight.StatusOf(member.Name)?.Upstream ?? "",
            !isAbsent && member.ReplayLag?.Bytes is { } lag ? SlotTable.Size(lag) : "",
        ];
    }

    private static string Trend(ClusterSight sight, List<LagSample> shown, long highest, string member) =>
        sight.State.Leader?.Value == member
            ? ""
            : ScreenText.Sparkline(shown.Select(sample => sample.Bytes.TryGetValue(member, out var bytes) ? (long?)bytes : null), highest);

    private static string TrendTitle(int samples)
    {
        var seconds = samples * LagSample.IntervalSeconds;
        return seconds < 120 ? $"Last {seconds} s" : $"Last {seconds / 60} min";
    }

    private static Paint Color(string column, string value) => column switch
    {
        "Role" when value.EndsWith("Leader", StringComparison.Ordinal) => Paint.Strong,
        "State" => MemberTable.OfState(value),
        _ => Paint.None,
    };

    /// <summary>What is wrong with a member, one thing a line.</summary>
    private IEnumerable<string> Notes(ClusterSight sight)
    {
        foreach (var member in sight.View.All)
        {
            var name = member.Name;
            foreach (var note in NotesOn(sight, name, member))
            {
                foreach (var line in ScreenText.Wrap($"{name}: ", note, width)) yield return Painted(line, Paint.Notice);
            }
        }

        foreach (var condition in sight.View.OtherConditions)
        {
            foreach (var line in ScreenText.Wrap("", condition.Describe(), width)) yield return Painted(line, Paint.Notice);
        }

        // It has no data, and so it is no member; its vote counts all the same.
        foreach (var witness in sight.State.Peers.Values.Where(peer => peer.Kind == PeerKind.Witness && sight.Answers(peer.Name.Value) == false))
        {
            yield return Painted($"{witness.Name}: this witness does not respond", Paint.Notice);
        }
    }

    private static IEnumerable<string> NotesOn(ClusterSight sight, string name, ClusterMember member)
    {
        foreach (var order in MemberTable.Orders(member)) yield return order;
        if (ClusterView.AbsentSince(member) is { } since)
        {
            yield return $"not reporting since {ApiTime.Text(since)}; " + sight.Answers(name) switch
            {
                true => "the REST API responds, so the agent hangs or cannot reach the other nodes",
                false => "the REST API does not respond either, so the host or the agent is down or unreachable",
                null => "the host or the agent is down or unreachable",
            };
            yield break;
        }

        if (sight.Answers(name) == false) yield return "the REST API does not respond";
        var takeover = (sight.Explained.Takeover ?? []).FirstOrDefault(one => one.Name == name);
        if (member.State == "streaming" && takeover?.Reason is { Length: > 0 } unfit)
            yield return $"cannot take over: {unfit}";
        if (member.Raft?.Job is { Length: > 0 } job) yield return job;
        foreach (string problem in ClusterView.ProblemLines(member)) yield return problem;
        if (member.PendingRestart == true) yield return "a parameter change requires a restart";
    }

    /// <summary>Newest first, so that the place to look at stays the same.</summary>
    private IEnumerable<string> Decisions(ClusterSight sight) => sight.Events.Reverse().SelectMany(record =>
        ScreenText.Wrap(StoryText.TimeOfDay(record.UnixMs, "HH:mm:ss") + "  ", $"{EventSentences.Of(record.Event)} [{record.Rule}]", width));

    private static string Name(ClusterSight sight) =>
        sight.Voters.FirstOrDefault(voter => voter.Api == sight.ToldBy)?.Name ?? sight.ToldBy.Authority;

    private static string Seconds(long ms) => (ms / 1000m).ToString("0.0", CultureInfo.InvariantCulture) + " s";

    private string Painted(string text, Paint paint) => colors ? paint.On(text) : text;
}
