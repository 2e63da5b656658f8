namespace Patroni.Raft.Linux;

/// <summary>
/// A few descriptors that are held for nothing, so that the one who must look at processes can when the process, or the machine, has no descriptor left: a
/// spare one is given back right before it is needed. No lock: a fence must not wait for whoever else looks.
/// </summary>
internal static unsafe class SpareDescriptors
{
    private const int Count = 8, EMFILE = 24, ENFILE = 23;
    private static readonly int[] Held = new int[Count];

    static SpareDescriptors()
    {
        Array.Fill(Held, -1);
        Refill();
    }

    /// <summary>
    /// Opens a path below a directory (or an absolute one); -1 with the error set when that fails for another reason than a lack of descriptors.
    /// </summary>
    internal static int Open(int directory, byte* path, int flags)
    {
        int fd = Libc.OpenAt(directory, path, flags | Libc.OCloexec, 0);
        while (fd < 0 && Libc.LastError is EMFILE or ENFILE && GiveUpOne()) fd = Libc.OpenAt(directory, path, flags | Libc.OCloexec, 0);
        return fd;
    }

    /// <summary>A descriptor of a process.</summary>
    internal static int OpenProcess(int pid)
    {
        int fd = Libc.PidfdOpen(pid);
        while (fd < 0 && Libc.LastError is EMFILE or ENFILE && GiveUpOne()) fd = Libc.PidfdOpen(pid);
        return fd;
    }

    /// <summary>Takes spare ones again, as far as there are any; cheap when none is missing.</summary>
    internal static void Refill()
    {
        for (int i = 0; i < Count; i++)
        {
            if (Volatile.Read(ref Held[i]) >= 0) continue;
            int fd;
            fixed (byte* path = "/dev/null\0"u8) fd = Libc.OpenAt(-1, path, Libc.ORdonly | Libc.OCloexec, 0);
            if (fd < 0) return;
            if (Interlocked.CompareExchange(ref Held[i], fd, -1) != -1) Libc.Close(fd);
        }
    }

    private static bool GiveUpOne()
    {
        for (int i = 0; i < Count; i++)
            if (Interlocked.Exchange(ref Held[i], -1) is >= 0 and int fd)
            {
                Libc.Close(fd);
                return true;
            }
        return false;
    }
}
