using System.Text;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Marks a user's command that writes to a data directory, and its descendants. Such a command runs in the agent's
/// working directory, and the data directory may not exist yet. The mark lets a later agent find and fence it.
/// It is the hard value of the limit whose soft value is the <see cref="LaunchMark"/>.
/// </summary>
internal readonly unsafe struct WriterMark(string dataDir)
{
    // A host sees the processes of its containers, which may use the same path for other directories.
    private static readonly string? Namespace = new FileInfo("/proc/self/ns/pid").LinkTarget;
    private readonly ulong value = (1UL << 62) | (StableHash.Of(Encoding.UTF8.GetBytes($"{Namespace} {dataDir.TrimEnd('/')}")) >> 2);

    /// <summary>Makes a command wait for a line of input, so that it has the mark before it starts any child.</summary>
    internal static ChildSpec Gate(ChildSpec spec) => spec with
    {
        File = "/bin/sh",
        Arguments = ["-c", "read -r _ && exec \"$@\" </dev/null", "sh", spec.File, .. spec.Arguments],
        Input = "\n"u8.ToArray(),
    };

    internal void Set(int pid) => SetHardLimit(pid, value);

    /// <summary>Whether a process has the mark. Allocates nothing, and cannot block.</summary>
    internal bool IsOn(int pid)
    {
        Libc.ResourceLimit limit;
        return Libc.PrLimit(pid, LaunchMark.Locks, null, &limit) == 0 && limit.Hard == value;
    }

    /// <summary>A daemon that a successful command left behind, such as gpg-agent, is no part of the instance.</summary>
    internal void Release()
    {
        foreach (int pid in Marked()) SetHardLimit(pid, LaunchMark.Value);
    }

    /// <summary>Kills what a failed command left behind, also outside of its process group.</summary>
    internal void Kill()
    {
        foreach (int pid in Marked()) Libc.Kill(pid, Libc.SigKill);
    }

    private IEnumerable<int> Marked()
    {
        using ProcessTable table = new();
        if (table.Rewind() != 0) yield break;
        for (int pid; (pid = table.Next()) > 0;)
            if (IsOn(pid)) yield return pid;
    }

    private static void SetHardLimit(int pid, ulong hard)
    {
        var limit = new Libc.ResourceLimit { Soft = LaunchMark.Value, Hard = hard };
        _ = Libc.PrLimit(pid, LaunchMark.Locks, &limit, null);
    }
}
