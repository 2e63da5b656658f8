namespace Patroni.Raft.Linux;

/// <summary>
/// The limit of this process's descriptors. The usual soft limit of 1,024 is there for programs that use select(2), which the agent does not: it takes what
/// the hard limit allows. Its children get back what it was started with, since what they are is not known here.
/// </summary>
public static unsafe class DescriptorLimit
{
    private const int NoFile = 7;
    /// <summary>More is of no use, and some kernels reserve memory for each.</summary>
    private const ulong Enough = 65_536;

    private static ulong? inherited;

    /// <summary>Raises the soft limit as far as it is useful and allowed.</summary>
    /// <returns>The limit in force.</returns>
    public static long Raise()
    {
        Libc.ResourceLimit now;
        if (Libc.PrLimit(0, NoFile, null, &now) != 0) return 1024;
        ulong wanted = Math.Min(now.Hard, Enough);
        if (now.Soft >= wanted) return (long)Math.Min(now.Soft, Enough);
        Libc.ResourceLimit next = now with { Soft = wanted };
        if (Libc.PrLimit(0, NoFile, &next, null) != 0) return (long)now.Soft;
        inherited ??= now.Soft;
        return (long)wanted;
    }

    /// <summary>The soft limit of a process; null when it cannot be asked.</summary>
    public static long? Of(int pid)
    {
        Libc.ResourceLimit now;
        return Libc.PrLimit(pid, NoFile, null, &now) == 0 ? (long)Math.Min(now.Soft, long.MaxValue) : null;
    }

    /// <summary>Gives a child the limit that this process was started with.</summary>
    public static void GiveBack(int child)
    {
        if (inherited is not { } soft) return;
        Libc.ResourceLimit now;
        if (Libc.PrLimit(child, NoFile, null, &now) != 0) return;
        // It may not have more than this process has by now.
        Libc.ResourceLimit back = now with { Soft = Math.Min(soft, now.Hard) };
        Libc.PrLimit(child, NoFile, &back, null);
    }
}
