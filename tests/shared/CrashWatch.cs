using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// Finds agents and guards that died by a signal which the test did not send. Guards, and agents that init or join started, are no
/// children of the test. Their exit status comes from a pidfd, which needs Linux 6.15.
/// </summary>
internal static class CrashWatch
{
    // From linux/pidfd.h: PIDFD_GET_INFO for the first 64 bytes of struct pidfd_info, which end with exit_code, and PIDFD_INFO_EXIT.
    private const long PidfdOpen = 434, GetInfo = 0xC040FF0B;
    private const int InfoExit = 8;

    private static readonly ConcurrentDictionary<(int Process, int Signal), long> Sent = [];
    private static readonly Dictionary<int, (string Command, SafeFileHandle Handle)> Watched = [];
    private static readonly List<(string Command, Process Process)> Children = [];
    private static readonly List<(string Command, int Process, int Signal)> Deaths = [];
    private static readonly Dictionary<string, long> Roots = [];
    private static readonly Lock Gate = new();
    private static readonly Timer Looks = new(static _ => Look());
    private static Dictionary<int, long> firstSeen = [];

    public static bool SeesGuards => Environment.OSVersion.Version >= new Version(6, 15);

    /// <summary>Watches the agents and guards whose command lines name a directory, and returns that directory.</summary>
    public static string Begin(string root)
    {
        lock (Gate) Roots[root] = Stopwatch.GetTimestamp();
        Looks.Change(0, 500);
        return root;
    }

    /// <summary>Watches an agent that the test has started, from its first moment and on any kernel.</summary>
    public static void Add(Process agent, string directory)
    {
        lock (Gate) Children.Add(($"the agent in {directory}/", agent));
    }

    /// <summary>Call this before a signal is sent. An agent kills a guard that was stopped.</summary>
    public static void Expect(int process, int signal) =>
        Sent[(process, signal == ProcessControl.SigStop ? ProcessControl.SigKill : signal)] = Stopwatch.GetTimestamp();

    /// <summary>Throws if a process of the directory has crashed since the last call.</summary>
    public static void Check(string root)
    {
        lock (Gate)
        {
            Look();
            var own = Deaths.FindAll(death => death.Command.Contains(root + "/", StringComparison.Ordinal));
            Deaths.RemoveAll(own.Contains);
            string[] crashes = [.. own.Where(death => !IsIntended(root, death.Process, death.Signal)).DistinctBy(static death => death.Process)
                .Select(static death => $"process {death.Process} ({death.Command}) died by signal {death.Signal}, which the test did not send")];
            if (crashes.Length > 0) throw new InvalidOperationException(string.Join("; ", crashes));
        }
    }

    /// <summary>Process IDs are reused, so signals of earlier tests do not count. An agent logs when it kills a guard that hangs.</summary>
    private static bool IsIntended(string root, int process, int signal) => Sent.GetValueOrDefault((process, signal)) > Roots.GetValueOrDefault(root)
        || (signal == ProcessControl.SigKill && Directory.Exists(root) && Directory.EnumerateFiles(root, "*.log").SelectMany(File.ReadLines)
            .Any(line => line.Contains($"The guard (process {process}) does not respond", StringComparison.Ordinal)));

    private static void Look()
    {
        lock (Gate)
        {
            foreach (var child in Children.FindAll(static child => child.Process.HasExited))
            {
                if (child.Process.ExitCode > 128) Deaths.Add((child.Command, child.Process.Id, child.Process.ExitCode - 128));
                Children.Remove(child);
            }
            if (!SeesGuards) return;
            foreach ((int id, (string command, SafeFileHandle handle)) in Watched)
            {
                int[] info = new int[16];
                info[0] = InfoExit;
                if (ioctl(handle, GetInfo, info) != 0 || (info[0] & InfoExit) == 0) continue;
                if ((info[^1] & 0x7F) is > 0 and int signal) Deaths.Add((command, id, signal));
                handle.Dispose();
                Watched.Remove(id);
            }
            // A process executes its program soon after it starts, so older ones need no further look.
            Dictionary<int, long> living = [];
            ProcessControl.Where(id =>
                Stopwatch.GetElapsedTime(living[id] = firstSeen.GetValueOrDefault(id, Stopwatch.GetTimestamp())).TotalSeconds < 5 && TryWatch(id));
            firstSeen = living;
        }
    }

    private static bool TryWatch(int id)
    {
        if (Watched.ContainsKey(id)) return false;
        string[] words = File.ReadAllText($"/proc/{id}/cmdline").Split('\0');
        string command = string.Join(' ', words);
        // A child has the command line of its parent until it executes its program, but only one thread.
        if (!words.Take(3).Any(static word => word is "run" or "witness" or "guard") || words.Contains("--validate-config")
            || !Roots.Keys.Any(root => command.Contains(root + "/", StringComparison.Ordinal)) || Directory.GetDirectories($"/proc/{id}/task").Length < 2)
            return false;
        nint descriptor = syscall(PidfdOpen, id, 0);
        return descriptor >= 0 && Watched.TryAdd(id, (command, new(descriptor, ownsHandle: true)));
    }

    [DllImport("libc")]
    private static extern nint syscall(long number, long process, long flags);

    [DllImport("libc")]
    private static extern int ioctl(SafeFileHandle descriptor, long request, [In, Out] int[] info);
}
