using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Restores the newest backup into a scratch directory, and replays WAL to a known position.</summary>
/// <param name="settings">The live instance.</param>
/// <param name="markFile">Names the scratch directory while it exists, so that the next agent can remove it after a crash.</param>
public sealed class VerifyJob(PostgresSettings settings, string markFile)
{
    /// <summary>Returns the run with its result. The caller then calls <see cref="CleanUp"/>.</summary>
    /// <exception cref="IOException">The verification could not be completed, which says nothing about the backup.</exception>
    public async Task<BackupRun> RunAsync(
        BackupRun run, BackupJob job, BackupSettings backup, CustomBootstrap method, Action<string> log, CancellationToken cancellation)
    {
        CleanUp();
        PgBackRest? tool = settings.Repository is { } repository ? new(repository) { Limit = job.LimitOf("pgBackRest") } : null;
        job.Begin("checking the repository and the free space");
        IReadOnlyList<StoredBackup> stored = await RequireRepositoryAsync();
        var copy = new RestoredCopy(settings, CreateScratch(backup)) { Limit = job.LimitOf("the restore") };
        RestoreSite site = await copy.SurveyAsync(cancellation);
        if (RestoreRules.WhyNotBegun(site, method.Name, method.MapTablespaces, method.NoParams) is { } refusal)
            throw new IOException(refusal);
        (RecoveryPlan? plan, string? problem) = await copy.PlanAsync(
            RecoveryTarget.AtPosition(run.Target), ArchivedWal.TimelineOf(run.Segment), new Dictionary<TimelineId, DateTimeOffset>(), cancellation);
        if (plan is null) throw new IOException(problem);
        if (tool is not null)
        {
            // A fallback to an older backup would hide damage.
            plan = plan with { Repository = tool.Repository, Backups = [.. copy.CandidatesIn(stored, plan, new()).Take(1)] };
            if (plan.Backups.IsEmpty) return End(BackupVerdict.Unrestorable, $"no backup leads to timeline {plan.Path.Timeline}");
            // A rebuild would refuse this backup until the primary has written the description again.
            if (DescriptionFormat.WhyUnusable(plan.Backups[0]) is { } unusable) throw new IOException(unusable);
        }

        job.Begin($"restoring the newest backup, and replaying WAL to {run.Target}");
        long startedMs = BootClock.NowMs;
        plan = plan with { Archived = new(run.Segment, run.Target) };
        if (await copy.MakeAsync(method, plan, RecoveryReport.To(log), cancellation) is { } failure)
        {
            log($"{failure.Message}\n{DurableFile.Tail(copy.LogFile, 3000)}");
            if (failure == RecoveryFailure.NoSpace)
                throw new IOException("the disk was about to fill up; free up space, or set backup.verify_directory");
            // An unreachable repository also looks like a missing file.
            await RequireRepositoryAsync();
            string cause = tool?.Mask(failure.Message) ?? $"the cause is in the agent's log on {settings.Name}";
            if (failure.Fault == RecoveryFault.NotChecked) throw new IOException(cause);
            BackupRun ended = End(BackupVerdict.Unrestorable, cause, failure.Segment ?? copy.LastSegment);
            return failure.Fault == RecoveryFault.Damage ? ended : ended with { Finding = null };
        }
        job.Begin("searching the copy for missing relation files");
        RelationFiles files = await RelationFiles.CheckAsync(copy.Note!.Sockets, settings, cancellation);
        if (files.Damage is { } missing) return End(BackupVerdict.Incomplete, $"the restored copy lacks {missing}");
        if (files.IsUnfinished) throw new IOException($"the copy was restored{files.Remark}");
        string result = $"restored {(plan.Backups is [var used] ? used.Label + " " : "")}and replayed to {run.Target} in {TimeText.Span(BootClock.NowMs - startedMs)}";
        if (copy.LastTransaction is { } last) result += $"; the last transaction is from {last}";
        BackupRun restored = End(BackupVerdict.Complete, result + files.Remark);
        if (backup.VerifyCommand is not { } check) return restored;
        try
        {
            // The command is idle while the server works for it, so it has no limit.
            await job.RunCommandAsync("backup.verify_command", check, job.Connection(new(copy.Note!.Sockets, settings.Port), copy.DataDir),
                ProgressLimit.OfCommand("backup.verify_command", null), cancellation);
            return restored;
        }
        catch (IOException error)
        {
            // Only a failed run without a finding counts as not checked, and is repeated.
            return restored with
            {
                Status = BackupStatus.Failed,
                Detail = ErrorText.Of(error),
                Finding = restored.Finding ?? BackupFinding.RecoveredByScript,
            };
        }

        BackupRun End(BackupVerdict verdict, string detail, string? segment = null) => run with
        {
            Status = verdict == BackupVerdict.Complete ? BackupStatus.Succeeded : BackupStatus.Unrestorable,
            Detail = detail,
            Finding = plan.Backups is [var verified]
                ? new(verified.Label, verdict)
                {
                    Segment = segment,
                    Replayed = verdict == BackupVerdict.Unrestorable ? null
                        : ReplayedWal.UpTo(
                            plan.Path.Needed(verified.First.First, verified.SegmentBytes), run.Target, verified.SegmentBytes),
                }
                : null,
        };

        async Task<IReadOnlyList<StoredBackup>> RequireRepositoryAsync()
        {
            if (tool is null) return [];
            RepositoryContents contents = await tool.ReadAsync(cancellation);
            return contents.Exists ? contents.Backups : throw new IOException(ArchiveAudit.NoStanza(settings.Repository!));
        }
    }

    /// <summary>Stops and deletes the copy, if there is one.</summary>
    /// <exception cref="IOException">The copy remains.</exception>
    public void CleanUp()
    {
        if (DurableFile.ReadOrNull(markFile) is not { } scratch) return;
        if (new RestoredCopy(settings, scratch) is { Note: not null } copy && copy.Remove() is { } left) throw new IOException(left);
        if (!LiveData.TryDelete(scratch, settings.DataDir)) throw new IOException($"{scratch} was not deleted, because the live data leads into it");
        DurableFile.Delete(markFile);
    }

    private string CreateScratch(BackupSettings backup)
    {
        string data = Libc.RealPath(settings.DataDir) ?? settings.DataDir, parent = backup.VerifyDirectory ?? Path.GetDirectoryName(data)!;
        string[] live = [data, .. Directory.GetFileSystemEntries(Path.Combine(data, "pg_tblspc"))];
        string? problem = !Directory.Exists(parent) ? "it does not exist"
            : live.Any(part => LiveData.Contains(part, parent)) ? "it is part of the live data"
            : DirectoryAccess.WhyNotWritten(parent);
        if (problem is not null) throw new IOException($"{parent} cannot hold the copy: {problem}; set backup.verify_directory to another directory");
        string scratch = Path.Combine(Libc.RealPath(parent)!, $"{Path.GetFileName(data)}.verify-{Guid.NewGuid():N}");
        StateDirectory.Create(Path.GetDirectoryName(markFile)!);
        DurableFile.Write(markFile, scratch);
        StateDirectory.Create(scratch);
        return scratch;
    }
}
