using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace Patroni.Raft.Bench;

/// <summary>The markdown table: what each system reached, how they compare, and what it was measured on.</summary>
internal static class Report
{
    /// <summary>The unit of what is counted: how often it happened in how many runs.</summary>
    private const string Times = "times";

    private static readonly (Figure Figure, string Title, string Unit, bool LessIsBetter)[] Rows =
    [
        (Figure.HostCrashLowestTiming, "Host crash with closed ports, lowest timings", "s", true),
        (Figure.HostCrashTtl20, "Host crash with closed ports", "s", true),
        (Figure.Switchover, "Switchover", "s", true),
        (Figure.PostmasterKilled, "Postmaster killed", "s", true),
        (Figure.WholeFromNothing, "Bootstrap of three nodes", "s", true),
        (Figure.SyncHostCrash, "Host crash, synchronous mode, `ttl` 30", "s", true),
        (Figure.QuorumHostCrash, "Host crash, quorum mode, five nodes, `ttl` 30", "s", true),
        (Figure.CutOff, "Host stops answering, synchronous mode, `ttl` 30", "s", true),
        (Figure.CutOffAsynchronous, "Host stops answering, asynchronous mode, `ttl` 20", "s", true),
        (Figure.FalseAlarms, "Failovers after the primary froze for 1 s under load", Times, true),
        (Figure.SyncSwitchover, "Switchover, synchronous mode", "s", true),
        (Figure.SyncCommit, "Synchronous commit, p50", "ms", true),
        (Figure.PlainCommit, "Synchronous commit with the agent suspended, p50", "ms", true),
        (Figure.SiteChange, "Planned switch to a standby cluster", "s", true),
        (Figure.SitePromotion, "Promotion of a standby cluster", "s", true),
        (Figure.SlotOfRemoved, "Time until the slot of a removed node is dropped", "s", true),
        (Figure.SlotUpkeep, "CPU time per loop for 64 permanent slots", "ms", true),
        (Figure.CommitP50, "Raft commit, p50", "ms", true),
        (Figure.CommitP99, "Raft commit, p99", "ms", true),
        (Figure.FollowerCommitP50, "Raft commit through a follower, p50", "ms", true),
        (Figure.CommitsPerSecond, "Raft commits, 64 writers", "/s", false),
        (Figure.MemoryMib, "Memory of three idle nodes (PSS)", "MiB", true),
        (Figure.GuardRssMib, "Memory of a guard (RSS)", "MiB", true),
        (Figure.GuardPssMib, "Memory of a guard (PSS)", "MiB", true),
        (Figure.CpuPercent, "CPU use of three idle nodes", "% of a core", true),
        (Figure.MemoryAfterLoadMib, "Memory after a million requests or a minute of load (PSS)", "MiB", true),
        (Figure.IdleTurnMicroseconds, "Idle iteration of the decision core, time", "µs", true),
        (Figure.IdleTurnBytes, "Idle iteration of the decision core, allocation", "bytes", true),
        (Figure.RestPrimary, "`GET /primary`, 16 connections", "/s", false),
        (Figure.RestPrimaryP99, "`GET /primary`, 16 connections, p99", "ms", true),
        (Figure.RestStatus, "`GET /patroni`, 16 connections", "/s", false),
        (Figure.RestCluster, "`GET /cluster`, 16 connections", "/s", false),
        (Figure.RestMetrics, "`GET /metrics`, 16 connections", "/s", false),
        (Figure.LeasesLostUnderLoad, "Leases lost under REST API load, `ttl` 3", "", true),
        (Figure.ListStartUp, "Run time of `list`", "ms", true),
    ];

