using System.Globalization;
using Microsoft.Win32.SafeHandles;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>
/// Reads page and record headers in <c>pg_wal</c> (xlog_internal.h, xlogrecord.h; the same in versions 12 to 19). It needs neither a running server nor
/// pg_waldump, and it sees an incomplete last record, which both leave out.
/// </summary>
/// <param name="dataDir">The data directory.</param>
/// <param name="control">Its control data. Timelines before the one of its checkpoint are ignored.</param>
public sealed class WalFiles(string dataDir, ControlData control)
{
    private const int ShortHeader = 24, LongHeader = 40, RecordHeader = 24;
    private const ushort ContinuesRecord = 1;
    private const byte SwitchInfo = 0x40;
    private readonly ulong segmentSize = (ulong)control.WalSegmentSizeBytes;

    /// <summary>How far the files hold WAL without a gap after <paramref name="from"/>; null when they cannot be read.</summary>
    public Lsn? EndAfter(Lsn from) => Guarded(() =>
    {
        ILookup<ulong, string> files = Segments();
        List<string> last = [];
        ulong start = 0;
        for (ulong number = from.Value / segmentSize; ; number++)
        {
            List<string> written = [.. files[number].Where(file => IsWritten(file, number * segmentSize))];
            if (written.Count == 0) break;
            if (number == from.Value / segmentSize) written = WithoutEndedTimelines(written, from.Value);
            (last, start) = (written, number * segmentSize);
            // An older copy that was laid over the directory leaves newer segments behind a gap, and recovery never reaches them.
            if (!written.Exists(file => IsFull(file, start, from.Value))) break;
        }
        return new(last.Select(file => EndIn(file, start, from.Value)).Append(from.Value).Max());
    });

    /// <summary>The end of the shutdown checkpoint. A primary that was shut down cleanly continues there, whatever the files hold after it.</summary>
    public Lsn? EndOfShutdownCheckpoint() =>
        EndAfter(control.CheckpointLocation) is { } end && end > control.CheckpointLocation
        && EndOfNextRecord(control.CheckpointLocation, end) is { } record && record > control.CheckpointLocation
            ? new(Math.Min(Align(record.Value), end.Value))
            : EndAfter(control.CheckpointLocation);

    /// <summary>
    /// Where the record after <paramref name="replayed"/> ends according to its header. If the WAL up to <paramref name="received"/> contradicts that header,
    /// the answer is <paramref name="replayed"/>. Null when the files cannot be read.
    /// </summary>
    public Lsn? EndOfNextRecord(Lsn replayed, Lsn received) => Guarded(() =>
    {
        ILookup<ulong, string> files = Segments();
        ulong at = Align(replayed.Value), lastByte = received.Value - 1;
        if (files[at / segmentSize].Max() is not { } first || files[lastByte / segmentSize].Max() is not { } last) return null;
        using SafeFileHandle firstFile = Open(first), lastFile = Open(last);
        if (PageSize(firstFile) is not { } pageSize) return replayed;
        if (at % pageSize == 0) at += HeaderSize(at);
        if (at + sizeof(uint) > received.Value) return null;
        uint length = BitConverter.ToUInt32(Read(firstFile, at, sizeof(uint)));
        if (length < RecordHeader) return replayed;
        ulong end = Advance(at, length, pageSize), page = lastByte - (lastByte % pageSize);
        if (end <= received.Value || page <= at) return new(end);
        // Each page of a long record says how much of the record is still to come.
        return Remaining(lastFile, page) is > 0 and var remaining && Advance(page + HeaderSize(page), remaining, pageSize) == end ? new(end) : replayed;
    });

