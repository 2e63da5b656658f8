using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// Marks every process that an agent or a guard starts, and all of its descendants, so that a later agent can tell them from an operator's programs.
/// <para>
/// The mark is a particular soft value of RLIMIT_LOCKS, which Linux has not enforced since 2.4.25 (getrlimit(2)). Unlike an environment variable, it survives
/// <c>env -i</c> and a changed process title, and reading it needs no descriptor and cannot block.
/// </para>
/// </summary>
internal static unsafe class LaunchMark
{
    internal const int Locks = 10;

    /// <summary>Must be the same in every version of the agent.</summary>
    internal const ulong Value = 2_054_325_432;

    /// <summary>Marks this process; false if the system forbids it. Children inherit the mark, so no child is ever without it.</summary>
    internal static bool Set()
    {
        Libc.ResourceLimit limit;
        if (Libc.PrLimit(0, Locks, null, &limit) != 0) return false;
        if (limit.Soft == Value) return true;
        limit.Soft = Value;
        return Libc.PrLimit(0, Locks, &limit, null) == 0;
    }

    /// <summary>Whether an agent may have started a process; 0 or errno. Where the system forbids the mark, that is true of every process.</summary>
    internal static int Read(int pid, out bool mayBeOurs)
    {
        Libc.ResourceLimit limit = default;
        int error = Libc.PrLimit(pid, Locks, null, &limit) == 0 ? 0 : Libc.LastError;
        mayBeOurs = error == 0 && (limit.Soft == Value || !Set());
        return error;
    }
}
