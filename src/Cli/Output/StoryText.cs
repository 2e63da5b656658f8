using System.Globalization;
using System.Text;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Output;

/// <summary>An explanation as text for a terminal.</summary>
public static class StoryText
{
    /// <summary>Renders the situation and the stories; ends with a line break.</summary>
    /// <param name="explanation">What to tell.</param>
    public static string Render(Explanation explanation)
    {
        var text = new StringBuilder();
        if (explanation.Now is { } now)
        {
            IEnumerable<string> reasons = now.Reasons.Select(static reason => "- " + reason);
            Section(text, "Now: " + now.Headline, now.Outlook.Length > 0 ? reasons.Prepend(now.Outlook) : reasons);
        }
        foreach (LeadershipStory story in explanation.Changes)
        {
            if (text.Length > 0) text.Append('\n');
            Tell(text, story);
        }
        return text.ToString();
    }

    /// <summary>All stories in a table, one a line, newest first.</summary>
    public static string RenderList(IReadOnlyList<LeadershipStory> stories) =>
        PrettyTable.Draw(" Leader changes ",
            [("N", Align.Right), ("Time", Align.Left), ("Epoch", Align.Left), ("TL", Align.Right), ("From", Align.Left), ("To", Align.Left),
                ("Without primary", Align.Right), ("Summary", Align.Left)],
            [.. stories.Select(story => (IReadOnlyList<string>)[
                story.Ago.ToString(CultureInfo.InvariantCulture), TimeText.Utc(Start(story)), story.Epoch?.ToString() ?? "",
                story.Timeline.IsKnown ? story.Timeline.ToString() : "", story.From?.ToString() ?? "", story.To?.ToString() ?? "",
                story.Phases.WithoutPrimaryMs is { } ms ? Seconds(ms) : "", story.Headline + LossNote(story.Loss.Kind)])]) + "\n";

