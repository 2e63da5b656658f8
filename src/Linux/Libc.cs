using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Patroni.Raft.Linux;

/// <summary>The system calls that .NET does not offer; thin, one to one, errors as errno.</summary>
internal static unsafe partial class Libc
{
    internal const int SigHup = 1, SigInt = 2, SigQuit = 3, SigKill = 9, SigUsr1 = 10, SigUsr2 = 12, SigPipe = 13, SigTerm = 15, SigStop = 19, SigCont = 18;
    internal const int ESRCH = 3, EINTR = 4, EPERM = 1, EACCES = 13, ENOENT = 2, ECHILD = 10, EXDEV = 18;
    internal const int XOk = 1;
    internal const short PollIn = 1;
    internal const int ORdonly = 0, OWronly = 1, OCreat = 0x40, OAppend = 0x400, OCloexec = 0x80000;
    private const long SysPidfdSendSignal = 424, SysPidfdOpen = 434;
    private static readonly long SysGetdents64 = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 61 : 217;
    private static readonly long SysRenameAt2 = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 276 : 316;
    private const int RenameExchange = 2;
    private const int PPidfd = 3, WExited = 4, WNoHang = 1, WNoWait = 0x1000000;
    private const int AtFdCwd = -100;
    private const int AtSymlinkNoFollow = 0x100, AtStatxDontSync = 0x4000;
    private const uint StatxIno = 0x100, StatxUid = 8, StatxTypeAndMode = 3;

