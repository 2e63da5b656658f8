using System.Buffers.Binary;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Log;

/// <summary>
/// The file <c>flushed.raft</c>: how much of a segment has been flushed, which tells damage from a torn write. It is
/// written after each fsync of the segment and is never flushed itself, so a commit still needs only one fsync. After a
/// power loss the mark may be outdated or unreadable, but it never claims too much.
/// </summary>
internal sealed class FlushMark(ILogDirectory directory) : IDisposable
{
    public const string FileName = "flushed.raft";
    private const int BodyBytes = 8 + 8, FileBytes = BodyBytes + 4;

    private ILogFile? file;

    /// <summary>The number of bytes of a segment that are known to be flushed; 0 if the mark does not say.</summary>
    public static long Read(ILogDirectory directory, long sequence)
    {
        if (!directory.Exists(FileName) || directory.ReadAll(FileName) is not { Length: FileBytes } bytes) return 0;
        var reader = new ByteReader(bytes);
        long marked = reader.Int64(), length = reader.Int64();
        return marked == sequence && reader.UInt32() == Crc32C.Compute(bytes.AsSpan(0, BodyBytes)) ? length : 0;
    }

    public void Write(long sequence, long length)
    {
        Span<byte> bytes = stackalloc byte[FileBytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, sequence);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[8..], length);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[BodyBytes..], Crc32C.Compute(bytes[..BodyBytes]));
        file ??= directory.Create(FileName);
        file.Write(0, bytes);
    }

    public void Dispose() => file?.Dispose();
}