    /// <summary>The time of day in UTC, for lines under a heading that names the time zone.</summary>
    public static string TimeOfDay(long unixMs, string format = "HH:mm:ss.fff") =>
        DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(unixMs, 0, 253_402_300_799_999)).ToString(format, CultureInfo.InvariantCulture);

    private static string LossNote(LossKind kind) => kind switch
    {
        LossKind.Known => "; data was lost",
        LossKind.Possible => "; possible data loss",
        _ => "",
    };

    private static long Start(LeadershipStory story) => story.Steps.IsEmpty ? 0 : story.Steps[0].UnixMs;

    private static void Tell(StringBuilder text, LeadershipStory story)
    {
        string which = story.Ago == 1 ? "Last leader change" : $"Leader change {story.Ago} (1 is the latest)";
        text.Append(CultureInfo.InvariantCulture, $"{which}: {story.Headline}\n");
        text.Append(CultureInfo.InvariantCulture, $"{TimeText.Utc(Start(story))}{Ids(story)}\n");
        if (!story.Complete) text.Append("Earlier events of this change are no longer in the event log.\n");
        Section(text, "\nRequests", (story.Requests ?? []).SelectMany(static request => (string[])
            [$"{TimeText.Utc(request.UnixMs)}  {request.Sentence}", $"  requested by {request.By.Describe()}"]));
        Section(text, "\nWhat happened", Steps(story));
        if (!story.Candidates.IsEmpty || !story.Unanswered.IsEmpty) Candidates(text, story);
        if (story.Decision is { } decision) Section(text, $"\nWhy {story.To} was elected", Decision(story, decision));
        Section(text, "\nDuration", Phases(story.Phases));
        if (story.OutageNote is { } outage) text.Append("  ").Append(outage).Append('\n');
        if (story.From is not null) Section(text, "\nData loss assessment", [story.Loss.Sentence]);
        if (story.Former is { } former) Section(text, "\nPrevious leader", [$"{former.Node}: {former.Sentence}{At(story, former.UnixMs)}"]);
        Section(text, "\nOther members", story.Followers.Select(follower => Follower(story, follower)));
    }

    private static string Ids(LeadershipStory story) => string.Concat(
        story.Vacancy is { } vacancy ? $", election {vacancy}" : "", story.Epoch is { } epoch ? $", epoch {epoch}" : "",
        story.Timeline.IsKnown ? $", timeline {story.Timeline}" : "");

    private static void Section(StringBuilder text, string title, IEnumerable<string> lines)
    {
        bool first = true;
        foreach (string line in lines)
        {
            if (first) text.Append(title).Append('\n');
            first = false;
            text.Append("  ").Append(line).Append('\n');
        }
        if (first && title[0] != '\n') text.Append(title).Append('\n');
    }

    private static IEnumerable<string> Steps(LeadershipStory story)
    {
        long zero = Start(story);
        foreach (StoryStep step in story.Steps)
            yield return $"{TimeOfDay(step.UnixMs)} {Relative(step.UnixMs - zero),10}  {step.Sentence}";
    }

    private static void Candidates(StringBuilder text, LeadershipStory story)
    {
        text.Append("\nCandidates\n");
        List<IReadOnlyList<string>> rows = [.. story.Candidates.Select(verdict => (IReadOnlyList<string>)[
            verdict.Node.ToString(),
            verdict.Node == story.To ? "won" : verdict.Eligible ? "eligible" : verdict.Rule == VerdictRule.Declined ? "declined" : "rejected",
            verdict.Timeline.IsKnown ? verdict.Timeline.ToString() : "", verdict.EndOfWal.IsValid ? verdict.EndOfWal.ToString() : "",
            verdict.Timeline.IsKnown ? verdict.FailoverPriority.ToString(CultureInfo.InvariantCulture) : "", verdict.Node == story.To ? "" : verdict.Reason])];
        // Who is fenced is not waited for in an open election either.
        string skipped = story.Candidates.Count(static verdict => verdict.Eligible) > 1 ? "not waited for" : $"not waited for: only {story.To} could win";
        rows.AddRange(
            story.Unanswered.Select(
                node => (IReadOnlyList<string>)[node.ToString(), "no response", "", "", "",
                    node == story.From
                        ? "previous leader, not waited for"
                        : story.ClosedBy == ElectionEnd.Answered ? skipped : ""]));
        string table = PrettyTable.Draw("",
            [("Member", Align.Left), ("Result", Align.Left), ("TL", Align.Right), ("End of WAL", Align.Right), ("Priority", Align.Right),
                ("Reason", Align.Left)], rows);
        foreach (string line in table.Split('\n')) text.Append("  ").Append(line).Append('\n');
    }

    private static IEnumerable<string> Decision(LeadershipStory story, WinningRule decision)
    {
        yield return $"{decision.Sentence} [{decision.Rule}]";
        if (story.ClosedBy == ElectionEnd.Answered) yield return
            "the election closed as soon as all expected members had responded";
        if (story.ClosedBy == ElectionEnd.Waited) yield return
            "the election closed after a timeout, without the members that had not responded";
    }

    private static IEnumerable<string> Phases(StoryPhases phases)
    {
        (string Name, long? Ms)[] all =
        [
            ("request to lease release (primary stops)", phases.RequestToVacancyMs),
            ("last lease renewal to lease expiry", phases.LastRenewalToVacancyMs),
            ("election start to first candidate", phases.VacancyToFirstStandMs),
            ("first candidate to election result", phases.FirstStandToElectedMs),
            ("election result to promotion", phases.ElectedToPromotedMs),
            ("promotion to first checkpoint", phases.PromotedToCheckpointedMs),
            ("promotion to all replicas streaming", phases.PromotedToAllStreamingMs),
            ("total time without a primary, at most", phases.WithoutPrimaryMs),
        ];
        return all.Where(static phase => phase.Ms is not null).Select(static phase => $"{phase.Name,-43} {Seconds(phase.Ms!.Value),11}");
    }

    private static string Follower(LeadershipStory story, FollowerReturn follower) => follower.StreamingUnixMs is { } at
        ? $"{follower.Node}: streaming{At(story, at)}"
        : $"{follower.Node}: not streaming yet{(follower.Note.Length > 0 ? $" ({follower.Note})" : "")}";

    private static string At(LeadershipStory story, long? unixMs) => unixMs is { } at ? $" ({Relative(at - Start(story))})" : "";

    private static string Relative(long ms) => (ms < 0 ? "-" : "+") + Seconds(Math.Abs(ms));

    private static string Seconds(long ms) => (ms / 1000m).ToString("#,0.000", CultureInfo.InvariantCulture) + " s";
}
