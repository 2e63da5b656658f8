using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>The fields of /proc/PID/stat that identify a process.</summary>
/// <param name="Command">comm, at most 15 bytes.</param>
/// <param name="State">R, S, D, Z, T ...</param>
/// <param name="ParentPid">Parent.</param>
/// <param name="StartTicks">Start time in clock ticks since boot: with the number it names one process.</param>
internal readonly record struct ProcessStat(string Command, char State, int ParentPid, ulong StartTicks);

/// <summary>Reads /proc for a single process; who looks at all of them takes a <see cref="ProcessTable"/>.</summary>
internal static class ProcFs
{
    /// <summary>Null when there is no such process.</summary>
    internal static ProcessStat? ReadStat(int pid)
    {
        using ProcessTable table = new();
        Span<byte> stat = stackalloc byte[ProcessTable.StatSize];
        int length = table.Stat(pid, stat);
        return length > 0 ? Parse(stat[..length]) : null;
    }

    /// <summary>The command line, or the title that the process gave itself, each word ended by a zero byte; null when the process is gone.</summary>
    internal static string? CommandLineOf(int pid) => DurableFile.TryRead($"/proc/{pid}/cmdline");

    /// <summary>Whether SIGHUP has been sent to the process and not delivered yet; null when that cannot be read.</summary>
    internal static bool? HasPendingReload(int pid) =>
        DurableFile.TryRead($"/proc/{pid}/status")?.Split('\n')
            .Where(static line => line.Split(':')[0] is "SigPnd" or "ShdPnd").ToArray() is [_, _] masks
            ? masks.Any(static line => (Convert.ToInt32(line[^1..], 16) & (1 << (Libc.SigHup - 1))) != 0)
            : null;

    /// <summary>The children of a process; empty when it is gone.</summary>
    internal static int[] ChildrenOf(int pid)
    {
        const int MostChildren = 4096;
        using ProcessTable table = new();
        using PidSet children = new(MostChildren);
        _ = table.Family(pid, children);
        return [.. Enumerable.Range(0, children.Count).Select(index => children[index])];
    }

    internal static ProcessStat? Parse(ReadOnlySpan<byte> stat) => ProcessTable.StateIn(stat) is var state and not '?'
        ? new(Encoding.UTF8.GetString(ProcessTable.CommandIn(stat)), state, ProcessTable.ParentIn(stat), ProcessTable.StartIn(stat))
        : null;
}
