using System.Buffers.Text;
using System.Runtime.InteropServices;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Processes;

/// <summary>
/// A way to look at all processes of the machine that needs nothing which may be used up: the descriptor of /proc and the buffers are held from the start, and
/// working directories and executables are looked at by path below it, without a descriptor. Only files of a process take one, from the spare ones when there
/// is no other. One thread at a time. Answers are 0 or errno: that a process is gone is one thing, that it could not be looked at another.
/// </summary>
internal unsafe class ProcessTable : IDisposable
{
    internal const int ENOSYS = 38, ENOTDIR = 20;
    private const int EIO = 5, ENOTCONN = 107, ESTALE = 116;
    /// <summary>Enough for /proc/PID/stat.</summary>
    internal const int StatSize = 1024;
    private const int EntriesSize = 32 * 1024, FirstName = 19, LengthOfEntry = 16;
    private static readonly Lazy<bool> KernelTellsChildren = new(() => File.Exists($"/proc/self/task/{Environment.ProcessId}/children"));
    private byte* entries;
    private int proc = -1;
    private int at, end;

    /// <summary>Opens /proc.</summary>
    internal ProcessTable() => _ = Ready();

    ~ProcessTable() => Free();

    /// <summary>Goes back to the first process.</summary>
    internal virtual int Rewind()
    {
        at = end = 0;
        // Zeroed by hand, so that it is there and not only promised.
        if (entries == null) new Span<byte>(entries = (byte*)NativeMemory.Alloc(EntriesSize), EntriesSize).Clear();
        if (Ready() is not 0 and int error) return error;
        return Libc.Seek(proc, 0, 0) < 0 ? Libc.LastError : 0;
    }

    /// <summary>The next process; 0 after the last, negative errno when the rest cannot be told.</summary>
    internal virtual int Next()
    {
        while (true)
        {
            if (at >= end)
            {
                end = Libc.DirectoryEntries(proc, entries, EntriesSize);
                at = 0;
                if (end == 0) return 0;
                if (end < 0) return end;
            }
            byte* entry = entries + at;
            at += *(ushort*)(entry + LengthOfEntry);
            if (Number(entry + FirstName) is > 0 and int pid) return pid;
        }
    }

    /// <summary>The directory that a process works in.</summary>
    internal virtual int WorkingDirectory(int pid, out FileIdentity directory)
    {
        byte* path = stackalloc byte[32];
        return Libc.IdentifyAt(proc, PathOf(path, pid, "/cwd"u8), out directory);
    }

    /// <summary>
    /// The same for whoever looks for an instance. A directory that its file server removed, or on a disk that failed, cannot be looked at: a forgotten shell
    /// in one would keep PostgreSQL from ever being proven stopped. So there only a server counts as a process that could not be looked at, and any other as
    /// gone.
    /// </summary>
    internal int Whereabouts(int pid, out FileIdentity directory)
    {
        int error = WorkingDirectory(pid, out directory);
        return error is EIO or ENOTCONN or ESTALE && RunsServer(pid, out bool server) == 0 && !server ? Libc.ENOENT : error;
    }

    /// <summary>Whether a process runs the PostgreSQL server's executable.</summary>
    internal virtual int RunsServer(int pid, out bool server)
    {
        byte* path = stackalloc byte[32];
        byte* target = stackalloc byte[4096];
        nint length = Libc.ReadLinkAt(proc, PathOf(path, pid, "/exe"u8), target, 4096);
        server = false;
        if (length < 0) return Libc.LastError;
        ReadOnlySpan<byte> name = new(target, (int)length);
        if (name.EndsWith(" (deleted)"u8)) name = name[..^10];
        server = IsServerName(name[(name.LastIndexOf((byte)'/') + 1)..]);
        return 0;
    }

