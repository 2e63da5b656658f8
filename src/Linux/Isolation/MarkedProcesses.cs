using System.Diagnostics;
using System.Globalization;

namespace Patroni.Raft.Linux.Isolation;

/// <summary>
/// The processes that carry a mark from a range, with all their descendants.
/// <para>
/// The mark is a huge soft value of RLIMIT_RSS, which Linux does not enforce (getrlimit(2)). Every descendant inherits the mark, even with a new
/// session, environment or process title, and after its parent has died.
/// </para>
/// </summary>
/// <param name="First">The first mark, which <see cref="Start"/> uses.</param>
/// <param name="Count">The number of marks.</param>
public readonly record struct MarkedProcesses(ulong First, uint Count = 1)
{
    private const int ResidentSet = 5;
    private const string LimitLine = "\nMax resident set";
    private static readonly TimeSpan KillLimit = TimeSpan.FromSeconds(30);
    private static readonly Lock Starting = new();

    /// <summary>Starts a marked process.</summary>
    /// <exception cref="IOException">The system does not allow the mark.</exception>
    public unsafe Process Start(ProcessStartInfo start)
    {
        lock (Starting)
        {
            Libc.ResourceLimit own;
            _ = Libc.PrLimit(0, ResidentSet, null, &own);
            Libc.ResourceLimit marked = own with { Soft = First };
            if (Libc.PrLimit(0, ResidentSet, &marked, null) != 0)
                throw new IOException($"Cannot set the resident set limit: {Libc.Describe(Libc.LastError)}. 'ulimit -H -m' must be unlimited");
            try
            {
                return Process.Start(start)!;
            }
            finally
            {
                _ = Libc.PrLimit(0, ResidentSet, &own, null);
            }
        }
    }

    /// <summary>The ids of the living processes, in ascending order.</summary>
    public List<int> List()
    {
        List<int> found = [];
        foreach (string entry in Directory.EnumerateDirectories("/proc"))
        {
            if (int.TryParse(Path.GetFileName(entry), NumberStyles.None, CultureInfo.InvariantCulture, out int pid) && Contains(pid)) found.Add(pid);
        }
        found.Sort();
        return found;
    }

    /// <summary>Suspends all processes, and returns their ids.</summary>
    public HashSet<int> Freeze()
    {
        HashSet<int> frozen = [];
        // A process can fork between the scan and the signal.
        while (List().Where(frozen.Add).ToList() is { Count: > 0 } added) added.ForEach(static pid => Libc.Kill(pid, Libc.SigStop));
        return frozen;
    }

    /// <summary>Resumes all processes.</summary>
    public void Thaw() => List().ForEach(static pid => Libc.Kill(pid, Libc.SigCont));

    /// <summary>Kills one process, if it has a mark of this range.</summary>
    public bool Kill(int pid) => Contains(pid) && Libc.Kill(pid, Libc.SigKill) == 0;

    /// <summary>Kills all processes, and waits until they are gone.</summary>
    /// <exception cref="IOException">A process survives.</exception>
    public void Kill()
    {
        var watch = Stopwatch.StartNew();
        while (List() is { Count: > 0 } left)
        {
            if (watch.Elapsed > KillLimit) throw new IOException($"The processes {string.Join(", ", left)} cannot be killed");
            left.ForEach(static pid => Libc.Kill(pid, Libc.SigKill));
            Thread.Sleep(10);
        }
    }

    /// <summary>Moves this process to a new session, so that signals to its parent's process group do not reach it.</summary>
    public static void Detach() => _ = Libc.NewSession();

    // From /proc, because root in a container may not call prlimit for another user's process.
    private bool Contains(int pid)
    {
        if (pid == Environment.ProcessId || DurableFile.TryRead($"/proc/{pid}/limits") is not { } limits) return false;
        int line = limits.IndexOf(LimitLine, StringComparison.Ordinal);
        if (line < 0) return false;
        ReadOnlySpan<char> values = limits.AsSpan(line + LimitLine.Length).TrimStart();
        return ulong.TryParse(values[..values.IndexOf(' ')], NumberStyles.None, CultureInfo.InvariantCulture, out ulong mark)
            && mark >= First && mark - First < Count && IsAlive(pid);
    }

    // A zombie with other threads left still has its files open.
    private static bool IsAlive(int pid) => DurableFile.TryRead($"/proc/{pid}/status") is { } status
        && !(status.Contains("\nState:\tZ", StringComparison.Ordinal) && status.Contains("\nThreads:\t1\n", StringComparison.Ordinal));
}
