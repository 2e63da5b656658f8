using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Linux.Isolation;

/// <summary>Shows that a directory is in use. The kernel releases the lock when its process dies.</summary>
public static class DirectoryLock
{
    /// <summary>Locks a directory of this user until the handle is closed. Null if the directory is locked, missing, a link or another user's.</summary>
    public static SafeFileHandle? TryTake(string path)
    {
        if (new DirectoryInfo(path).LinkTarget is not null || Libc.Identify(path)?.Owner != Libc.GetEuid()) return null;
        int fd = Libc.Open(path, Libc.ORdonly | Libc.OCloexec, 0);
        if (fd < 0) return null;
        SafeFileHandle handle = new(fd, ownsHandle: true);
        if (Libc.TryLock(fd) == 0) return handle;
        handle.Dispose();
        return null;
    }
}
