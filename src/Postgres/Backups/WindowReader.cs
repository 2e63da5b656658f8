using System.Collections.Concurrent;
using System.Collections.Immutable;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Reads the commit times that end the periods of the <see cref="RecoveryWindow"/>. Thread-safe.</summary>
public sealed class WindowReader
{
    private const int AdjacentSegments = 8, MostRemembered = 1000;
    private static readonly TimeSpan FetchLimit = TimeSpan.FromMinutes(1);

    // An archived segment never changes.
    private readonly ConcurrentDictionary<(string? Repository, string Archive, SegmentRange Segment), long?> lastCommits = [];

    /// <summary>The window of some backups. A segment that cannot be read makes the window shorter.</summary>
    /// <param name="settings">The primary.</param>
    /// <param name="survey">The repository.</param>
    /// <param name="backups">The backups, oldest first.</param>
    /// <param name="cancellation">Ends the reading.</param>
    public async Task<ImmutableArray<RecoveryInterval>> ReadAsync(
        PostgresSettings settings, RepositorySurvey survey, IEnumerable<StoredBackup> backups, CancellationToken cancellation)
    {
        if (survey.Archive is not { } archive) return [];
        if (lastCommits.Count > MostRemembered) lastCommits.Clear();
        List<(ReplayableWal, DateTimeOffset?)> parts = [];
        foreach (ReplayableWal part in RecoveryWindow.Replayable(backups, archive, survey.Path))
        {
            foreach (SegmentRange segment in Backwards(part.Wal))
            {
                if (await LastCommitAsync(settings, archive, segment, cancellation) is not { } unixMs) continue;
                parts.Add((part, DateTimeOffset.FromUnixTimeMilliseconds(unixMs)));
                break;
            }
        }
        return survey.LateTablespaces.Aggregate(RecoveryWindow.Of(parts), (window, late) =>
            RecoveryWindow.Without(window, late.Since, survey.Own.TakeWhile(backup => backup != late.Backup).LastOrDefault()));
    }

    /// <summary>A bulk load writes thousands of segments without a commit, so the steps grow.</summary>
    private static IEnumerable<SegmentRange> Backwards(WalSet wal)
    {
        long distance = 0, passed = 0;
        foreach (SegmentRange range in wal.Ranges.Reverse())
        {
            for (; distance - passed < range.End - range.First; distance += distance < AdjacentSegments ? 1 : distance)
                yield return SegmentRange.Of(range.Timeline, range.End - 1 - (distance - passed));
            passed += range.End - range.First;
        }
    }

    private async Task<long?> LastCommitAsync(
        PostgresSettings settings, ArchiveInventory archive, SegmentRange segment, CancellationToken cancellation)
    {
        (string?, string, SegmentRange) key = (settings.Repository?.Name, archive.Id, segment);
        if (lastCommits.TryGetValue(key, out long? known)) return known;
        string name = segment.Name(archive.SegmentBytes), local = Path.Combine(settings.DataDir, "pg_wal");
        try
        {
            long? time = LastCommitIn(local);
            // PostgreSQL renames a segment before it recycles it.
            if (File.Exists(Path.Combine(local, name))) return lastCommits[key] = time;
        }
        catch (FileNotFoundException)
        {
            // A checkpoint has just removed the file.
        }
        using var call = new ArchiveCall(settings, name, $"window-{Guid.NewGuid():N}");
        if (!call.HasRoomFor(archive.SegmentBytes) || await call.FetchAsync(FetchLimit, cancellation) != true) return null;
        return lastCommits[key] = LastCommitIn(Path.GetDirectoryName(call.Fetched)!);

        long? LastCommitIn(string directory)
        {
            using var reader = new WalReader(directory, segment.Timeline, archive.SegmentBytes, cancellation);
            return reader.Read(new((ulong)(segment.First * archive.SegmentBytes)))
                .TakeWhile(record => record.End.Value <= (ulong)(segment.End * archive.SegmentBytes))
                .Max(static record => record.CommitUnixMs);
        }
    }
}
