using System.Globalization;
using System.Text;

namespace Patroni.Raft.Bench;

/// <summary>Finding, measuring and killing processes through /proc; Linux only.</summary>
internal static class Processes
{
    public static void Kill(int processId) => ProcessControl.Signal(processId, ProcessControl.SigKill);

    public static void Stop(int processId) => ProcessControl.Signal(processId, ProcessControl.SigStop);

    /// <summary>Stops what <see cref="Find"/> finds until nothing else runs; returns all of it.</summary>
    public static IReadOnlyCollection<int> StopAll(string mark, string directory)
    {
        var stopped = new HashSet<int>();
        while (Find(mark, directory).Where(stopped.Add).ToList() is { Count: > 0 } running)
        {
            running.ForEach(Stop);
        }

        return stopped;
    }

    /// <summary>
    /// Every process that carries the mark in its environment, works below the directory, or guards a data directory there. All are
    /// needed: PostgreSQL's children overwrite their environment with their title, an agent's working directory may be anywhere, and a
    /// guard is known by its arguments alone.
    /// </summary>
    public static List<int> Find(string mark, string directory)
    {
        var needle = Encoding.UTF8.GetBytes(mark + "\0");
        return ProcessControl.Where(id =>
        {
            var working = new FileInfo($"/proc/{id}/cwd").LinkTarget ?? "";
            return id != Environment.ProcessId
                && (working == directory || working.StartsWith(directory + "/", StringComparison.Ordinal)
                    || File.ReadAllBytes($"/proc/{id}/environ").AsSpan().IndexOf(needle) >= 0
                    || File.ReadAllText($"/proc/{id}/cmdline").Contains($"\0guard\0{directory}/", StringComparison.Ordinal));
        });
    }

    /// <summary>SIGKILLs what <see cref="Find"/> finds until nothing is left.</summary>
    public static void KillAll(string mark, string directory)
    {
        for (var round = 0; round < 1000; round++)
        {
            var left = Find(mark, directory).Where(IsAlive).ToList();
            if (left.Count == 0)
            {
                return;
            }

            left.ForEach(Kill);
            Thread.Sleep(5);
        }

        throw new InvalidOperationException($"Processes in {directory} could not be killed.");
    }

    public static bool IsAlive(int processId)
    {
        try
        {
            return !Stat(processId)[0].StartsWith('Z');
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Proportional set size: private memory plus the fair share of shared pages.</summary>
    public static long PssKib(int processId)
    {
        var line = File.ReadLines($"/proc/{processId}/smaps_rollup").First(l => l.StartsWith("Pss:", StringComparison.Ordinal));
        return long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
    }

    /// <summary>User plus system time of a process and of its ended children, in clock ticks (1/100 s).</summary>
    public static long CpuTicks(int processId)
    {
        var fields = Stat(processId);
        return new[] { 11, 12, 13, 14 }.Sum(i => long.Parse(fields[i], CultureInfo.InvariantCulture));
    }

    /// <summary>Fields of /proc/PID/stat after the program name, which may itself contain blanks; [0] is the state.</summary>
    private static string[] Stat(int processId)
    {
        var text = File.ReadAllText($"/proc/{processId}/stat");
        return text[(text.LastIndexOf(')') + 2)..].Split(' ');
    }
}
