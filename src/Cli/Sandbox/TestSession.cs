using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.Cli.Sandbox.Cluster;
using Patroni.Raft.Cli.Sandbox.Faults;
using Patroni.Raft.Cli.Sandbox.Reports;

namespace Patroni.Raft.Cli.Sandbox;

/// <summary>Runs schedules until one fails, shrinks that schedule, and writes the reports.</summary>
internal sealed class TestSession(TestOptions options, Terminal terminal)
{
    /// <summary>The results so far, so that an interrupted session can still report them.</summary>
    public SandboxReport Report { get; private set; } = new([]);

    public async Task RunAsync(ClusterPlan plan, CancellationToken cancellation)
    {
        for (int number = 1; number <= options.Runs && Report.Failure is null; number++)
        {
            long? seed = options.Schedule is null ? options.Seed + number - 1 : null;
            IReadOnlyList<Fault> schedule = options.Schedule
                ?? Schedule.Generate(seed!.Value, options.FaultCount, options.Kinds, plan.Settings.Ttl, options.AddedKinds);
            Say($"Run {number} of {options.Runs}{(seed is null ? "" : $", seed {seed}")}: starting a cluster for the schedule {Schedule.Format(schedule)}.");
            RunResult run = await TestRun.RunAsync(plan, options, schedule, Say, cancellation);
            Report = new([.. Report.Runs, run with { Seed = seed }]);
        }
        if (Report.Failure is not { } failure) return;

        // The command is repeated only while a fault is pending, so a replay needs that fault too.
        RunResult failed = Report.Runs[^1];
        Found([.. failed.Schedule.Take(failed.Faults.Count + (failure.IsInRepetition ? 1 : 0))]);
        if (!options.Shrinks || failure.Code == Failure.FaultMissed) return;
        Say($"Run {Report.Runs.Count} failed: {failure.Message}");
        await Schedule.ShrinkAsync(Report.FailingSchedule!, async candidate =>
        {
            Say($"Shrinking: starting a cluster for the schedule {Schedule.Format(candidate)}.");
            RunResult trial = await TestRun.RunAsync(plan, options with { LogDirectory = null }, candidate, Say, cancellation);
            Say($"  {trial.Failure?.Message ?? "The schedule passed."}");
            if (trial.Failure?.Code != failure.Code) return false;
            Found(candidate);
            return true;
        });
        Report = Report with { IsMinimal = true };
    }

    /// <summary>Writes a report that says "unfinished". This finds a wrong path at once, and a killed sandbox leaves no report of an earlier success.</summary>
    /// <exception cref="CliException">A path cannot be written.</exception>
    public void PrepareFiles()
    {
        try
        {
            foreach (string file in new[] { options.JsonFile, options.JUnitFile }.OfType<string>())
                Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(file)) ?? "/");
            WriteFiles(Report with { Error = "The sandbox has not finished." });
            if (options.LogDirectory is { } logs) Directory.CreateDirectory(logs);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CliException($"Cannot write the reports or logs: {ErrorText.Of(e)}.", SandboxVerb.InvalidArguments);
        }
    }

    public void Finish(string? error)
    {
        Report = Report with { Error = error };
        terminal.Output.Write(ReportFormats.Text(Report));
        WriteFiles(Report);
    }

    private void WriteFiles(SandboxReport report)
    {
        if (options.JsonFile is { } json) File.WriteAllText(json, ReportFormats.Json(report));
        if (options.JUnitFile is { } junit) File.WriteAllText(junit, ReportFormats.JUnit(report));
    }

    private void Found(IReadOnlyList<Fault> failing) => Report = Report with
    {
        FailingSchedule = failing,
        Replay = ReportFormats.ShellCommand(
        [
            ProgramName.Product, SandboxVerb.Name, .. options.ReplayOptions, "--no-shrink", "--schedule", Schedule.Format(failing),
            .. options.Command.Count > 0 ? options.Command.Prepend("--") : [],
        ]),
    };

    private void Say(string line) => terminal.Error.WriteLine(line);
}
