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
        (Figure.HostCrashLowestTiming, "host crash (agent and PostgreSQL killed), each at its lowest timing", "s", true),
        (Figure.HostCrashTtl20, "host crash, both ttl 20", "s", true),
        (Figure.Switchover, "switchover", "s", true),
        (Figure.PostmasterKilled, "postmaster killed", "s", true),
        (Figure.WholeFromNothing, "three nodes whole from nothing", "s", true),
        (Figure.SyncHostCrash, "host crash in synchronous mode, Patroni's usual timings (ttl 30, loop_wait 10, retry_timeout 10)", "s", true),
        (Figure.QuorumHostCrash, "the same in quorum mode, five nodes", "s", true),
        (Figure.CutOff, "host cut off from everybody in synchronous mode, the same timings", "s", true),
        (Figure.FalseAlarms, "failovers because the primary's processes stood still for 1 s under load", Times, true),
        (Figure.SyncSwitchover, "switchover in synchronous mode, loop_wait 1", "s", true),
        (Figure.SyncCommit, "commit of a client in synchronous mode, p50", "ms", true),
        (Figure.PlainCommit, "the same servers and `synchronous_standby_names` while the manager stands still, p50", "ms", true),
        (Figure.SiteChange, "planned change of the site with a token, from `demote-cluster` on", "s", true),
        (Figure.SitePromotion, "first site lost: from `promote-cluster` at the second to a write there", "s", true),
        (Figure.SlotOfRemoved, "from `raft remove` of a lost node to the end of its replication slot, loop_wait 1", "s", true),
        (Figure.SlotUpkeep, "processor time that 64 permanent slots cost an agent in one turn", "ms", true),
        (Figure.CommitP50, "replicated commit over three nodes, one writer, p50", "ms", true),
        (Figure.CommitP99, "replicated commit over three nodes, one writer, p99", "ms", true),
        (Figure.FollowerCommitP50, "the same through a follower, p50", "ms", true),
        (Figure.CommitsPerSecond, "replicated commits, 64 writers", "/s", false),
        (Figure.MemoryMib, "memory of the managers, three idle nodes, loop_wait 1 (PSS)", "MiB", true),
        (Figure.GuardRssMib, "memory of one guard beside its agent, resident (RSS)", "MiB", true),
        (Figure.GuardPssMib, "memory of one guard beside its agent, proportional (PSS)", "MiB", true),
        (Figure.CpuPercent, "processor time of the managers, three idle nodes, loop_wait 1", "% of a core", true),
        (Figure.MemoryAfterLoadMib, "memory of the managers after a million requests to the leader, or a minute of them (PSS)", "MiB", true),
        (Figure.IdleTurnMicroseconds, "a turn of the node's core with nothing to do", "µs", true),
        (Figure.IdleTurnBytes, "the same, allocated", "bytes", true),
        (Figure.RestPrimary, "`GET /primary` of the leader, 16 connections", "/s", false),
        (Figure.RestPrimaryP99, "`GET /primary` of the leader, 16 connections, p99", "ms", true),
        (Figure.RestStatus, "`GET /patroni` of the leader, 16 connections", "/s", false),
        (Figure.RestCluster, "`GET /cluster` of the leader, 16 connections", "/s", false),
        (Figure.RestMetrics, "`GET /metrics` of the leader, 16 connections", "/s", false),
        (Figure.LeasesLostUnderLoad, "leases lost under that load, ttl 3", "", true),
        (Figure.ListStartUp, "the command `list`, from start to end", "ms", true),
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