    private static Lsn? Guarded(Func<Lsn?> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private ILookup<ulong, string> Segments()
    {
        static uint Part(string path, int index) =>
            uint.Parse(Path.GetFileName(path.AsSpan()).Slice(8 * index, 8), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        return Directory.EnumerateFiles(Path.Combine(dataDir, "pg_wal"))
            .Where(path => Path.GetFileName(path) is { Length: 24 } name && name.All(char.IsAsciiHexDigitUpper)
                && Part(path, 0) >= control.CheckpointTimeline.Value)
            .ToLookup(path => (Part(path, 1) * (0x1_0000_0000UL / segmentSize)) + Part(path, 2));
    }

    private bool IsWritten(string path, ulong start)
    {
        using SafeFileHandle file = Open(path);
        return Remaining(file, start) is not null;
    }

    /// <summary>Leaves out the files of earlier timelines that end before a position which a later timeline has reached.</summary>
    private List<string> WithoutEndedTimelines(List<string> files, ulong position)
    {
        List<string> reaching = files.FindAll(path =>
        {
            using SafeFileHandle file = Open(path);
            return PageSize(file) is { } pageSize && Remaining(file, position - (position % pageSize)) is not null;
        });
        string? newest = reaching.Max(StringComparer.Ordinal);
        return files.FindAll(path => reaching.Contains(path) || string.CompareOrdinal(path, newest) > 0);
    }

    /// <summary>Whether the WAL continues in the next segment: the last page is written, or a switch record ends the segment.</summary>
    private bool IsFull(string path, ulong start, ulong from)
    {
        using SafeFileHandle file = Open(path);
        return PageSize(file) is { } pageSize
            && (Remaining(file, start + segmentSize - pageSize) is not null || EndIn(path, start, from) == start + segmentSize);
    }

    /// <summary>Where the WAL in one file ends. The pages before <paramref name="from"/> are skipped, because a failover waits for this.</summary>
    private ulong EndIn(string path, ulong start, ulong from)
    {
        using SafeFileHandle file = Open(path);
        if (PageSize(file) is not { } pageSize) return start;
        ulong page = from - (from % pageSize);
        if (page < start || Remaining(file, page) is null) page = start;
        while (page + pageSize < start + segmentSize && Remaining(file, page + pageSize) is not null) page += pageSize;
        ulong pageEnd = page + pageSize, remaining = Remaining(file, page) ?? 0, at = Align(page + HeaderSize(page) + remaining), previous = 0;
        // A switch record gives up the rest of its segment. It has no content, and it may have begun on the page before.
        if (remaining is > 0 and < RecordHeader && (page == start || BitConverter.ToUInt32(Read(file, page - (RecordHeader - remaining), 4)) == RecordHeader))
            return start + segmentSize;
        byte[] records = Read(file, page, (int)pageSize);
        while (at < pageEnd)
        {
            ReadOnlySpan<byte> header = records.AsSpan((int)(at - page));
            uint length = BitConverter.ToUInt32(header);
            bool isWhole = at + RecordHeader <= pageEnd;
            // A standby writes only what it receives, so the rest of its last page can be old WAL of a recycled segment.
            if (length < RecordHeader || (isWhole && previous != 0 && BitConverter.ToUInt64(header[8..]) != previous)) return at;
            if (isWhole && length == RecordHeader && header[16] == SwitchInfo && header[17] == 0) return start + segmentSize;
            (previous, at) = (at, Align(at + length));
        }
        return pageEnd;
    }

    /// <summary>The bytes of a record that continue on a page; null when the file does not hold that page.</summary>
    private uint? Remaining(SafeFileHandle file, ulong page)
    {
        byte[] header = Read(file, page, ShortHeader);
        if (BitConverter.ToUInt16(header) == 0 || BitConverter.ToUInt64(header, 8) != page) return null;
        return (BitConverter.ToUInt16(header, 2) & ContinuesRecord) != 0 ? BitConverter.ToUInt32(header, 16) : 0;
    }

    private ulong? PageSize(SafeFileHandle file) =>
        BitConverter.ToUInt32(Read(file, 0, LongHeader), 36) is >= 1024 and <= 65536 and var size && uint.IsPow2(size) ? size : null;

    private ulong HeaderSize(ulong page) => page % segmentSize == 0 ? LongHeader : (ulong)ShortHeader;

    /// <summary>The position after that many bytes of records, which page headers interrupt.</summary>
    private ulong Advance(ulong at, ulong bytes, ulong pageSize)
    {
        while (bytes > pageSize - (at % pageSize))
        {
            bytes -= pageSize - (at % pageSize);
            at += pageSize - (at % pageSize);
            at += HeaderSize(at);
        }
        return at + bytes;
    }

    private static ulong Align(ulong position) => (position + 7) & ~7UL;

    private static SafeFileHandle Open(string path) => File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);

    /// <summary>Bytes past the end of the file read as zero.</summary>
    private byte[] Read(SafeFileHandle file, ulong position, int count)
    {
        byte[] bytes = new byte[count];
        RandomAccess.Read(file, bytes, (long)(position % segmentSize));
        return bytes;
    }
}