    [StructLayout(LayoutKind.Sequential)]
    internal struct PollFd
    {
        internal int Fd;
        internal short Events;
        internal short Revents;
    }

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial long Syscall(long number, long a, long b, long c, long d);
    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial long Rename(long number, long oldDirectory, string from, long newDirectory, string to, long flags);
    [LibraryImport("libc", EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Rename(string from, string to);
    [LibraryImport("libc", EntryPoint = "link", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Link(string existing, string added);
    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int KillCore(int pid, int signal);
    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    internal static partial int Poll(PollFd* fds, nuint count, int timeoutMs);
    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    internal static partial int EventFd(uint initial, int flags);
    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    internal static partial nint Read(int fd, byte* buffer, nuint count);
    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    internal static partial nint Write(int fd, byte* buffer, nuint count);
    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    internal static partial int Close(int fd);
    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    internal static partial int Fsync(int fd);
    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    internal static partial int Fsync(SafeFileHandle file);
    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    internal static partial int Fdatasync(SafeFileHandle file);
    [LibraryImport("libc", EntryPoint = "syncfs", SetLastError = true)]
    internal static partial int SyncFs(int fd);
    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Open(string path, int flags, uint mode);
    [LibraryImport("libc", EntryPoint = "openat", SetLastError = true)]
    internal static partial int OpenAt(int directory, byte* path, int flags, uint mode);
    [LibraryImport("libc", EntryPoint = "readlinkat", SetLastError = true)]
    internal static partial nint ReadLinkAt(int directory, byte* path, byte* buffer, nuint size);
    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    internal static partial long Seek(int fd, long offset, int whence);
    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true)]
    private static partial int StatxAt(int dirFd, byte* path, int flags, uint mask, byte* buffer);
    [LibraryImport("libc", EntryPoint = "pipe2", SetLastError = true)]
    internal static partial int Pipe2(int* fds, int flags);
    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int Access(string path, int mode);
    [LibraryImport("libc", EntryPoint = "geteuid")]
    internal static partial uint GetEuid();
    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    private static partial int WaitId(int idType, int id, byte* info, int options);
    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int dirFd, string path, int flags, uint mask, byte* buffer);

    [LibraryImport("libc", EntryPoint = "posix_spawn", StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int PosixSpawn(int* pid, string path, void* actions, void* attributes, byte** argv, byte** envp);
    [LibraryImport("libc", EntryPoint = "posix_spawnattr_init")]
    internal static partial int SpawnAttrInit(void* attributes);
    [LibraryImport("libc", EntryPoint = "posix_spawnattr_destroy")]
    internal static partial int SpawnAttrDestroy(void* attributes);
    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setflags")]
    internal static partial int SpawnAttrSetFlags(void* attributes, short flags);
    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigdefault")]
    internal static partial int SpawnAttrSetSigDefault(void* attributes, void* set);
    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigmask")]
    internal static partial int SpawnAttrSetSigMask(void* attributes, void* set);
    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_init")]
    internal static partial int ActionsInit(void* actions);
    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_destroy")]
    internal static partial int ActionsDestroy(void* actions);
    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_adddup2")]
    internal static partial int ActionsDup2(void* actions, int from, int to);
    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_addopen", StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int ActionsOpen(void* actions, int fd, string path, int flags, uint mode);
    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_addchdir_np", StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int ActionsChdir(void* actions, string path);
    [LibraryImport("libc", EntryPoint = "sigfillset")]
    internal static partial int SigFillSet(void* set);
    [LibraryImport("libc", EntryPoint = "sigemptyset")]
    internal static partial int SigEmptySet(void* set);

    internal static int LastError => Marshal.GetLastPInvokeError();

    /// <summary>Text of an errno for messages.</summary>
    internal static string Describe(int errno) => Marshal.GetPInvokeErrorMessage(errno);

    /// <summary>Lets two directories of one file system change places, in one step; returns errno or 0.</summary>
    internal static int Exchange(string one, string other) => Rename(SysRenameAt2, AtFdCwd, one, AtFdCwd, other, RenameExchange) == 0 ? 0 : LastError;

    /// <summary>A descriptor that names the process itself, not its number; -1 when there is no such process.</summary>
    internal static int PidfdOpen(int pid) => (int)Syscall(SysPidfdOpen, pid, 0, 0, 0);

    /// <summary>Signals exactly the process of the descriptor; returns errno or 0.</summary>
    internal static int PidfdSendSignal(int pidfd, int signal) =>
        Syscall(SysPidfdSendSignal, pidfd, signal, 0, 0) == 0 ? 0 : LastError;

    /// <summary>Signals a process (or, negative, a group); returns errno or 0.</summary>
    internal static int Kill(int pid, int signal) => KillCore(pid, signal) == 0 ? 0 : LastError;

    /// <summary>Waits until a descriptor is readable (a pidfd: until the process has exited) or the time is over.</summary>
    internal static void WaitReadable(int fd, TimeSpan limit)
    {
        PollFd poll = new() { Fd = fd, Events = PollIn };
        int milliseconds = Math.Max(0, (int)Math.Ceiling(limit.TotalMilliseconds));
        while (Poll(&poll, 1, milliseconds) < 0 && LastError == EINTR) { }
    }

    /// <summary>Reaps the child behind a pidfd if it has exited. Null: it has not, or it is not our child.</summary>
    internal static ProcessExit? TryReap(int pidfd)
    {
        byte* info = stackalloc byte[128];
        new Span<byte>(info, 128).Clear();
        while (WaitId(PPidfd, pidfd, info, WExited | WNoHang) != 0)
            if (LastError != EINTR) return null;
        if (*(int*)(info + 16) == 0) return null;
        int code = *(int*)(info + 8), status = *(int*)(info + 24);
        return code == 1 ? new(status, null) : new(null, status);
    }

    /// <summary>Whether the path itself, not what a link points to, is a directory of this user that nobody else may enter.</summary>
    internal static bool IsPrivateDirectory(string path)
    {
        byte* buffer = stackalloc byte[256];
        return Statx(AtFdCwd, path, AtSymlinkNoFollow, StatxUid | StatxTypeAndMode, buffer) == 0
            && *(uint*)(buffer + 20) == GetEuid() && *(ushort*)(buffer + 28) == (0x4000 | 0x1C0);
    }

    /// <summary>Identity of a directory, symbolic links followed; null when it cannot be looked at.</summary>
    internal static FileIdentity? Identify(string path)
    {
        byte* buffer = stackalloc byte[256];
        return Statx(AtFdCwd, path, 0, StatxIno | StatxUid, buffer) == 0
            ? IdentityIn(buffer)
            : null;
    }

    /// <summary>
    /// Identity of a directory by what the kernel knows already: another process may work in a directory of a file server that does not answer, and who asked
    /// there would wait with it. Returns errno or 0.
    /// </summary>
    internal static int IdentifyAt(int directory, byte* path, out FileIdentity identity)
    {
        byte* buffer = stackalloc byte[256];
        if (StatxAt(directory, path, AtStatxDontSync, StatxIno | StatxUid, buffer) != 0)
        {
            identity = default;
            return LastError;
        }
        identity = IdentityIn(buffer);
        return 0;
    }

    /// <summary>struct rlimit.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct ResourceLimit
    {
        public ulong Soft, Hard;
    }

    [LibraryImport("libc", EntryPoint = "prlimit", SetLastError = true)]
    internal static partial int PrLimit(int pid, int resource, ResourceLimit* next, ResourceLimit* old);

    /// <summary>The next entries of a directory (struct linux_dirent64); their length in bytes, 0 at the end, negative errno.</summary>
    internal static int DirectoryEntries(int fd, byte* buffer, int size)
    {
        long length = Syscall(SysGetdents64, fd, (long)buffer, size, 0);
        return length < 0 ? -LastError : (int)length;
    }

    /// <summary>Whether this process has any child, dead ones that nobody reaped included.</summary>
    internal static bool HasChildren()
    {
        byte* info = stackalloc byte[128];
        int result;
        do result = WaitId(PAll, 0, info, WExited | WNoHang | WNoWait);
        while (result != 0 && LastError == EINTR);
        return result == 0 || LastError != ECHILD;
    }

    private static FileIdentity IdentityIn(byte* statx) =>
        new(*(uint*)(statx + 136), *(uint*)(statx + 140), *(ulong*)(statx + 32), *(uint*)(statx + 20));
}

/// <summary>Device and inode: the same file whatever its path.</summary>
internal readonly record struct FileIdentity(uint Major, uint Minor, ulong Inode, uint Owner);

/// <summary>How a process ended; both null when it was not our child, so that nobody told us.</summary>
/// <param name="Code">Exit code.</param>
/// <param name="Signal">The signal that killed it.</param>
public readonly record struct ProcessExit(int? Code, int? Signal)
{
    /// <summary>Exit code 0.</summary>
    public bool IsSuccess => Code == 0;

    /// <inheritdoc/>
    public override string ToString() =>
        Code is { } code ? $"exit code {code}" : Signal is { } signal ? $"killed by signal {signal}" : "exit status unknown";
}
