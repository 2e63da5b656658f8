using System.Numerics;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>Checks global/pg_control without PostgreSQL's programs, and in the same way for every version.</summary>
public static class ControlFile
{
    /// <summary>The content of every version fits in one sector (pg_control.h, PG_CONTROL_MAX_SAFE_SIZE).</summary>
    private const int SectorBytes = 512;
    private const int MostReads = 10;
    private static readonly TimeSpan WritePause = TimeSpan.FromMilliseconds(10);

    /// <summary>Names the file and its damage. Null if the file is intact, is missing or cannot be read.</summary>
    public static string? FindDamage(string dataDir)
    {
        string path = Path.Combine(dataDir, "global", "pg_control");
        byte[]? content = Read(path);
        // A read beside a write of the server can be torn. Damage is what stays the same.
        for (int reads = 1; reads < MostReads && content is not null && !IsIntact(content); reads++)
        {
            Thread.Sleep(WritePause);
            byte[]? again = Read(path);
            if (again is not null && again.AsSpan().SequenceEqual(content)) return $"{path} is damaged: {Describe(content)}";
            content = again;
        }
        return null;
    }

    /// <summary>The same with the next step. A running server has the content in memory, and writes all of it again.</summary>
    public static string? FindProblem(string dataDir, NodeName member) => FindDamage(dataDir) is { } damage
        ? $"{damage}. If PostgreSQL still runs here, run CHECKPOINT on the primary and then on this member. Otherwise "
            + $"run 'patroni-raft reinit CLUSTER {member}'; see 'The control file is damaged' in docs/troubleshooting.md"
        : null;

    /// <summary>The CRC-32C follows the fields that it covers, at an offset that depends on the version.</summary>
    private static bool IsIntact(byte[] content)
    {
        uint crc = uint.MaxValue;
        for (int offset = 0; offset + sizeof(uint) <= content.Length; offset += sizeof(uint))
        {
            uint word = BitConverter.ToUInt32(content, offset);
            if (offset > sizeof(ulong) && word == ~crc) return true;
            crc = BitOperations.Crc32C(crc, word);
        }
        return false;
    }

    private static string Describe(byte[] content) =>
        content.Length == 0 ? "the file is empty"
        : content.Length < SectorBytes ? $"the file is truncated to {content.Length} bytes"
        : !content.AsSpan().ContainsAnyExcept((byte)0) ? "the content is zeroed"
        : "the content does not match its CRC";

    private static byte[]? Read(string path)
    {
        try
        {
            using var file = File.OpenHandle(path, share: FileShare.ReadWrite);
            byte[] content = new byte[SectorBytes];
            return content[..RandomAccess.Read(file, content, 0)];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