    public static string Write(Measurements measurements, Workplace workplace)
    {
        var text = new StringBuilder();
        text.Append(Heading(workplace)).Append("; ");
        text.AppendLine("one machine, all nodes on it. Outages are the longest gap between two acknowledged writes, median of the repetitions.");
        text.AppendLine();
        string[] theirs = [workplace.Patroni, workplace.Etcd];
        var ours = workplace.PatroniRaft.Length > 0 ? FirstLine(workplace.PatroniRaft, "--version") : "patroni-raft";
        // A third system, where it was measured, is compared with the second.
        var http = Rows.Any(row => measurements.Knows(SystemUnderTest.PatroniRaftHttp, row.Figure));
        text.Append(CultureInfo.InvariantCulture,
            $"| | {string.Join(" + ", theirs.Where(program => program.Length > 0).Select(Version).DefaultIfEmpty("Patroni + etcd"))} | {ours} | ratio |");
        text.AppendLine(http ? " over http | http : tcp |" : "");
        text.AppendLine(http ? "|---|---|---|---|---|---|" : "|---|---|---|---|");
        foreach (var row in Rows.Where(row => Enum.GetValues<SystemUnderTest>().Any(system => measurements.Knows(system, row.Figure))))
        {
            string Of(SystemUnderTest system) => Cell(measurements, system, row.Figure, row.Unit);
            double? Median(SystemUnderTest system) => row.Unit == Times ? null : measurements.Median(system, row.Figure);
            double? left = Median(SystemUnderTest.Patroni), right = Median(SystemUnderTest.PatroniRaft), third = Median(SystemUnderTest.PatroniRaftHttp);
            text.Append(CultureInfo.InvariantCulture,
                $"| {row.Title} | {Of(SystemUnderTest.Patroni)} | {Of(SystemUnderTest.PatroniRaft)} | "
                    + $"{(row.LessIsBetter ? Ratio(left, right) : Ratio(right, left))} |");
            text.AppendLine(http ? $" {Of(SystemUnderTest.PatroniRaftHttp)} | {Ratio(third, right, "0.00")} |" : "");
        }

        return text.ToString();
    }

    /// <summary>The date, the hardware and the version of PostgreSQL.</summary>
    public static string Heading(Workplace workplace) =>
        $"Measured {DateTime.UtcNow:yyyy-MM-dd} on {Machine()}. {Version(Path.Combine(workplace.PostgresBin, "postgres"))}";

    private static string Cell(Measurements measurements, SystemUnderTest system, Figure figure, string unit)
    {
        var failures = measurements.Failures(system, figure);
        if (measurements.Median(system, figure) is not { } median)
        {
            return failures > 0 ? $"failed ({failures} of {failures})" : "not measured";
        }

        var values = measurements.Values(system, figure);
        var text = unit == Times ? $"{values.Sum()} in {values.Count} runs" : $"{Short(median)} {unit}";
        if (values.Count > 1 && unit != Times)
        {
            text += $" ({Short(values.Min())} to {Short(values.Max())})";
        }

        text = measurements.Lost(system, figure) is { } lost ? $"{text}, {lost} rows lost" : text;
        return failures > 0 ? $"{text}, {failures} of {failures + values.Count} failed" : text;
    }

    private static string Ratio(double? one, double? other, string format = "0.0") =>
        one is { } a && other is { } b && a > 0 && b > 0 ? (a / b).ToString(format, CultureInfo.InvariantCulture) + " x" : "";

    private static string Short(double value) => value.ToString(value >= 100 ? "#,0" : value >= 10 ? "0.0" : "0.00", CultureInfo.InvariantCulture);

    public static string Version(string program) => FirstLine(program, "--version").Replace(" Version:", "", StringComparison.Ordinal);

    private static string Machine()
    {
        var memoryKib = long.Parse(File.ReadLines("/proc/meminfo").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
        var model = File.ReadLines("/proc/cpuinfo").FirstOrDefault(l => l.StartsWith("model name", StringComparison.Ordinal))?.Split(':')[1].Trim()
            ?? "unknown processor";
        return string.Create(CultureInfo.InvariantCulture,
            $"{Environment.ProcessorCount} cores ({model}), {memoryKib / 1048576.0:0} GiB, Linux {File.ReadAllText("/proc/sys/kernel/osrelease").Trim()}");
    }

    /// <summary>What a program says first.</summary>
    public static string FirstLine(string program, string argument)
    {
        var start = new ProcessStartInfo(program, argument) { RedirectStandardOutput = true };
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return output.Split('\n')[0].Trim();
    }
}
