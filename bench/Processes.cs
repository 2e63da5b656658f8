using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace Patroni.Raft.Bench;

/// <summary>Starting, finding, measuring and killing processes through /proc; Linux only.</summary>
internal static class Processes
{
    /// <summary>Whether this program runs in namespaces of its own (tests/chaos/enter), where it may make networks.</summary>
    public static readonly bool MayMakeNetworks = Environment.GetEnvironmentVariable("PATRONI_RAFT_NAMESPACES") == "1";

    /// <summary>Takes those rights from what is started.</summary>
    public static readonly string[] WithoutRights = MayMakeNetworks ? ["setpriv", "--inh-caps=-all", "--ambient-caps=-all", "--no-new-privs"] : [];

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

    /// <summary>Starts a program whose output is appended to a file; the file outlives a killed reader.</summary>
    public static Process Start(string logFile, IReadOnlyDictionary<string, string> environment, params IEnumerable<string> command)
    {
        var start = new ProcessStartInfo("/bin/sh", Shell.Logged(logFile, command)) { UseShellExecute = false, RedirectStandardInput = true };
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        return Process.Start(start) ?? throw new InvalidOperationException("The process did not start.");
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

    /// <summary>SIGKILLs what <see cref="Find"/> finds until nothing is left; <paramref name="first"/> dies first.</summary>
    public static void KillAll(string mark, string directory, int? first = null)
    {
        if (first is { } leading)
        {
            Kill(leading);
        }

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

    /// <summary>Name of the running program, empty where it cannot be read.</summary>
    public static string Program(int processId)
    {
        try
        {
            return new FileInfo($"/proc/{processId}/exe").LinkTarget ?? "";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    /// <summary>Proportional set size: private memory plus the fair share of shared pages.</summary>
    public static long PssKib(int processId) => MemoryKib(processId, "Pss:");

    private static long MemoryKib(int processId, string name)
    {
        var line = File.ReadLines($"/proc/{processId}/smaps_rollup").First(l => l.StartsWith(name, StringComparison.Ordinal));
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
