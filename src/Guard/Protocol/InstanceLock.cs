using Patroni.Raft.Linux;

namespace Patroni.Raft.Guard.Protocol;

/// <summary>
/// A lock of the one guard of a data directory. Taken on the directory itself, so that device and inode are its key, whatever path leads there and whatever
/// became of the volatile files: such a lock needs no file, outlives a wipe, is not copied, and goes with the process. Taken besides on a file at the place of
/// the socket, which guards of earlier versions know.
/// </summary>
internal sealed class InstanceLock
{
    private readonly Lock gate = new();
    private (int Fd, FileIdentity Identity)? held;

    /// <summary>
    /// Takes the lock of what the path leads to now, and lets go of what it led to before; false when another process has it. May wait for the disk.
    /// </summary>
    /// <param name="path">A data directory; none yet is no conflict: whoever makes one asks again before anything is started in it.</param>
    internal bool TryTakeDirectory(string path)
    {
        lock (gate)
        {
            if (Has(path)) return true;
            int fd = Libc.Open(path, Libc.ORdonly | Libc.OCloexec, 0);
            // A file system without such locks leaves the lock of the place.
            return fd < 0 || TryKeep(fd, path) != Libc.EAGAIN;
        }
    }

    /// <summary>The same for a file, which is made when it is missing; false also when it cannot be.</summary>
    internal bool TryTakeFile(string path)
    {
        lock (gate)
        {
            if (Has(path)) return true;
            int fd = Libc.Open(path, Libc.OCreat | Libc.OCloexec | 2, 0x180);
            return fd >= 0 && TryKeep(fd, path) == 0;
        }
    }

    /// <summary>Gives the lock up.</summary>
    internal void Release()
    {
        lock (gate)
        {
            if (held is { } old) LetGo(old.Fd);
            held = null;
        }
    }

    /// <summary>Whether a guard holds the lock of a data directory.</summary>
    internal static bool IsHeld(string dataDir)
    {
        int fd = Libc.Open(dataDir, Libc.ORdonly | Libc.OCloexec, 0);
        if (fd < 0) return false;
        bool isHeld = Libc.TryLock(fd, shared: true) == Libc.EAGAIN;
        LetGo(fd);
        return isHeld;
    }

    private bool Has(string path) => held is { } known && Libc.Identify(path) == known.Identity;

    private int TryKeep(int fd, string path)
    {
        int error = Libc.TryLock(fd);
        if (error != 0 || Libc.Identify(path) is not { } identity)
        {
            LetGo(fd);
            return error;
        }
        if (held is { } old) LetGo(old.Fd);
        held = (fd, identity);
        return 0;
    }

    private static void LetGo(int fd)
    {
        Libc.Unlock(fd);
        Libc.Close(fd);
    }
}
