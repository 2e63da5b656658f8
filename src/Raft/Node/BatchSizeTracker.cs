using System.Runtime.CompilerServices;

namespace Patroni.Raft.Raft.Node;

/// <summary>
/// Sizes the AppendEntries requests of each follower. DotNext resends a request that timed out, so a follower that cannot
/// receive a batch within the request timeout needs a smaller batch (finding 7 of docs/contributing/raft-log.md).
/// </summary>
/// <param name="largest">The highest limit, in bytes.</param>
/// <param name="quick">An answer within this time leaves room for twice the bytes.</param>
internal sealed class BatchSizeTracker(long largest, TimeSpan quick)
{
    private const long Smallest = 16 * 1024;

    /// <summary>The library has one reader for each follower and term, and does not report when it drops one.</summary>
    private readonly ConditionalWeakTable<object, StrongBox<long>> limits = [];

    /// <summary>The first limit of the next term. A failed request ends the term when the quorum needs that follower.</summary>
    private long latest = long.MaxValue;

    public long LimitOf(object reader) => Math.Min(largest, EntryOf(reader).Value);

    public void Failed(object reader, long bytes)
    {
        if (bytes > Smallest) Set(reader, Math.Max(Smallest, Math.Min(bytes, LimitOf(reader)) / 4));
    }

    /// <summary>Notes the answer to a full batch. A slow answer raises the limit too, because distance or fsync may be the cause.</summary>
    public void Answered(object reader, TimeSpan elapsed)
    {
        long limit = LimitOf(reader);
        Set(reader, limit + (elapsed < quick ? limit : limit / 8));
    }

    private StrongBox<long> EntryOf(object reader) =>
        limits.GetOrAdd(reader, static (_, first) => new StrongBox<long>(first), Volatile.Read(ref latest));

    private void Set(object reader, long limit) => Volatile.Write(ref latest, EntryOf(reader).Value = limit);
}
