using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Linux;

/// <summary>The inode of a file and its times, in nanoseconds since 1970. No copying tool can preserve them.</summary>
/// <param name="Inode">The inode number, which the file system may reuse.</param>
/// <param name="Born">When the file was created; 0 when the file system does not record that.</param>
/// <param name="Changed">When its content or attributes last changed (ctime).</param>
internal readonly record struct FileTimes(ulong Inode, long Born, long Changed)
{
    /// <summary>When the file was created, or else the earliest known time at which it existed.</summary>
    internal long Created => Born != 0 ? Born : Changed;
}

internal static unsafe partial class Libc
{
    private const uint StatxCtime = 0x80, StatxSize = 0x200, StatxBtime = 0x800;

    /// <summary>The times of a file; null when it cannot be examined. A symbolic link is not followed.</summary>
    internal static FileTimes? TimesOf(string path)
    {
        byte* buffer = stackalloc byte[256];
        if (Statx(AtFdCwd, path, AtSymlinkNoFollow, StatxIno | StatxCtime | StatxBtime, buffer) != 0) return null;
        return new(*(ulong*)(buffer + 32), (*(uint*)buffer & StatxBtime) == 0 ? 0 : Nanoseconds(buffer + 80), Nanoseconds(buffer + 96));
    }

    /// <summary>The type bits (S_IFMT) and the size of a file; null when it cannot be examined. Symbolic links are followed.</summary>
    internal static (int Type, long Bytes)? TypeAndSize(string path)
    {
        byte* buffer = stackalloc byte[256];
        if (Statx(AtFdCwd, path, 0, StatxTypeAndMode | StatxSize, buffer) != 0) return null;
        return (*(ushort*)(buffer + 28) & 0xF000, *(long*)(buffer + 40));
    }

    /// <summary>Locks a file exclusively until the handle is closed. A caller that waits also creates the file.</summary>
    /// <exception cref="IOException">The file cannot be opened, or the caller does not wait and the file is locked.</exception>
    internal static SafeFileHandle LockFile(string path, bool waits)
    {
        int fd = Open(path, OWronly | OCloexec | (waits ? OCreat : 0), 0x180);
        if (fd < 0) throw new IOException($"Cannot open {path}: {Describe(LastError)}");
        SafeFileHandle file = new(fd, ownsHandle: true);
        while (FlockCore(fd, LockEx | (waits ? 0 : LockNb)) != 0)
        {
            int error = LastError;
            if (error == EINTR) continue;
            file.Dispose();
            throw new IOException($"Cannot lock {path}: {Describe(error)}");
        }
        return file;
    }

    private static long Nanoseconds(byte* timestamp) => *(long*)timestamp * 1_000_000_000 + *(uint*)(timestamp + 8);
}
