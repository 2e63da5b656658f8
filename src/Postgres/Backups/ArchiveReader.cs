using System.Collections.Immutable;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Lists one WAL archive of a repository, and reads its history files.</summary>
/// <param name="tool">The repository.</param>
/// <param name="id">The <see cref="StoredArchive.Id"/>.</param>
/// <param name="segmentBytes">The size of a WAL segment.</param>
public sealed class ArchiveReader(PgBackRest tool, string id, int segmentBytes)
{
    private const int ParallelCalls = 8;

    /// <summary>Reads the whole archive.</summary>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public Task<ArchiveInventory> ReadAsync(CancellationToken cancellation) => ReadSinceAsync("", null, cancellation);

    /// <summary>Reads the segments from a name on, and what <see cref="RivalRules"/> needs of the older WAL.</summary>
    /// <param name="first">The name of the first segment, or a prefix of that name.</param>
    /// <param name="own">The path of the cluster that asks.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public async Task<ArchiveInventory> ReadSinceAsync(string first, RecoveryPath? own, CancellationToken cancellation)
    {
        (string Name, DateTimeOffset Time)[] top = await tool.ListArchiveAsync(id, cancellation);
        // A directory has the first 16 digits of its segments as its name.
        string[] directories = [.. top.Select(static entry => entry.Name)
            .Where(static name => name.Length == 16 && name.All(char.IsAsciiHexDigitUpper)).Order(StringComparer.Ordinal)];
        Dictionary<SegmentRange, DateTimeOffset> times = FilesIn(top);
        TimelineId[] recorded = [.. times.Keys.Where(file => file.First == 0 && directories is [var oldest, ..]
            && string.CompareOrdinal(file.Name(segmentBytes), oldest[..8]) > 0).Select(static file => file.Timeline)];
        List<RecoveryPath> paths = [];
        foreach (TimelineId[] some in recorded.Chunk(ParallelCalls))
            paths.AddRange((await Task.WhenAll(some.Select(timeline => ReadPathAsync(timeline, cancellation)))).OfType<RecoveryPath>());

        IEnumerable<string> wanted = directories.Where(name => string.CompareOrdinal(name, first[..Math.Min(16, first.Length)]) >= 0);
        if (paths.Append(own).Any(static path => path?.Branches.Any(static branch => branch.Kind == BranchKind.Rebuild) == true))
            wanted = wanted.Union(directories.GroupBy(static name => name[..8]).Select(static names => names.Last()));
        WalSet segments = default;
        foreach (string[] some in wanted.Chunk(ParallelCalls))
        {
            foreach (var entries in await Task.WhenAll(some.Select(name => tool.ListArchiveAsync($"{id}/{name}", cancellation))))
            {
                Dictionary<SegmentRange, DateTimeOffset> files = FilesIn(entries);
                var found = new WalSet(files.Keys);
                foreach (SegmentRange last in found.Ranges.Select(static range => SegmentRange.Of(range.Timeline, range.End - 1)))
                    times[last] = files[last];
                segments += found;
            }
        }
        return new(id, segmentBytes, segments, paths.ToImmutableDictionary(static path => path.Timeline), times.ToImmutableDictionary());
    }

    private async Task<RecoveryPath?> ReadPathAsync(TimelineId timeline, CancellationToken cancellation) =>
        TimelineHistory.Parse(timeline, await tool.ReadArchivedAsync($"{id}/{TimelineHistory.FileName(timeline)}", cancellation)) is { } history
            ? HistoryMarks.PathOf(history, segmentBytes)
            : null;

    /// <summary>The name of a stored segment continues with a hyphen and its checksum.</summary>
    private Dictionary<SegmentRange, DateTimeOffset> FilesIn((string Name, DateTimeOffset Time)[] entries)
    {
        Dictionary<SegmentRange, DateTimeOffset> files = [];
        foreach ((string name, DateTimeOffset time) in entries)
        {
            if (!name.EndsWith(".tmp", StringComparison.Ordinal) && SegmentRange.Parse(name.Split('-')[0], segmentBytes) is { } file)
                files[file] = time;
        }
        return files;
    }
}
