using System.Collections.Immutable;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Guard.Server;

/// <summary>Makes the guard hard to kill, to swap out and to starve, as far as it is permitted; what is not permitted is only noted.</summary>
internal static class GuardPrivileges
{
    private const string OwnScore = "/proc/self/oom_score_adj";
    private static string? before;

    internal static ImmutableArray<string> Acquire()
    {
        var notes = ImmutableArray.CreateBuilder<string>();
        if (!Libc.BecomeSubreaper()) notes.Add("the guard cannot reap orphaned PostgreSQL processes");
        if (Libc.LockMemory() is not 0 and int error) notes.Add($"the guard's memory may be swapped out ({Libc.Describe(error)})");
        try
        {
            before = File.ReadAllText(OwnScore).Trim();
            File.WriteAllText(OwnScore, "-1000");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            before = null;
            notes.Add("the guard is not protected from the OOM killer");
        }
        return notes.ToImmutable();
    }

    /// <summary>PostgreSQL is not to inherit the exemption.</summary>
    internal static void RestoreOomScore(int pid)
    {
        if (before is null) return;
        try
        {
            File.WriteAllText($"/proc/{pid}/oom_score_adj", before);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // It has ended already.
        }
    }
}
