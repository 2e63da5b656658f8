using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Restoring;

/// <summary>The part of <c>restore --check</c> that compares a plan with the archived WAL.</summary>
internal static class WalCheck
{
    /// <exception cref="CliException">The WAL does not lead from the chosen backup to the target.</exception>
    public static async Task RunAsync(
        PostgresSettings settings, RepositorySurvey survey, IReadOnlyList<string> damagedSegments, RecoveryPlan plan,
        Terminal terminal, CancellationToken cancellation)
    {
        survey = survey with { Archive = survey.Archive?.Without(damagedSegments) };
        StoredBackup backup = plan.Backups[0];
        if (survey.Archive is not { } archive || archive.Id != backup.ArchiveId)
        {
            terminal.Error.WriteLine("Warning: The WAL was not checked, because the backup is older than the last change of the major version.");
            return;
        }
        if (plan.Target is { Time: null, Position: null } && plan.Target != RecoveryTarget.Latest)
        {
            terminal.Error.WriteLine("Warning: The WAL was not checked, because only a recovery can find a restore point.");
            return;
        }
        RecoveryPath path = plan.Path;
        SegmentRange missing = (path.Needed(backup.First.First, archive.SegmentBytes) - archive.Segments).Ranges[0];
        if (plan.Target.Position is { } position && SegmentRange.SegmentOf(position, archive.SegmentBytes) < missing.First) return;
        // The restore begins by archiving the primary's remaining WAL.
        string name = missing.Name(archive.SegmentBytes), status = Path.Combine(settings.DataDir, "pg_wal", "archive_status", name);
        bool isDamaged = damagedSegments.Contains(name);
        if (!isDamaged && missing.Timeline == survey.Path.Timeline
            && (missing.End == SegmentRange.OpenEnd || File.Exists(status + ".ready"))) return;
        IEnumerable<RecoveryInterval> window = await new WindowReader().ReadAsync(settings, survey with { Path = path }, [backup], cancellation);
        if (window.Any(period => plan.Target.Time <= period.End)) return;
        throw new CliException($"A recovery from the backup {backup.Label} would not reach {plan.Target}, because "
            + (isDamaged ? $"a verification could not replay WAL {name}. " : $"the archive lacks WAL {name}. ")
            + "Choose a time in the recovery window that 'patroni-raft backup list' shows.");
    }
}