    /// <summary>/proc/PID/stat; its length or negative errno. It takes a descriptor for a moment.</summary>
    internal virtual int Stat(int pid, Span<byte> into)
    {
        byte* path = stackalloc byte[32];
        int fd = SpareDescriptors.Open(proc, PathOf(path, pid, "/stat"u8), Libc.ORdonly);
        if (fd < 0) return -Libc.LastError;
        nint length;
        fixed (byte* buffer = into) length = Libc.Read(fd, buffer, (nuint)into.Length);
        int error = length < 0 ? Libc.LastError : Libc.ESRCH;
        Libc.Close(fd);
        return length > 0 ? (int)length : -error;
    }

    /// <summary>Searches a file of a process, such as <c>/maps</c>, for a short text. It takes a descriptor for a moment.</summary>
    internal virtual int Contains(int pid, ReadOnlySpan<byte> file, ReadOnlySpan<byte> text, out bool found)
    {
        const int size = 4096;
        found = false;
        byte* buffer = stackalloc byte[size];
        int fd = SpareDescriptors.Open(proc, PathOf(buffer, pid, file), Libc.ORdonly);
        if (fd < 0) return Libc.LastError;
        int kept = 0;
        nint length = 0;
        while (!found && (length = Libc.Read(fd, buffer + kept, (nuint)(size - kept))) > 0)
        {
            Span<byte> read = new(buffer, kept + (int)length);
            found = read.IndexOf(text) >= 0;
            // The text may span two reads.
            kept = Math.Min(text.Length - 1, read.Length);
            read[^kept..].CopyTo(read);
        }
        int error = length < 0 ? Libc.LastError : 0;
        Libc.Close(fd);
        return error;
    }

    /// <summary>Adds the direct children of a process, those of all its threads; ENOSYS where the kernel does not tell (CONFIG_PROC_CHILDREN).</summary>
    internal virtual int Children(int pid, PidSet into)
    {
        if (!KernelTellsChildren.Value) return ENOSYS;
        byte* path = stackalloc byte[32];
        int tasks = SpareDescriptors.Open(proc, PathOf(path, pid, "/task"u8), Libc.ORdonly);
        if (tasks < 0) return Libc.LastError;
        byte* threads = stackalloc byte[4096];
        int error = 0, length;
        while (error == 0 && (length = Libc.DirectoryEntries(tasks, threads, 4096)) != 0)
        {
            if (length < 0)
            {
                error = -length;
                break;
            }
            for (int offset = 0; offset < length && error == 0; offset += *(ushort*)(threads + offset + LengthOfEntry))
                if (Number(threads + offset + FirstName) is > 0 and int thread)
                    error = ChildrenOfThread(tasks, PathOf(path, thread, "/children"u8), into);
        }
        Libc.Close(tasks);
        return error;
    }

    /// <summary>Adds the direct children of a process, by a look at every process of the machine where the kernel does not tell them.</summary>
    internal int Family(int pid, PidSet into)
    {
        int error = Children(pid, into);
        if (error != ENOSYS) return error;
        if (Rewind() is not 0 and int broken) return broken;
        Span<byte> stat = stackalloc byte[StatSize];
        int other;
        while ((other = Next()) > 0)
        {
            int length = Stat(other, stat);
            if (length > 0 && ParentIn(stat[..length]) == pid) into.Add(other);
            else if (length <= 0 && !IsGone(-length)) error = -length;
        }
        return other < 0 ? -other : error == ENOSYS ? 0 : error;
    }

    /// <summary>Whether an error says that there is no such process any more, or that it is a zombie or a thread of the kernel.</summary>
    internal static bool IsGone(int error) => error is Libc.ENOENT or Libc.ESRCH;

    /// <summary>Whether an error says that it is another user's.</summary>
    internal static bool IsForeign(int error) => error is Libc.EACCES or Libc.EPERM;

    /// <summary>R, S, D, Z, T ...; '?' when it cannot be told.</summary>
    internal static char StateIn(ReadOnlySpan<byte> stat) => Rest(stat) is { Length: > 0 } rest ? (char)rest[0] : '?';

    /// <summary>The parent; 0 when it cannot be told.</summary>
    internal static int ParentIn(ReadOnlySpan<byte> stat) => (int)Field(stat, 1);

    /// <summary>The leader of its session.</summary>
    internal static int SessionIn(ReadOnlySpan<byte> stat) => (int)Field(stat, 3);

