using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// The sign of life of a data directory's user. It stands in <c>pg_dynshmem</c>: pg_basebackup and pg_rewind copy nothing of that directory, and PostgreSQL
/// clears only its own <c>mmap.*</c> files from it at start (manual, "Base Backup Protocol" and pg_rewind, "How It Works"). pg_rewind removes the file from
/// the directory that it rewinds; the next sign makes it anew.
/// <para>
/// One block is overwritten in place, flushed and closed: no second name that a copying tool could see vanish, no space that a full disk could refuse after
/// the first time, and over NFS another host that opens the file sees what was written before (close-to-open consistency, RFC 7530, 10.3.1). It is read past
/// the page cache where the file system can, because the cache of a host that has mounted the same device knows nothing of the other's writes.
/// </para>
/// </summary>
public static unsafe class OwnerFile
{
    /// <summary>Path in the data directory.</summary>
    public const string RelativePath = "pg_dynshmem/patroni.raft.owner";

    private const int BlockBytes = 4096;
    private const int Attempts = 4;
    private const int ORdonly = 0, OWronly = 1, OCreat = 0x40, ONonBlock = 0x800, OCloexec = 0x80000;
    private const string Heading = "patroni.raft.owner 1";
    private static readonly TimeSpan BetweenAttempts = TimeSpan.FromMilliseconds(50);

    private static int ODirect => RuntimeInformation.ProcessArchitecture is Architecture.Arm64 or Architecture.Arm ? 0x10000 : 0x4000;

    /// <summary>
    /// Writes a sign. Does nothing where there is no <c>pg_dynshmem</c>: then there is no data directory yet, and tools that make one must find it empty.
    /// </summary>
    /// <exception cref="IOException">It may not be seen by others.</exception>
    public static void Write(string dataDir, OwnerBeat beat)
    {
        string path = Path.Combine(dataDir, RelativePath);
        int fd = Libc.Open(path, OWronly | OCreat | ONonBlock | OCloexec, 0x180);
        if (fd < 0)
        {
            if (Libc.LastError == Libc.ENOENT) return;
            throw new IOException($"Cannot open {path}: {Libc.Describe(Libc.LastError)}");
        }
        using SafeFileHandle file = new(fd, ownsHandle: true);
        byte[] block = new byte[BlockBytes];
        block.AsSpan().Fill((byte)'\n');
        Encoding.UTF8.GetBytes(Format(beat), block);
        RandomAccess.Write(file, block, 0);
        DurableFile.FlushData(file, path);
    }

    /// <summary>The sign in a data directory; null when there is none, or none that can be read. One that is being written is read again.</summary>
    public static OwnerBeat? Read(string dataDir)
    {
        string path = Path.Combine(dataDir, RelativePath);
        for (int attempt = 1; ; attempt++)
        {
            if (ReadText(path) is not { } text) return null;
            if (Parse(text) is { } beat || attempt == Attempts) return Parse(text);
            Thread.Sleep(BetweenAttempts);
        }
    }

    private static string? ReadText(string path) => ReadText(path, ODirect) ?? ReadText(path, 0);

    private static string? ReadText(string path, int extraFlags)
    {
        int fd = Libc.Open(path, ORdonly | ONonBlock | OCloexec | extraFlags, 0);
        if (fd < 0) return null;
        using SafeFileHandle file = new(fd, ownsHandle: true);
        void* block = NativeMemory.AlignedAlloc(BlockBytes, BlockBytes);
        try
        {
            // Anything but a whole block is what was cut by a failing disk, or not ours.
            nint length = Libc.Read(fd, (byte*)block, BlockBytes);
            return length < 0 ? null : Encoding.UTF8.GetString((byte*)block, (int)length);
        }
        finally
        {
            NativeMemory.AlignedFree(block);
        }
    }

    internal static string Format(OwnerBeat beat)
    {
        string text = string.Create(CultureInfo.InvariantCulture,
            $"{Heading}\nboot {beat.BootId}\nmachine {beat.MachineId}\nhost {beat.Host}\nnode {beat.Node.Value}\nbeat "
                + $"{beat.Beat:x16}\n{(beat.Released ? "released" : "in use")}\n");
        return $"{text}{Sum(text)}\n";
    }

    internal static OwnerBeat? Parse(string text)
    {
        string[] lines = text.Split('\n');
        if (lines.Length < 8 || lines[0] != Heading || lines[7] != Sum(string.Join('\n', lines[..7]) + "\n")) return null;
        return Value(lines[1], "boot ") is { } boot && Value(lines[2], "machine ") is { } machine && Value(lines[3], "host ") is { } host
            && Value(lines[4], "node ") is { Length: > 0 } node
            && Value(lines[5], "beat ") is { } beat && ulong.TryParse(beat, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong value)
            ? new(boot, machine, host, new(node), value, lines[6] == "released")
            : null;
    }

    private static string? Value(string line, string name) => line.StartsWith(name, StringComparison.Ordinal) ? line[name.Length..] : null;

    /// <summary>Tells a sign that is only half there, or of a failing disk, from a whole one.</summary>
    private static string Sum(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 8);
}
