using System.Globalization;
using System.Security;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json.Nodes;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Sandbox.Faults;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Cli.Sandbox.Reports;

/// <summary>A report as text, JSON and JUnit XML.</summary>
internal static class ReportFormats
{
    public static string Text(SandboxReport report)
    {
        var text = new StringBuilder();
        if (report.Runs.Any(static run => run.Faults.Count > 0)) text.AppendLine(Table(report.Runs.Select(static (run, i) => (i + 1, run))));
        if (report.Runs.Sum(static run => run.CancelledCommits) is > 0 and var cancelled)
            text.AppendLine($"Warning: PostgreSQL logged \"{CancelledCommits.Warning}\" for {cancelled} of your commits: {CancelledCommits.Advice}.");
        if (report.Runs.SelectMany(static run => run.Faults).Count(static fault => fault.IsMissed) is > 0 and var missed)
        {
            text.AppendLine($"Warning: {missed} of the lost-ack faults had no effect, because no client committed a write in time. "
                + "Keep writing until $SANDBOX_DONE_FILE exists. Writes inside a SELECT do not count.");
        }
        if (report.Failure is { } failure)
        {
            text.AppendLine($"Run {report.Runs.Count} failed: {failure.Message}").AppendLine(Reproduction(report));
        }
        else if (report.Error is null)
        {
            int lost = report.Runs.SelectMany(static run => run.Faults).Sum(static fault => fault.LostCommits ?? 0);
            text.AppendLine($"{report.Runs.Count} of {report.Runs.Count} runs passed. "
                + $"The built-in workload lost {lost} of {report.Runs.Sum(static run => run.Commits)} commits"
                + (lost == 0 ? "." : ", which asynchronous replication allows. Use --fail-on-loss to fail such a run."));
        }
        return text.ToString();
    }

    public static string Json(SandboxReport report) => new JsonObject
    {
        ["result"] = report.Failure is not null ? "failed" : report.Error is not null ? "error" : "passed",
        ["error"] = report.Error,
        ["failing_schedule"] = report.FailingSchedule is { } failing ? Schedule.Format(failing) : null,
        ["minimal"] = report.IsMinimal,
        ["replay"] = report.Replay,
        ["runs"] = new JsonArray([.. report.Runs.Select(static run => new JsonObject
        {
            ["seed"] = run.Seed,
            ["schedule"] = Schedule.Format(run.Schedule),
            ["seconds"] = Math.Round(run.Duration.TotalSeconds, 2),
            ["commits"] = run.Commits,
            ["cancelled_commits"] = run.CancelledCommits,
            ["failure"] = run.Failure is { } failure ? new JsonObject { ["code"] = failure.Code, ["message"] = failure.Message } : null,
            ["faults"] = new JsonArray([.. run.Faults.Select(static fault => new JsonObject
            {
                ["fault"] = fault.Fault.Name,
                ["node"] = fault.Node,
                ["primary_after"] = fault.PrimaryAfter,
                ["outage_seconds"] = Math.Round(fault.Outage.TotalSeconds, 2),
                ["lost_commits"] = fault.LostCommits,
                ["missed"] = fault.IsMissed,
            })]),
        })]),
    }.ToJsonString(new() { WriteIndented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }) + "\n";

    /// <summary>One test case per run. The figures of the faults are both properties and output, because CI systems show only one of the two.</summary>
    public static string JUnit(SandboxReport report)
    {
        int errors = report.Error is null ? 0 : 1;
        var xml = new StringBuilder("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n");
        xml.AppendLine($"  <testsuite name=\"patroni-raft sandbox\" tests=\"{report.Runs.Count + errors}\" failures=\"{(report.Failure is null ? 0 : 1)}\" "
            + $"errors=\"{errors}\" time=\"{Seconds(TimeSpan.FromTicks(report.Runs.Sum(static run => run.Duration.Ticks)))}\">");
        foreach ((int index, RunResult run) in report.Runs.Index())
        {
            xml.AppendLine($"    <testcase classname=\"sandbox\" name=\"run {index + 1}\" time=\"{Seconds(run.Duration)}\">\n      <properties>");
            void Property(string name, object? value)
            {
                if (value is not null) xml.AppendLine($"        <property name=\"{name}\" value=\"{value}\"/>");
            }
            Property("seed", run.Seed);
            if (run.CancelledCommits > 0) Property("cancelled_commits", run.CancelledCommits);
            Property("schedule", Schedule.Format(run.Schedule));
            foreach ((int number, FaultResult fault) in run.Faults.Index())
            {
                Property($"{number + 1}.{fault.Fault.Name}.outage_seconds", Seconds(fault.Outage));
                Property($"{number + 1}.{fault.Fault.Name}.lost_commits", fault.LostCommits);
                if (fault.IsMissed) Property($"{number + 1}.{fault.Fault.Name}.missed", "true");
            }
            xml.AppendLine("      </properties>");
            if (run.Failure is { } failure)
                xml.AppendLine($"      <failure type=\"{failure.Code}\" message=\"{Xml(failure.Message)}\">{Xml(Reproduction(report))}</failure>");
            xml.AppendLine($"      <system-out>{Xml(Table([(index + 1, run)]))}</system-out>\n    </testcase>");
        }
        if (report.Error is { } error) xml.AppendLine($"    <testcase classname=\"sandbox\" name=\"sandbox\"><error message=\"{Xml(error)}\"/></testcase>");
        return xml.Append("  </testsuite>\n</testsuites>\n").ToString();
    }

    /// <summary>A command line for a POSIX shell.</summary>
    public static string ShellCommand(IEnumerable<string> words) => string.Join(' ', words.Select(static word =>
        word.Length > 0 && word.All(static c => char.IsAsciiLetterOrDigit(c) || "-_./:,@+".Contains(c)) ? word : $"'{word.Replace("'", @"'\''")}'"));

    private static string Reproduction(SandboxReport report) => report switch
    {
        { FailingSchedule: [] } => "The failure also occurs without a fault. Replay it with:",
        { IsMinimal: true } => $"The minimal failing schedule is {Schedule.Format(report.FailingSchedule!)}. Replay it with:",
        _ => "Replay the failing schedule with:",
    } + $"\n  {report.Replay}";

    private static string Table(IEnumerable<(int Number, RunResult Run)> runs) => PrettyTable.Draw("",
        [("Run", Align.Right), ("Seed", Align.Right), ("Fault", Align.Left), ("Primary", Align.Left), ("Outage", Align.Right), ("Lost commits", Align.Right)],
        [
            .. runs.SelectMany(static one => one.Run.Faults.Select(fault => (IReadOnlyList<string>)
            [
                $"{one.Number}", $"{one.Run.Seed}", $"{fault.Fault}{(fault.IsMissed ? " (missed)" : "")}",
                fault.PrimaryAfter == fault.Node ? fault.Node : $"{fault.Node} -> {fault.PrimaryAfter ?? "?"}",
                $"{Seconds(fault.Outage)} s", fault.LostCommits is { } lost ? $"{lost}" : "?",
            ])),
        ]);

    private static string Seconds(TimeSpan time) => time.TotalSeconds.ToString("F2", CultureInfo.InvariantCulture);

    // XML 1.0 cannot contain most control characters, even as references.
    private static string Xml(string text) => SecurityElement.Escape(string.Concat(text.EnumerateRunes().Select(static rune =>
        rune.Value is (< ' ' and not ('\n' or '\t')) or 0xFFFE or 0xFFFF ? Rune.ReplacementChar : rune)));
}
