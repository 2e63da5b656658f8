using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>Checks the system calls with which the agent watches processes. Distributions backport them to older versions.</summary>
public static class KernelSupport
{
    private const int EINVAL = 22;

    /// <summary>Why the agent cannot run PostgreSQL on this kernel, or null.</summary>
    public static string? Problem { get; } = Probe();

    private static string? Probe()
    {
        int own = Libc.PidfdOpen(Environment.ProcessId);
        if (own < 0) return Describe("pidfd_open", Libc.LastError);
        // Linux 5.3 has pidfd_open, but cannot wait for such a descriptor. Later versions answer that this is no child.
        _ = Libc.TryReap(own);
        int error = Libc.LastError;
        Libc.Close(own);
        return Describe("waitid(P_PIDFD)", error);
    }

    internal static string? Describe(string call, int error) => error is ProcessTable.ENOSYS or Libc.EPERM or EINVAL
        ? $"the system call {call} is not available ({Libc.Describe(error)}); use Linux 5.4 or later, and allow the call in any seccomp profile"
        : null;
}
