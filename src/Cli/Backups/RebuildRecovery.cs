using System.Collections.Immutable;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Backups;

/// <summary>Carries out the plan of <c>init --from-repo</c> as the agent's user, and checks the result against that plan.</summary>
internal sealed class RebuildRecovery(BackupRepository repository, PostgresSettings settings, RecoveryChoice choice,
    RebuildPlan plan, ArchiveInventory archive, Terminal terminal)
{
    private readonly RebuildFetcher fetcher = new(repository);

    private string LogFile => Path.Combine(settings.StateDirectory, "recovery.log");

    /// <summary>If the plan names missing WAL, the operator has accepted that loss and no greater one.</summary>
    private bool AcceptsDamage => choice.AcceptsDataLoss && plan.Missing.IsEmpty;

    /// <summary>Restores the first backup that is not damaged, and replays the WAL.</summary>
    public async Task<BootstrapResult> RunAsync(CancellationToken cancellation)
    {
        StateDirectory.Prepare(settings.StateDirectory);
        new PgBackRest(repository).Configure(settings.DataDir);
        string fetch = fetcher.Install(settings.Binary("pg_waldump"), AcceptsDamage ? archive : null);
        ImmutableArray<StoredBackup> candidates = plan.Backups;
        RecoveryTarget target = choice.Target;
        while (true)
        {
            StoredBackup backup = candidates[0];
            terminal.Output.WriteLine($"Restoring the backup {backup.Label} ({backup.Bytes >> 20} MiB), "
                + $"and replaying timeline {plan.Timeline} to {target}.");
            if (backup.Damage is { } damage)
                terminal.Error.WriteLine($"Warning: This backup {damage}. To start from an older backup, use --backup.");
            List<string> warnings = [];
            var controller = new InstanceController(
                settings.DataDir, settings.Binary("postgres"), LogFile, NullLogger<InstanceController>.Instance);
            PostgresSettings restoring = settings with { CustomBootstrap = MethodFor(backup, fetch, target) };
            var bootstrap = new Bootstrap(restoring, controller, NullLogger<Bootstrap>.Instance)
            {
                Stalled = terminal.Error.WriteLine,
                CopyWarning = warnings.Add,
                DeactivatesJobs = repository.Scope != settings.Scope,
            };
            BootstrapResult result = await bootstrap.RunAsync(cancellation);
            if (result is BootstrapResult.Done { Control.CheckpointTimeline: var timeline })
            {
                if (HistoryMarks.ReadLocal(settings.DataDir, timeline) is not { Ancestors: [.., var end] })
                    return bootstrap.Abandon($"the history file of the new timeline {timeline} is missing or damaged");
                try
                {
                    if (target.Time is null || bootstrap.Unusable is not { } unusable
                        || await FindEarlierStopAsync(end, cancellation) is not { } stop)
                        return Finish(bootstrap, timeline, end, warnings) ?? result;
                    terminal.Output.WriteLine(EarlierStop.Announce(unusable, stop));
                    target = RecoveryTarget.AtPosition(stop);
                }
                catch (Exception error) when (error is IOException or OperationCanceledException)
                {
                    return bootstrap.Abandon(ErrorText.Of(error));
                }
                result = bootstrap.Abandon("the recovery is repeated");
            }
            else if (candidates.Length > 1 && BackupRepository.IsDamage(bootstrap.MethodStatus))
            {
                terminal.Error.WriteLine(
                    $"Warning: The backup {backup.Label} is damaged: {((BootstrapResult.Failed)result).Reason.TrimEnd('.')}.");
                candidates = RecoveryPlanner.AfterDamage(candidates);
            }
            else
            {
                return result;
            }
            // The next attempt needs the space.
            if (result is BootstrapResult.Failed { MovedTo: { } moved }) Directory.Delete(moved, recursive: true);
        }
    }

    /// <summary>The message for a failure, with the next steps.</summary>
    public string Explain(BootstrapResult.Failed failed)
    {
        string? occupied = fetcher.Occupied, unfetched = fetcher.Unfetched;
        string reason = occupied is not null ? $"the WAL creates a tablespace in {occupied}, which holds another server's files"
            : unfetched is not null ? $"the archive has the file {unfetched}, but pgBackRest cannot fetch it"
            : failed.Reason.TrimEnd('.');
        string target = choice.Target != RecoveryTarget.Latest ? "If no commit follows the target, omit the target."
            : choice.AcceptsDataLoss ? "To give up a WAL file for good, move it out of the repository, or choose an earlier time with --to."
            : "If WAL is damaged, --accept-data-loss stops there.";
        return $"The restore failed: {reason}.{(File.Exists(LogFile) ? $" See {LogFile}." : "")} "
            + (failed.MovedTo is null ? "" : $"You can delete the incomplete data in {failed.MovedTo}. ")
            + (occupied is not null ? "Run the command on another machine."
                : $"Remove the cause, and repeat the command. {target} "
                    + "To start from another backup, use --backup. To change a parameter, use --pg.");
    }

    private Task<Lsn?> FindEarlierStopAsync(TimelineSwitch end, CancellationToken cancellation) =>
        new EarlierStop(settings.DataDir, repository.RestoreCommandFor(RebuildFetcher.Purpose),
            archive.PathTo(plan.Timeline), archive.SegmentBytes)
            .FindAsync(end.SwitchPoint, cancellation);

    /// <summary>Marks and describes the recovered data. Returns a failure if the data lacks more than was announced.</summary>
    private BootstrapResult.Failed? Finish(Bootstrap bootstrap, TimelineId timeline, TimelineSwitch end, List<string> warnings)
    {
        // Without a target, PostgreSQL takes a missing or invalid segment for the end of the archive.
        if (choice.Target == RecoveryTarget.Latest
            && (end.Timeline < plan.Reached.Timeline || SegmentRange.SegmentOf(end.SwitchPoint, archive.SegmentBytes) < plan.Reached.First))
        {
            string early = $"recovery ended at {end.SwitchPoint}, before the archived segment {archive.Describe(plan.Reached)}";
            if (!AcceptsDamage) return bootstrap.Abandon(early);
            warnings.Add($"The {early}, because the WAL is damaged. The new cluster lacks all later commits");
        }
        HistoryMarks.MarkRebuild(settings.DataDir, timeline, archive, DateTimeOffset.UtcNow);
        foreach (string warning in warnings) terminal.Error.WriteLine($"Warning: {warning}.");
        terminal.Output.WriteLine(bootstrap.LastTransaction is { Length: > 0 } time
            ? $"The last restored transaction is from {time}."
            : "The restored WAL has no transaction after the start of the backup.");
        return null;
    }

    private CustomBootstrap MethodFor(StoredBackup backup, string fetch, RecoveryTarget target)
    {
        CustomBootstrap method = repository.RestoreMethodFor(RebuildFetcher.Purpose);
        string reset = string.Join('|', choice.Parameters.Keys).Replace(".", "[.]");
        return method with
        {
            Options = [.. method.Options, new("set", backup.Label), new("reset", reset)],
            RecoveryConf = ServerParameters.None.Add("restore_command", fetch).Add("recovery_target_timeline", $"{plan.Timeline}")
                .AddRange(target.Settings),
        };
    }
}