    /// <summary>The controlling terminal, 0 for none.</summary>
    internal static int TerminalIn(ReadOnlySpan<byte> stat) => (int)Field(stat, 4);

    /// <summary>Whether the kernel is releasing the resources of the process (PF_EXITING).</summary>
    internal static bool IsExitingIn(ReadOnlySpan<byte> stat) => (Field(stat, 6) & 4) != 0;

    /// <summary>For how long it has computed, itself and the kernel for it, in clock ticks.</summary>
    internal static long TicksIn(ReadOnlySpan<byte> stat) => Field(stat, 11) + Field(stat, 12);

    /// <summary>When it was started, clock ticks since boot.</summary>
    internal static ulong StartIn(ReadOnlySpan<byte> stat) => (ulong)Field(stat, 19);

    /// <summary>comm, which may hold spaces and parentheses: it ends at the last one.</summary>
    internal static ReadOnlySpan<byte> CommandIn(ReadOnlySpan<byte> stat)
    {
        int open = stat.IndexOf((byte)'('), close = stat.LastIndexOf((byte)')');
        return open < 0 || close < open ? default : stat[(open + 1)..close];
    }

    internal static bool IsServerName(ReadOnlySpan<byte> name) => name.SequenceEqual("postgres"u8) || name.SequenceEqual("postmaster"u8);

    public void Dispose()
    {
        Free();
        GC.SuppressFinalize(this);
    }

    private int Ready()
    {
        if (proc >= 0) return 0;
        fixed (byte* path = "/proc\0"u8) proc = SpareDescriptors.Open(-1, path, Libc.ORdonly);
        return proc >= 0 ? 0 : Libc.LastError;
    }

    private static int ChildrenOfThread(int tasks, byte* path, PidSet into)
    {
        int fd = SpareDescriptors.Open(tasks, path, Libc.ORdonly);
        // A thread that has ended left its children to another.
        if (fd < 0) return IsGone(Libc.LastError) ? 0 : Libc.LastError;
        byte* buffer = stackalloc byte[4096];
        int number = 0;
        nint length;
        while ((length = Libc.Read(fd, buffer, 4096)) > 0)
            for (int i = 0; i < length; i++)
            {
                if (buffer[i] is >= (byte)'0' and <= (byte)'9')
                {
                    number = number * 10 + (buffer[i] - '0');
                    continue;
                }
                if (number != 0) into.Add(number);
                number = 0;
            }
        int error = length < 0 ? Libc.LastError : 0;
        Libc.Close(fd);
        return IsGone(error) ? 0 : error;
    }

    /// <summary>What follows the command: the state is its first field.</summary>
    private static ReadOnlySpan<byte> Rest(ReadOnlySpan<byte> stat)
    {
        int close = stat.LastIndexOf((byte)')');
        return close < 0 || close + 2 >= stat.Length ? default : stat[(close + 2)..];
    }

    private static long Field(ReadOnlySpan<byte> stat, int index)
    {
        ReadOnlySpan<byte> rest = Rest(stat);
        for (; index > 0; index--)
        {
            int space = rest.IndexOf((byte)' ');
            if (space < 0) return 0;
            rest = rest[(space + 1)..];
        }
        return Utf8Parser.TryParse(rest, out long value, out _) ? value : 0;
    }

    private static int Number(byte* name)
    {
        int number = 0;
        for (; *name != 0; name++)
        {
            if (*name is < (byte)'0' or > (byte)'9') return 0;
            number = number * 10 + (*name - '0');
        }
        return number;
    }

    private static byte* PathOf(byte* path, int pid, ReadOnlySpan<byte> rest)
    {
        Utf8Formatter.TryFormat(pid, new Span<byte>(path, 12), out int digits);
        rest.CopyTo(new Span<byte>(path + digits, 20));
        path[digits + rest.Length] = 0;
        return path;
    }

    private void Free()
    {
        if (proc >= 0) Libc.Close(proc);
        proc = -1;
        NativeMemory.Free(entries);
        entries = null;
    }
}
