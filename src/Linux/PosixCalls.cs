using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Linux;

/// <summary>
/// What .NET has no calls for: fsync of a directory, without which a rename can be undone by a power loss, fdatasync, and the owners of files.
/// </summary>
public static unsafe partial class PosixCalls
{
    // O_RDONLY | O_CLOEXEC. Not O_DIRECTORY, whose number means O_DIRECT on ARM, and which says nothing here.
    private const int ReadOnly = 0x80000;

    // EINTR
    private const int Interrupted = 4;

    // AT_FDCWD; STATX_UID | STATX_GID
    private const int WorkingDirectory = -100;
    private const uint Owners = 0x18;

    /// <summary>Makes the entries of a directory durable.</summary>
    public static void FlushDirectory(string path)
    {
        var descriptor = Open(path, ReadOnly, 0);
        if (descriptor < 0)
        {
            throw Failure("open", path);
        }

        try
        {
            if (Fsync(descriptor) != 0)
            {
                throw Failure("fsync", path);
            }
        }
        finally
        {
            _ = Close(descriptor);
        }
    }

    /// <summary>Makes content and length durable, but not the time of the change, which would cost a transaction of the file system.</summary>
    public static void FlushData(SafeFileHandle file)
    {
        while (Fdatasync(file) != 0)
        {
            if (Marshal.GetLastPInvokeError() != Interrupted)
            {
                throw new IOException($"fdatasync of the Raft log failed: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }
    }

    /// <summary>Gives files to the user and group that own a directory; a link itself, never what it points to. Only root may.</summary>
    /// <exception cref="IOException">It was refused.</exception>
    public static void GiveToOwner(string directory, IEnumerable<string> files)
    {
        // struct statx, the same everywhere: stx_uid is at 20, stx_gid at 24.
        var found = stackalloc byte[256];
        if (Statx(WorkingDirectory, directory, 0, Owners, found) != 0)
        {
            throw Failure("statx", directory);
        }

        var (user, group) = (*(uint*)(found + 20), *(uint*)(found + 24));
        foreach (var file in files)
        {
            if (ChangeOwner(file, user, group) != 0)
            {
                throw new IOException($"chown of {file} failed: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }
    }

    private static IOException Failure(string call, string path)
        => new($"{call} of directory {path} failed: {Marshal.GetLastPInvokeErrorMessage()}");

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags, int mode);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Fsync(int descriptor);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int Fdatasync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string path, int flags, uint mask, byte* found);

    [LibraryImport("libc", EntryPoint = "lchown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwner(string path, uint user, uint group);

    [LibraryImport("libc", EntryPoint = "close")]
    private static partial int Close(int descriptor);
}
