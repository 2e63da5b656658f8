using System.Text.RegularExpressions;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Tells whether a process or one of its descendants has computed, read or written since the last look.</summary>
/// <param name="root">The process.</param>
/// <param name="isServer">Whether it is a postmaster. Refusing clients, and logging that, is then no progress.</param>
internal sealed partial class ProcessActivity(int root, bool isServer)
{
    // Timers of an idle process add a single tick now and then. An idle server also reads a few bytes for each wakeup.
    private const int FewestTicks = 2, FewestServerBytes = 8192, MostChildren = 4096, LooksAtComputing = 45;
    private Dictionary<int, (long Ticks, long Bytes)> before = [];
    private int looks;

    /// <summary>Whether only the checkpointer and the startup process count, because the server still has clients.</summary>
    internal bool OnlyWriters { get; init; }

    internal bool HasAdvanced()
    {
        using ProcessTable table = new();
        using PidSet children = new(MostChildren);
        Span<byte> buffer = stackalloc byte[ProcessTable.StatSize];
        Dictionary<int, (long Ticks, long Bytes)> now = [];
        bool advanced = false;
        for (Queue<int> left = new([root]); left.TryDequeue(out int pid);)
        {
            int length = table.Stat(pid, buffer);
            if (length <= 0 || !now.TryAdd(pid, (ProcessTable.TicksIn(buffer[..length]), BytesOf(pid)))) continue;
            children.Clear();
            _ = table.Family(pid, children);
            for (int i = 0; i < children.Count; i++) left.Enqueue(children[i]);
            advanced = advanced || IsWorking(pid, ProcessTable.StateIn(buffer[..length]), now[pid]);
        }
        before = now;
        looks++;
        return advanced;
    }

    private bool IsWorking(int pid, char state, (long Ticks, long Bytes) now)
    {
        if (!before.TryGetValue(pid, out (long Ticks, long Bytes) last)) return !isServer;
        bool computes = state == 'R' || now.Ticks - last.Ticks >= FewestTicks;
        if (!isServer) return computes || now.Bytes != last.Bytes;
        // One fsync of a checkpoint can take long. The disk probe finds a disk that hangs.
        bool moves = now.Bytes - last.Bytes >= FewestServerBytes;
        if (pid == root || !(computes || state == 'D' || moves)) return false;
        string title = ProcFs.CommandLineOf(pid) ?? "";
        if (Writer().IsMatch(title)) return true;
        // A backend that ignores the shutdown, or a WAL sender that waits for a reply, can compute forever.
        return !OnlyWriters && !Bystander().IsMatch(title) && (moves || looks <= LooksAtComputing);
    }

    /// <summary>Includes children that have ended. It is 0 for another user's process.</summary>
    internal static long BytesOf(int pid) => (DurableFile.TryRead($"/proc/{pid}/io") ?? "").Split('\n')
        .Sum(static line => line.Split(": ") is ["rchar" or "wchar", var text] && long.TryParse(text, out long bytes) ? bytes : 0);

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?(?:logger|stats collector)[ \0]*$")]
    private static partial Regex Bystander();

    [GeneratedRegex(@"^postgres: (?:[^\0]*: )?(?:checkpointer|startup)(?:[ \0]|$)")]
    internal static partial Regex Writer();
}
