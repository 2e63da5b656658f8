using System.Collections.Immutable;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>A repository, compared with the history of a running primary.</summary>
/// <param name="Contents">The backups of the stanza.</param>
/// <param name="Path">The history of the primary.</param>
/// <param name="Own">The backups that lead to the primary's data, newest first.</param>
/// <param name="Archive">The archive of the primary's database system; null if the repository has none.</param>
public sealed record RepositorySurvey(
    RepositoryContents Contents, RecoveryPath Path, ImmutableArray<StoredBackup> Own, ArchiveInventory? Archive)
{
    private const string Identity = """
        SELECT system_identifier || ' ' || pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())
        FROM pg_catalog.pg_control_system()
        """;

    /// <summary>The timelines that another cluster has written.</summary>
    public ImmutableArray<TimelineId> Rivals { get; } = Archive is null ? [] : [.. RivalRules.Proven(Archive, Path)];

    /// <summary>The backups whose directories exist, oldest first. pgBackRest also lists a backup that a cleaner has deleted.</summary>
    public IReadOnlyList<StoredBackup> Present { get; private init; } = Contents.Backups;

    /// <summary>What the other cluster has written, or null if there is none.</summary>
    public string? DescribeRival(BackupRepository repository) => Rivals is [.., var newest]
        ? $"another cluster with the same database has archived timeline {newest} to {repository.Location}"
        : null;

    /// <summary>Why no backup may expire in a rebuilt cluster, with the next step; or null.</summary>
    public string? DescribeInherited(BackupSettings settings) =>
        settings.ExpiresInherited || !RetentionRules.HasInherited(Contents.Backups, Path, Archive?.Id) ? null
            : "the repository has backups of the cluster from which this one was built; "
                + "if that cluster is gone, run 'patroni-raft edit-config --set backup.expire_inherited=true'";

    /// <summary>The timeline to follow for a time, if the primary's history lacks that timeline. Otherwise null.</summary>
    public TimelineId? AbandonedAt(DateTimeOffset? time) => Archive is null ? null
        : RecoveryWindow.Periods(Own.Reverse(), Archive, Path).Skip(1)
            .FirstOrDefault(period => period.Start <= time && time < period.End && !Path.Has(period.Path.Timeline))?.Path.Timeline;

    /// <summary>Reads the repository.</summary>
    /// <param name="settings">A running primary.</param>
    /// <param name="tool">The repository, which the primary may not use yet.</param>
    /// <param name="readsAllWal">Whether to list the many directories of WAL from before the newest backup too.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    /// <exception cref="System.Data.Common.DbException">PostgreSQL does not run as a primary.</exception>
    public static async Task<RepositorySurvey> TakeAsync(
        PostgresSettings settings, PgBackRest tool, bool readsAllWal, CancellationToken cancellation)
    {
        RepositoryContents contents = await tool.ReadAsync(cancellation);
        string[] identity;
        await using (LocalServer server = LocalServer.Of(settings, null))
            identity = (await server.ScalarAsync(Identity, cancellation))!.Split(' ');
        ulong system = unchecked((ulong)long.Parse(identity[0]));
        TimelineId timeline = ArchivedWal.TimelineOf(identity[1]);
        int segmentBytes = (int)ParameterTranslation.SegmentBytesOf(settings.DataDir);
        RecoveryPath path = HistoryMarks.PathOf(HistoryMarks.ReadLocal(settings.DataDir, timeline) ?? new(timeline, []), segmentBytes);
        if (contents.Archives.LastOrDefault(archive => archive.SystemIdentifier == system) is not { Id: var id })
            return new(contents, path, [], null);
        HashSet<string> labels = [.. await tool.ListBackupsAsync(cancellation)];
        StoredBackup[] present = [.. contents.Backups.Where(backup => labels.IsSupersetOf(backup.References.Append(backup.Label)))];
        ImmutableArray<StoredBackup> own = RecoveryPlanner.Candidates(present.Where(backup => backup.ArchiveId == id), path, new());
        string first = readsAllWal ? "" : own.FirstOrDefault()?.FirstSegment ?? identity[1][..8];
        return new(contents, path, own, await new ArchiveReader(tool, id, segmentBytes).ReadSinceAsync(first, path, cancellation))
        { Present = present };
    }
}
