using System.Collections.Immutable;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>How much of a repository is listed.</summary>
public enum SurveyDepth
{
    /// <summary>The files of the newest backup, and the WAL from that backup on.</summary>
    Newest,
    /// <summary>Also the files of all other backups.</summary>
    Backups,
    /// <summary>Also the many directories of WAL from before the newest backup.</summary>
    Everything,
}

/// <summary>A repository, compared with the history of a running primary.</summary>
/// <param name="Contents">The backups of the stanza.</param>
/// <param name="Path">The history of the primary.</param>
/// <param name="Own">The backups that lead to the primary's data, newest first.</param>
/// <param name="Archive">The archive of the primary's database system; null if the repository has none.</param>
public sealed record RepositorySurvey(
    RepositoryContents Contents, RecoveryPath Path, ImmutableArray<StoredBackup> Own, ArchiveInventory? Archive)
{
    private const int ParallelCalls = 8;

    private const string Identity = """
        SELECT system_identifier || ' ' || pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())
        FROM pg_catalog.pg_control_system()
        """;

    /// <summary>The timelines that another cluster has written.</summary>
    public ImmutableArray<TimelineId> Rivals { get; } = Archive is null ? [] : [.. RivalRules.Proven(Archive, Path)];

    /// <summary>The backups whose files exist, oldest first. pgBackRest also lists a backup that a cleaner has deleted.</summary>
    public IReadOnlyList<StoredBackup> Present { get; private init; } = Contents.Backups;

    /// <summary>The labels of the backups whose own files are missing or truncated, oldest first.</summary>
    public IReadOnlyList<string> Lost { get; private init; } = [];

    /// <summary>The tablespaces that were created after a backup; after the newest backup only, unless everything was listed.</summary>
    public IReadOnlyList<LateTablespace> LateTablespaces { get; private init; } = [];

    /// <summary>What the other cluster has written, or null if there is none.</summary>
    public string? DescribeRival(BackupRepository repository) => Rivals is [.., var newest]
        ? $"another cluster with the same database has archived timeline {newest} to {repository.Location}"
        : null;

    /// <summary>Why no backup may expire in a rebuilt cluster, with the next step; or null.</summary>
    public string? DescribeInherited(BackupSettings settings) =>
        settings.ExpiresInherited || !RetentionRules.HasInherited(Contents.Backups, Path, Archive?.Id) ? null
            : "the repository has backups of the cluster from which this one was built; "
                + "if that cluster is gone, run 'patroni-raft edit-config --set backup.expire_inherited=true'";

    /// <summary>The path on which the recovery window has a time; without a time, the history of the primary.</summary>
    public RecoveryPath PathAt(DateTimeOffset? time) => Archive is null ? Path : RecoveryWindow.PathAt(time, Present, Archive, Path);

    /// <summary>The path to a timeline; null if neither the primary nor the archive has its history.</summary>
    public RecoveryPath? PathTo(TimelineId timeline) => Path.Has(timeline) ? Path.UpTo(timeline) : Archive?.Paths.GetValueOrDefault(timeline);

    /// <summary>Reads the repository.</summary>
    /// <param name="settings">A running primary.</param>
    /// <param name="tool">The repository, which the primary may not use yet.</param>
    /// <param name="depth">How much to list.</param>
    /// <param name="cancellation">Ends the reading.</param>
    /// <param name="suspects">The labels of backups whose files are listed at any depth.</param>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    /// <exception cref="System.Data.Common.DbException">PostgreSQL does not run as a primary.</exception>
    public static async Task<RepositorySurvey> TakeAsync(
        PostgresSettings settings, PgBackRest tool, SurveyDepth depth, CancellationToken cancellation, IEnumerable<string>? suspects = null)
    {
        RepositoryContents contents = await tool.ReadAsync(cancellation);
        string[] identity;
        await using (LocalServer server = LocalServer.Of(settings, null))
            identity = (await server.ScalarAsync(Identity, cancellation))!.Split(' ');
        ulong system = unchecked((ulong)long.Parse(identity[0]));
        TimelineId timeline = ArchivedWal.TimelineOf(identity[1]);
        int segmentBytes = (int)ParameterTranslation.SegmentBytesOf(settings.DataDir);
        RecoveryPath path = HistoryMarks.PathOf(HistoryMarks.ReadLocal(settings.DataDir, timeline) ?? new(timeline, []), segmentBytes);
        if (!contents.Exists) return new(contents, path, [], null);
        string? id = contents.Archives.LastOrDefault(archive => archive.SystemIdentifier == system)?.Id;

        IEnumerable<StoredBackup> examined = depth != SurveyDepth.Newest ? contents.Backups
            : contents.Backups.TakeLast(1).Concat(OwnOf(contents.Backups).Take(1));
        string[] lost = await FindLostAsync(tool, contents.Backups,
            [.. examined.SelectMany(static backup => backup.References.Append(backup.Label)), .. suspects ?? []], cancellation);
        StoredBackup[] present = [.. contents.Backups.Where(backup => !backup.References.Append(backup.Label).Any(lost.Contains))];
        ImmutableArray<StoredBackup> own = OwnOf(present);
        string first = depth == SurveyDepth.Everything ? "" : own.FirstOrDefault()?.FirstSegment ?? identity[1][..8];
        ArchiveInventory? wal = id is null ? null : await new ArchiveReader(tool, id, segmentBytes).ReadSinceAsync(first, path, cancellation);
        List<LateTablespace> late = await LateTablespace.FindAsync(
            settings.DataDir, tool, depth == SurveyDepth.Everything ? own : [.. own.Take(1)], cancellation);
        return new(contents, path, own, wal) { Present = present, Lost = lost, LateTablespaces = late };

        ImmutableArray<StoredBackup> OwnOf(IEnumerable<StoredBackup> backups) =>
            RecoveryPlanner.Candidates(backups.Where(backup => backup.ArchiveId == id), path, new());
    }

    /// <summary>The backups without a directory, and those of the examined backups whose directories lack files.</summary>
    private static async Task<string[]> FindLostAsync(
        PgBackRest tool, IReadOnlyList<StoredBackup> backups, HashSet<string> examined, CancellationToken cancellation)
    {
        HashSet<string> directories = [.. await tool.ListBackupsAsync(cancellation)];
        List<string> lost = [];
        foreach (StoredBackup[] some in backups.Chunk(ParallelCalls))
        {
            bool[] areComplete = await Task.WhenAll(some.Select(async backup =>
                directories.Contains(backup.Label) && (!examined.Contains(backup.Label) || await tool.IsCompleteAsync(backup, cancellation))));
            lost.AddRange(some.Where((_, index) => !areComplete[index]).Select(static backup => backup.Label));
        }
        return [.. lost];
    }
}
