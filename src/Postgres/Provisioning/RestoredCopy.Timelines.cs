using System.Buffers.Binary;
using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <content>Reads what a <see cref="RecoveryPlan"/> needs from the history files, the backup and the archive.</content>
public sealed partial class RestoredCopy
{
    /// <summary>Plans a recovery from the history files of this node, without a survey of the repository.</summary>
    /// <param name="target">Where recovery stops.</param>
    /// <param name="chosen">The timeline that the operator selected; null to choose by the target.</param>
    /// <param name="ends">When the cluster left its earlier timelines, as far as the Raft log knows.</param>
    /// <param name="cancellation">Cancels.</param>
    /// <returns>The plan, or why there is none.</returns>
    public async Task<(RecoveryPlan? Plan, string? Problem)> PlanAsync(
        RecoveryTarget target, TimelineId? chosen, IReadOnlyDictionary<TimelineId, DateTimeOffset> ends, CancellationToken cancellation)
    {
        await using LocalServer server = LocalServer.Of(settings, null);
        TimelineId timeline = chosen ?? ArchivedWal.TimelineOf((await server.ScalarAsync(CurrentSegment, cancellation))!);
        string? text = timeline.Value == 1 ? "" : DurableFile.ReadOrNull(FileOf(timeline));
        if (text is null || TimelineHistory.Parse(timeline, text) is not { } history)
            return (null, $"the history of timeline {timeline} is unknown, because {FileOf(timeline)} is missing or damaged. Check the timeline number, or copy "
                + "that file from the archive");
        RecoveryPath path = HistoryMarks.PathOf(history, (int)ParameterTranslation.SegmentBytesOf(inUse));
        return (chosen is null ? RecoveryPlan.For(target, path, EndOf) : new(target, path), null);

        string FileOf(TimelineId id) => Path.Combine(inUse, WalName, TimelineHistory.FileName(id));

        // Without a row in the Raft log, the history file of the next timeline is the only record of the time.
        DateTimeOffset EndOf(TimelineId left) => ends.TryGetValue(left, out DateTimeOffset end) ? end
            : File.GetLastWriteTimeUtc(FileOf(history.Ancestors.FirstOrDefault(next => next.Timeline > left)?.Timeline ?? timeline));
    }

    /// <summary>The backups of a repository from which a plan can start with this server's version, newest first.</summary>
    public ImmutableArray<StoredBackup> CandidatesIn(IEnumerable<StoredBackup> backups, RecoveryPlan plan, RecoveryRequest request) =>
        RecoveryPlanner.Candidates(backups.Where(backup => WhyOtherVersion(backup.Major) is null), plan.Path, request);

    /// <summary>
    /// The timeline to follow. If the archive has a former primary's WAL beyond a later failover, that failover discarded WAL which may have been part of the
    /// data at the target time. Recovery then stays on the former primary's timeline.
    /// </summary>
    private async Task<TimelineId> ChooseTimelineAsync(RecoveryPlan plan, ControlData backup, string restoreCommand, CancellationToken cancellation)
    {
        foreach (TimelineFork failover in plan.LaterFailovers.Where(left => left.Timeline >= backup.CheckpointTimeline))
        {
            string segment = Divergence.SegmentName(failover.Timeline, failover.SwitchLsn, backup.WalSegmentSizeBytes);
            if (await RestoreCommand.CanFetchAsync(restoreCommand, segment, DataDir, cancellation)) return failover.Timeline;
        }
        return plan.Path.Timeline;
    }

    /// <summary>
    /// For a finished recovery: the objects that a later command has deleted, and the position that avoids it.
    /// Otherwise null.
    /// </summary>
    private async Task<(string Unusable, Lsn Stop)?> FindEarlierStopAsync(
        RecoveryPlan plan, ControlData backup, CancellationToken cancellation)
    {
        if (plan is not { Target.Time: not null, Stop: null } || Note is not { } note) return null;
        await using LocalServer server = Server(note);
        if (await EarlierStop.FindUnusableAsync(server, cancellation) is not { } unusable) return null;
        TimelineId promoted = ArchivedWal.TimelineOf((await server.ScalarAsync(CurrentSegment, cancellation))!);
        var search = new EarlierStop(DataDir, note.RestoreCommand, plan.Path.UpTo(note.Timeline), backup.WalSegmentSizeBytes);
        return await search.FindAsync(HistoryMarks.ReadLocal(DataDir, promoted)!.Ancestors[^1].SwitchPoint, cancellation) is { } stop
            ? (unusable, stop)
            : null;
    }

    /// <summary>
    /// A time at which the restored backup had not ended yet: the last update of its control file. <c>backup_label</c> and <c>pg_controldata</c> give times
    /// only in a local format. The field has the same offset in <c>ControlFileData</c> in all supported versions.
    /// </summary>
    private DateTimeOffset BackupTime() =>
        DateTimeOffset.FromUnixTimeSeconds(BinaryPrimitives.ReadInt64LittleEndian(File.ReadAllBytes(Path.Combine(DataDir, "global", "pg_control")).AsSpan(24)));

    /// <summary>
    /// PostgreSQL records a recovery without a target like the promotion of a standby. A later restore must tell the two apart, so the reason is replaced
    /// before the history file is archived or streamed.
    /// </summary>
    private void MarkAsRestored()
    {
        string file = HistoryFile(DataDirectory.NewestWal(DataDir)), history = (DurableFile.ReadOrNull(file) ?? "").TrimEnd();
        if (history.EndsWith(RecoveryPlan.PromotionReason, StringComparison.Ordinal))
            DurableFile.Write(file, history[..^RecoveryPlan.PromotionReason.Length] + "restored to the end of the archive\n");
    }
}
