using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>The system calls of the sandbox: accounts, sessions and System V shared memory.</summary>
internal static unsafe partial class Libc
{
    private static readonly long SysSetResUid = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 147 : 117;
    private static readonly long SysSetResGid = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 149 : 119;

    /// <summary>The beginning of struct passwd.</summary>
    [StructLayout(LayoutKind.Sequential)]
    internal struct PasswordEntry
    {
        internal byte* Name, Password;
        internal uint Uid, Gid;
        internal byte* Comment, Home;
    }

    [LibraryImport("libc", EntryPoint = "getpwnam", StringMarshalling = StringMarshalling.Utf8)]
    internal static partial PasswordEntry* FindAccount(string name);
    [LibraryImport("libc", EntryPoint = "getpwuid")]
    internal static partial PasswordEntry* FindAccountById(uint uid);
    [LibraryImport("libc", EntryPoint = "getegid")]
    internal static partial uint EffectiveGroup();
    [LibraryImport("libc", EntryPoint = "lchown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int SetOwner(string path, uint uid, uint gid);
    [LibraryImport("libc", EntryPoint = "setsid")]
    internal static partial int NewSession();
    [LibraryImport("libc", EntryPoint = "shmctl")]
    internal static partial int ControlSharedMemory(int id, int command, void* buffer);

    /// <summary>Sets the effective user of this thread only. The C library's function would change all threads.</summary>
    internal static bool SetThreadUser(uint uid) => Syscall(SysSetResUid, -1, uid, -1, 0) == 0;

    /// <summary>Sets the effective group of this thread only.</summary>
    internal static bool SetThreadGroup(uint gid) => Syscall(SysSetResGid, -1, gid, -1, 0) == 0;
}
