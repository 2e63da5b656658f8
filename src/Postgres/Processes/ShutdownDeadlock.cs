using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Recognizes a fast shutdown that can never end. Since PostgreSQL 15, the postmaster starts a checkpointer when it
/// restarts after the crash of a child. If a shutdown is requested before that restart is complete, the postmaster
/// waits for the checkpointer to exit, but never signals it (PM_WAIT_BACKENDS with FatalError in postmaster.c).
/// </summary>
internal sealed partial class ShutdownDeadlock
{
    /// <summary>A healthy shutdown is in the same state only while a signal is on its way.</summary>
    private const long ConfirmationMs = 2000, ConfirmingLooks = 3;

    private readonly Lock gate = new();
    private Suspicion? suspicion;

    /// <summary>Call this repeatedly for a postmaster that was asked for a fast shutdown.</summary>
    internal bool IsConfirmed(int postmaster)
    {
        lock (gate)
        {
            int[] children = ProcFs.ChildrenOf(postmaster);
            int checkpointer = Array.Find(children, IsIdleCheckpointer);
            if (checkpointer == 0 || ProcFs.ReadStat(postmaster) is not { State: 'S' or 'R' })
            {
                suspicion = null;
                return false;
            }
            int[] others = [.. children.Where(child => child != checkpointer && !Helper().IsMatch(TitleOf(child)))];
            long bytes = ProcessActivity.BytesOf(checkpointer), nowMs = BootClock.NowMs;
            // The processes that refuse new clients are short-lived. Any process that stays may delay the shutdown.
            bool persists = suspicion?.Checkpointer == checkpointer && suspicion.Bytes == bytes
                && !suspicion.Others.Intersect(others).Any();
            suspicion = persists ? suspicion! with { Looks = suspicion.Looks + 1 } : new(checkpointer, bytes, others, nowMs, 1);
            return suspicion.Looks >= ConfirmingLooks && nowMs - suspicion.SinceMs >= ConfirmationMs;
        }
    }

    private static bool IsIdleCheckpointer(int pid) => CheckpointerWithoutActivity().IsMatch(TitleOf(pid))
        && ProcFs.ReadStat(pid) is { State: 'S' } && ProcFs.ChildrenOf(pid) is [];

    private static string TitleOf(int pid) => ProcFs.CommandLineOf(pid) ?? "";

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?checkpointer[ \0]*$")]
    private static partial Regex CheckpointerWithoutActivity();

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?(?:logger|io worker [0-9]+)[ \0]*$")]
    private static partial Regex Helper();

    private sealed record Suspicion(int Checkpointer, long Bytes, int[] Others, long SinceMs, int Looks);
}
