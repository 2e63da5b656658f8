using DotNext.Net.Cluster;
using Patroni.Raft.Raft.Storage;

namespace Patroni.Raft.Raft.Log;

/// <summary>What recovery found.</summary>
internal sealed record RecoveredLog(SegmentHeader Header, LogTail Tail, TermState Term, long Length, long CutBytes);

/// <summary>
/// Reads the files of a directory back. Two kinds of leftovers of a crash are removed: temporary files, and segments and
/// snapshots that the segment in force does not stand on (nothing in them was ever acknowledged, or all of it is in
/// the segment in force). A torn last frame is left out, as are the zeros that a writer reserves. Everything else that is not sound is refused.
/// What was read may be only in the page cache: the former process died, or its fsync failed, between a write and its answer. An entry that is
/// held is acknowledged without a write, and a vote that is given is given again, so both must be on the disk before anybody is answered. Nothing
/// durable says which fsync was the last that succeeded, and one that is repeated reports success over pages that a failed one gave up. Hence all
/// that the segment says is written into a new file. A snapshot needs no such care: the segment that names it was begun after its fsync.
/// </summary>
internal static class LogRecovery
{
    public static bool HasFiles(ILogDirectory directory)
        => directory.List().Any(name => SegmentHeader.SequenceOf(name) is not null || SnapshotFile.IndexOf(name) is not null);

    /// <exception cref="LogDamagedException">The log cannot be trusted; nothing was changed.</exception>
    public static RecoveredLog Run(ILogDirectory directory, int frameBytesLimit, ClusterMemberId self = default)
    {
        var names = directory.List();
        var sequences = names.Select(SegmentHeader.SequenceOf).OfType<long>().ToList();
        if (sequences.Count == 0)
        {
            throw new LogDamagedException($"{directory.Path} contains Raft files but no Raft log segment.");
        }

        var name = SegmentHeader.NameOf(sequences.Max());
        var path = Path.Combine(directory.Path, name);
        ReadOnlyMemory<byte> bytes = directory.ReadAll(name);
        var (header, start) = ReadHeader(bytes.Span, path);
        if (header.SnapshotIndex > 0)
        {
            _ = SnapshotFile.Read(directory, header.SnapshotIndex);
        }

        var tail = new LogTail(header.BaseIndex, header.BaseTerm, header.ConfigurationIndex, header.Configuration);
        var replay = new LogReplay(tail, header.Term);
        var end = Scan(bytes, start, path, replay);
        if (tail.LastIndex < header.SnapshotIndex)
        {
            throw new LogDamagedException($"Raft log segment {path} ends at index {tail.LastIndex}, before its snapshot "
                + $"{header.SnapshotIndex}.");
        }

        if (replay.HighestIndex < SealedIndex(header, self) || end < FlushMark.Read(directory, header.Sequence))
        {
            throw new LogDamagedException($"Raft log segment {path} is damaged at offset {end}: records that were "
                + "flushed are missing or unreadable.");
        }

        // First of all, because they may fill the disk.
        foreach (var leftover in names.Where(leftover => leftover.EndsWith(AtomicFile.TemporarySuffix, StringComparison.Ordinal)))
        {
            directory.Delete(leftover);
        }

        var rewritten = header with { Sequence = header.Sequence + 1, Term = replay.Term };
        var (file, length) = SegmentFile.Create(directory, rewritten, tail, frameBytesLimit);
        file.Dispose();
        RemoveLeftovers(directory, rewritten);
        return new RecoveredLog(rewritten, tail, replay.Term, length, Math.Max(0, bytes.Span.LastIndexOfAnyExcept((byte)0) + 1 - end));
    }

    /// <summary>Older segments have no seal. But a sole founder writes its first entry together with its first term.</summary>
    private static long SealedIndex(SegmentHeader header, ClusterMemberId self) => header.SealedIndex
        ?? (header is { Term.Term: > 0, Configuration.Members.Count: 1 }
            && ClusterMemberId.FromEndPoint(header.Configuration.Members.Single()) == self ? 1 : 0);

    private static (SegmentHeader Header, int Start) ReadHeader(ReadOnlySpan<byte> bytes, string path)
    {
        try
        {
            return SegmentHeader.Decode(bytes);
        }
        catch (Exception e) when (e is InvalidDataException or FormatException)
        {
            throw new LogDamagedException($"Raft log segment {path} cannot be read at offset 0: {ErrorText.Of(e)}.");
        }
    }

    private static long Scan(ReadOnlyMemory<byte> bytes, long start, string path, LogReplay replay)
    {
        var position = start;
        while (position < bytes.Length)
        {
            var body = RecordCodec.TryReadFrame(bytes, position);
            if (body.IsEmpty)
            {
                RefuseIfMoreFollows(bytes, position, path);
                break;
            }

            try
            {
                RecordCodec.Replay(body, replay);
            }
            catch (Exception e) when (e is InvalidDataException or FormatException)
            {
                throw new LogDamagedException($"Raft log segment {path} cannot be read at offset {position}: {ErrorText.Of(e)}.");
            }

            position += RecordCodec.FrameHeaderBytes + body.Length;
        }

        return position;
    }

    /// <summary>Only the last frame can be torn by a crash; a sound one behind a bad one means that the disk or somebody damaged the file.</summary>
    private static void RefuseIfMoreFollows(ReadOnlyMemory<byte> bytes, long bad, string path)
    {
        var from = bad + 1;
        while (from < bytes.Length)
        {
            var found = bytes.Span[(int)from..].IndexOf(RecordCodec.FrameMagic);
            if (found < 0)
            {
                return;
            }

            var candidate = from + found;
            if (!RecordCodec.TryReadFrame(bytes, candidate).IsEmpty)
            {
                throw new LogDamagedException($"Raft log segment {path} is damaged at offset {bad}: valid records follow "
                    + $"at offset {candidate}.");
            }

            from = candidate + 1;
        }
    }

    /// <summary>A crash in between leaves files that the next start removes: the new segment is durable under the highest sequence.</summary>
    private static void RemoveLeftovers(ILogDirectory directory, SegmentHeader header)
    {
        foreach (var name in directory.List())
        {
            var oldSegment = SegmentHeader.SequenceOf(name) is { } sequence && sequence != header.Sequence;
            var otherSnapshot = SnapshotFile.IndexOf(name) is { } index && index != header.SnapshotIndex;
            if (oldSegment || otherSnapshot || name == FlushMark.FileName)
            {
                directory.Delete(name);
            }
        }

        directory.Flush();
    }
}
