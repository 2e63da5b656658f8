using System.Collections.Concurrent;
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

    /// <summary>This many of the newest directories are listed in spite of the cache. A small archive is thus always current.</summary>
    private const int FreshDirectories = 16;

    /// <summary>This many of the newest history files are read although the cluster's own history has their contents.</summary>
    private const int FreshHistories = 16;

    /// <summary>What earlier readings have found.</summary>
    public ArchiveCache Cache { get; init; } = new();

    private string Root => $"archive/{tool.Repository.Stanza}/{id}";

    /// <summary>Reads the whole archive.</summary>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public Task<ArchiveInventory> ReadAsync(CancellationToken cancellation) => ReadAsync("", withOlder: true, null, cancellation);

    /// <summary>Reads the segments from a name on, and what <see cref="RivalRules"/> needs of the older WAL.</summary>
    /// <param name="first">The name of the first segment, or a prefix of that name.</param>
    /// <param name="withOlder">Whether the result has all older segments too. They can come from the cache.</param>
    /// <param name="own">The path of the cluster that asks.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public async Task<ArchiveInventory> ReadAsync(string first, bool withOlder, RecoveryPath? own, CancellationToken cancellation)
    {
        List<RepositoryEntry> top = [];
        await tool.ListAsync(Root, recurses: false, top.Add, cancellation);
        // A directory has the first 16 digits of its segments as its name.
        string[] directories = [.. top.Select(static entry => entry.Name)
            .Where(static name => name.Length == 16 && name.All(char.IsAsciiHexDigitUpper)).Order(StringComparer.Ordinal)];
        Dictionary<SegmentRange, DateTimeOffset> times = FilesIn(top);
        List<RecoveryPath> paths = await ReadPathsAsync(times, directories, own, cancellation);

        bool IsGrowing(string name) => string.CompareOrdinal(name, first[..Math.Min(16, first.Length)]) >= 0;
        HashSet<string> listed = [.. directories.Where(IsGrowing)];
        if (paths.Append(own).Any(static path => path?.LastRebuild is not null))
            listed.UnionWith(directories.GroupBy(static name => name[..8]).Select(static names => names.Last()));
        Dictionary<string, WalDirectory> found = [];
        if (withOlder)
        {
            // An expiry deletes a part of the oldest directory.
            listed.UnionWith(directories.Take(1).Concat(directories.TakeLast(FreshDirectories)));
            foreach (string name in directories.Except(listed).ToArray())
            {
                if (Cache.Directories.TryGetValue($"{id}/{name}", out WalDirectory? known)) found[name] = known;
                else listed.Add(name);
            }
        }
        foreach ((string name, WalDirectory contents) in await ListAsync(listed, directories.Length, cancellation))
        {
            found[name] = contents;
            if (IsGrowing(name)) Cache.Directories.TryRemove($"{id}/{name}", out _);
            else Cache.Directories[$"{id}/{name}"] = contents;
        }
        foreach ((SegmentRange last, DateTimeOffset time) in found.Values.SelectMany(static contents => contents.Times)) times[last] = time;
        return new(id, segmentBytes, new(found.Values.SelectMany(static contents => contents.Segments.Ranges)),
            paths.ToImmutableDictionary(static path => path.Timeline), times.ToImmutableDictionary());
    }

    /// <summary>
    /// Divides directories into groups, and returns the prefix of each group. No group has more names than the limit.
    /// </summary>
    internal static IEnumerable<string> PrefixesOf(IReadOnlyCollection<string> names, int limit, string common = "") =>
        names.Count <= limit
            ? [common]
            : names.GroupBy(name => name[..(common.Length + 1)]).SelectMany(group => PrefixesOf([.. group], limit, group.Key));

    /// <summary>
    /// A process costs more than a request, so a large part of the archive is listed with all the rest. One process
    /// waits for each response of an object store in turn, so several processes share that listing.
    /// </summary>
    private async Task<ConcurrentDictionary<string, WalDirectory>> ListAsync(
        HashSet<string> names, int total, CancellationToken cancellation)
    {
        ConcurrentDictionary<string, WalDirectory> found = [];
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = ParallelCalls, CancellationToken = cancellation };
        if (names.Count > 2 * FreshDirectories && names.Count > total / 4)
        {
            int share = tool.ListsByPrefix ? Math.Max(FreshDirectories, names.Count / ParallelCalls) : names.Count;
            await Parallel.ForEachAsync(PrefixesOf(names, share), parallel, ListGroupAsync);
        }
        else await Parallel.ForEachAsync(names, parallel, ListOneAsync);
        return found;

        async ValueTask ListGroupAsync(string prefix, CancellationToken ending)
        {
            // The entries of one directory follow each other.
            (string Name, List<RepositoryEntry> Entries) current = ("", []);
            await tool.ListAsync(Root, recurses: true, entry =>
            {
                if (entry.Name.Split('/') is not [var directory, var file] || !names.Contains(directory)) return;
                if (directory != current.Name) Flush(directory);
                current.Entries.Add(entry with { Name = file });
            }, ending, prefix);
            Flush("");

            void Flush(string next)
            {
                if (current.Entries.Count > 0) found[current.Name] = Summarize(current.Entries);
                current = (next, []);
            }
        }

        async ValueTask ListOneAsync(string name, CancellationToken ending)
        {
            List<RepositoryEntry> entries = [];
            await tool.ListAsync($"{Root}/{name}", recurses: false, entries.Add, ending);
            found[name] = Summarize(entries);
        }
    }

    private WalDirectory Summarize(List<RepositoryEntry> entries)
    {
        Dictionary<SegmentRange, DateTimeOffset> files = FilesIn(entries);
        var segments = new WalSet(files.Keys);
        IEnumerable<SegmentRange> ends = segments.Ranges.Select(static range => SegmentRange.Of(range.Timeline, range.End - 1));
        return new(segments, [.. ends.Select(last => KeyValuePair.Create(last, files[last]))]);
    }

    /// <summary>Reads the history files of the timelines after the oldest one that has WAL.</summary>
    private async Task<List<RecoveryPath>> ReadPathsAsync(
        Dictionary<SegmentRange, DateTimeOffset> files, string[] directories, RecoveryPath? own, CancellationToken cancellation)
    {
        SegmentRange[] histories = [.. files.Keys.Where(file => file.First == 0 && directories is [var oldest, ..]
            && string.CompareOrdinal(file.Name(segmentBytes), oldest[..8]) > 0)];
        // Each file costs a process, and every switchover adds one.
        SegmentRange[] ancestors = [.. histories.OrderBy(static file => file.Timeline.Value).SkipLast(FreshHistories)
            .Where(file => own?.Timelines.Has(file.Timeline) == true)];
        List<RecoveryPath> paths = [.. ancestors.Select(file => own!.UpTo(file.Timeline))];
        foreach (SegmentRange[] some in histories.Except(ancestors).Chunk(ParallelCalls))
        {
            RecoveryPath?[] read = await Task.WhenAll(some.Select(file => ReadPathAsync(file.Timeline, files[file], cancellation)));
            paths.AddRange(read.OfType<RecoveryPath>());
        }
        return paths;
    }

    private async Task<RecoveryPath?> ReadPathAsync(TimelineId timeline, DateTimeOffset time, CancellationToken cancellation)
    {
        string file = $"{id}/{HistoryFile.NameOf(timeline)}";
        if (Cache.Paths.TryGetValue((file, time), out RecoveryPath? known)) return known;
        return HistoryFile.Parse(timeline, await tool.ReadArchivedAsync(file, cancellation)) is { } history
            ? Cache.Paths[(file, time)] = HistoryMarks.PathOf(history, segmentBytes)
            : null;
    }

    /// <summary>The name of a stored segment continues with a hyphen and its checksum. Empty files are left out.</summary>
    private Dictionary<SegmentRange, DateTimeOffset> FilesIn(List<RepositoryEntry> entries)
    {
        Dictionary<SegmentRange, DateTimeOffset> files = [];
        foreach ((string name, long? bytes, DateTimeOffset time) in entries)
        {
            if (bytes != 0 && !name.EndsWith(".tmp", StringComparison.Ordinal)
                && SegmentRange.Parse(name.Split('-')[0], segmentBytes) is { } file)
                files[file] = time;
        }
        return files;
    }
}
