using System.Diagnostics;
using System.Globalization;

namespace Patroni.Raft.Bench;

/// <summary>What a table was measured on.</summary>
internal static class Report
{
    /// <summary>The date, the hardware and the versions of the programs.</summary>
    public static string Heading(Workplace workplace)
    {
        string[] programs = [workplace.PatroniRaft, workplace.Program("postgres"), workplace.Patroni, workplace.Etcd];
        return $"Measured {DateTime.UtcNow:yyyy-MM-dd} on {Machine()}. "
            + string.Join(", ", programs.Where(static program => program.Length > 0).Select(static program => FirstLine(program, "--version")));
    }

    private static string Machine()
    {
        var memoryKib = long.Parse(File.ReadLines("/proc/meminfo").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
        var model = File.ReadLines("/proc/cpuinfo").FirstOrDefault(l => l.StartsWith("model name", StringComparison.Ordinal))?.Split(':')[1].Trim()
            ?? "unknown processor";
        return string.Create(CultureInfo.InvariantCulture,
            $"{Environment.ProcessorCount} cores ({model}), {memoryKib / 1048576.0:0} GiB, Linux {File.ReadAllText("/proc/sys/kernel/osrelease").Trim()}");
    }

    public static string FirstLine(string program, string argument)
    {
        var start = new ProcessStartInfo(program, argument) { RedirectStandardOutput = true };
        using var process = Process.Start(start)!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return output.Split('\n')[0].Trim();
    }
}
