using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Backups;

/// <summary>Starts the runs that <see cref="BackupRules"/> finds due, and executes those that this member owns. The HA loop never waits for it.</summary>
public sealed partial class BackupManager
{
    private const long AuditEveryMs = 900_000, InstallEveryMs = 10_000, SettleMs = 600_000, DoubtMs = 5_000;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1), LogLimit = TimeSpan.FromSeconds(5), FetchLimit = TimeSpan.FromSeconds(20);

    private readonly ConfigurationStore configuration;
    private readonly ReplicatedCluster cluster;
    private readonly Proposer proposer;
    private readonly Func<bool> isPrimary;
    private readonly ILogger log;
    private volatile string progress = "";
    private volatile bool isSurveyDue;
    private (string? Repository, long AtMs) installed;
    private Task auditing = Task.CompletedTask;
    private long auditedMs = BootClock.NowMs;
    private (string?, long?, TimelineId?) surveyed;

    internal BackupManager(ConfigurationStore configuration, ReplicatedCluster cluster, Proposer proposer, RepositoryManager repositories,
        BackgroundJobs jobs, Func<bool> isPrimary, ILogger log)
    {
        (this.configuration, this.cluster, this.proposer, Repositories, this.isPrimary, this.log) =
            (configuration, cluster, proposer, repositories, isPrimary, log);
        Monitor = new(configuration, cluster, repositories, jobs);
    }

    /// <summary>What this member knows about the repository and the archiver while it is the primary.</summary>
    public BackupMonitor Monitor { get; }

    /// <summary>The member's repositories.</summary>
    public RepositoryManager Repositories { get; }

    private ClusterState State => cluster.Current.State;

    private NodeName Self => configuration.Current.Name;

    private VerifyJob Verification => new(Repositories.Settings, Path.Combine(Repositories.Named("").Home, "scratch"));

    /// <summary>For <c>doctor</c>: why this member could not restore from the archive, or null.</summary>
    public async Task<string?> CheckAsync(CancellationToken cancellation) =>
        await AuditAsync(readsAllWal: false, cancellation) is { } gap
            ? $"{gap}; the primary takes a full backup, which 'patroni-raft backup list' shows"
        : isPrimary() ? await ArchiveAudit.WhyNotFetchedAsync(Repositories.Settings, FetchLimit, cancellation)
        : null;

    /// <summary>For <c>backup list</c>: reads the whole repository again.</summary>
    /// <exception cref="IOException">This member is not the primary, or the repository cannot be read.</exception>
    public async Task RefreshAsync(CancellationToken cancellation)
    {
        PgBackRest tool = await Repositories.InstallAsync(RequireRepository(), cancellation);
        await Monitor.SurveyAsync(tool, readsAllWal: true, cancellation);
    }

    /// <summary>For <c>backup expire</c>: deletes old backups with their WAL, and returns their labels.</summary>
    /// <param name="keep">The number of full backups to keep; null for the configured retention.</param>
    /// <param name="releasesClean">Whether the last backup without invalid page checksums may expire.</param>
    /// <param name="cancellation">Kills pgBackRest.</param>
    /// <exception cref="IOException">The expiry was refused, or has failed.</exception>
    public async Task<string[]> ExpireAsync(int? keep, bool releasesClean, CancellationToken cancellation)
    {
        BackupRepository repository = RequireRepository();
        if (State.Backups?.Open is { } run)
            throw new IOException($"a {run.Title} is running; wait for it, or run 'patroni-raft backup cancel'");
        PgBackRest tool = await Repositories.InstallAsync(repository, cancellation);
        RepositorySurvey survey = await Monitor.SurveyAsync(tool, readsAllWal: false, cancellation);
        if (survey.DescribeRival(repository) is { } rival)
            throw new IOException($"{rival}, and an expiry could delete WAL that is needed; {BackupMonitor.LeaveRepository}");
        IReadOnlyList<StoredBackup> before = survey.Contents.Backups;
        long kept = keep ?? RetentionRules.Configured(State.Settings.Backup, before, DateTimeOffset.UtcNow);
        try
        {
            IReadOnlyList<StoredBackup> after = await BackupExpiry.RunAsync(tool, before, kept, releasesClean, cancellation);
            return [.. before.Select(static backup => backup.Label).Except(after.Select(static backup => backup.Label))];
        }
        finally
        {
            isSurveyDue = true;
        }
    }

    private BackupRepository RequireRepository() => Repositories.Settings.Repository is not { } repository
        ? throw new IOException("the cluster has no repository; run 'patroni-raft backup setup'")
        : isPrimary() ? repository : throw new IOException($"{Self} is not the primary; repeat the command");

    internal async Task RunAsync(CancellationToken cancellation)
    {
        bool isClean = false;
        for (string reported = ""; !cancellation.IsCancellationRequested;)
        {
            BackupState? seen = State.Backups;
            try
            {
                if (!isClean)
                {
                    isClean = true;
                    if (Directory.Exists(Repositories.Named("").Home)) BackupJob.KillLeftovers(Repositories.Settings);
                    Verification.CleanUp();
                }
                if (seen is not null && await cluster.CatchUpAsync(Interval, cancellation)) await StepAsync(cancellation);
            }
            catch (Exception error) when (!cancellation.IsCancellationRequested)
            {
                if (ErrorText.Of(error) != reported) LogFailure(reported = ErrorText.Of(error));
            }
            await cluster.WaitForAsync(state => !ReferenceEquals(state.Backups, seen), seen is null ? TimeSpan.FromHours(1) : Interval, cancellation);
        }
    }

    private async Task StepAsync(CancellationToken cancellation)
    {
        string? name = State.Settings.Backup.Repository;
        if (name is not null && (name != installed.Repository || BootClock.NowMs - installed.AtMs > InstallEveryMs))
        {
            installed = (name, BootClock.NowMs);
            BackupRepository repository = Repositories.Named(name);
            await Repositories.InstallAsync(repository, cancellation);
            // A fixed name for operators who run pgBackRest themselves.
            DurableFile.WriteIfChanged(Path.Combine(repository.Home, "pgbackrest.conf"), File.ReadAllText(repository.ConfigFile));
        }
        ClusterState state = State;
        if (state.Backups is not { } backups) return;
        if (backups.Open is { } run)
        {
            if (run.Owner != Self) return;
            if (run.Status == BackupStatus.Running)
            {
                BackupJob.KillLeftovers(Repositories.Settings);
                await ProposeAsync(backups, run with { Status = BackupStatus.Interrupted, Detail = "the agent restarted or lost its quorum" }, cancellation);
            }
            else if (await ProposeAsync(backups, run = run with { Status = BackupStatus.Running }, cancellation))
            {
                await SuperviseAsync(run, cancellation);
            }
        }
        else if (isPrimary() && BackupRules.Due(state, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()) is { } due)
        {
            await ProposeAsync(backups, due, cancellation);
        }
        else if (isPrimary() && name is not null && !state.IsStandbyCluster && auditing.IsCompleted)
        {
            // Only a backup, an expiry or a new primary makes it necessary to list the WAL from before the newest backup.
            (string?, long?, TimelineId?) subject = (name, backups.LastBackup?.Id, state.LatestPromotion?.Timeline);
            if (isSurveyDue || subject != surveyed)
            {
                (isSurveyDue, surveyed) = (false, subject);
                auditing = Logged(RefreshAsync(cancellation));
            }
            else if (BootClock.NowMs - auditedMs > AuditEveryMs)
            {
                auditedMs = BootClock.NowMs;
                auditing = Logged(AuditAsync(readsAllWal: Monitor.Status?.Window is null, cancellation));
            }
        }

        Task Logged(Task task) =>
            task.ContinueWith(ended => LogFailure(ErrorText.Of(ended.Exception!)), TaskContinuationOptions.OnlyOnFaulted);
    }

    /// <summary>Publishes the progress and the result, and kills the work when the run is no longer this member's.</summary>
    private async Task SuperviseAsync(BackupRun run, CancellationToken cancellation)
    {
        progress = run.Detail;
        long primaryMs = BootClock.NowMs;
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<BackupRun> work = Task.Run(() => WorkAsync(run, ending.Token), CancellationToken.None);
        while (!cancellation.IsCancellationRequested && State.Backups is { Open: { Status: BackupStatus.Running } open } backups
            && (open.Id, open.Owner) == (run.Id, Self))
        {
            // A primary that is cut off cannot learn that the run has ended. A moment of doubt must not waste hours of work.
            if (run.Target.IsValid || isPrimary()) primaryMs = BootClock.NowMs;
            else if (BootClock.NowMs - primaryMs > DoubtMs) await ending.CancelAsync();
            BackupRun? next = work.IsCompleted ? await work : progress != open.Detail ? open with { Detail = progress } : null;
            if (next is not null && await ProposeAsync(backups, next, cancellation) && next.Status != BackupStatus.Running) break;
            Task pause = Task.Delay(Interval, cancellation);
            await Task.WhenAny(work.IsCompleted ? pause : work, pause);
        }
        await ending.CancelAsync();
        // A process on a hung file system may not die, and must not keep the member from changing to another repository.
        await Task.WhenAny(work, Task.Delay(run.IsBackup ? LogLimit : TimeSpan.FromMilliseconds(SettleMs), CancellationToken.None));
    }

    private async Task<BackupRun> WorkAsync(BackupRun run, CancellationToken cancellation)
    {
        try
        {
            if (Repositories.Settings.Repository is { } repository) await Repositories.InstallAsync(repository, cancellation);
            await RemoveUnfinishedAsync(run);
            if (!run.Target.IsValid) await AwaitArchivingAsync(run, cancellation);
            var job = new BackupJob(Repositories.Settings, State.Settings.Backup, step => progress = step, LogOutput);
            if (run.IsBackup)
            {
                string result = await job.TakeAsync(
                    run, State.Config.Json, tool => Monitor.SurveyAsync(tool, readsAllWal: false, cancellation), cancellation);
                return run with { Status = BackupStatus.Succeeded, Detail = result };
            }
            if (run.Target.IsValid) return await VerifyAsync(run, job, cancellation);
            (Lsn target, string segment) = await job.ArchiveAsync(cancellation);
            return run with { Status = BackupStatus.Requested, Owner = BackupRules.Verifier(State, Self), Target = target, Segment = segment };
        }
        catch (Exception error)
        {
            await RemoveUnfinishedAsync(run);
            return cancellation.IsCancellationRequested || (!run.Target.IsValid && !isPrimary())
                ? run with { Status = BackupStatus.Interrupted, Detail = $"{Self} stopped running as the primary" }
                : run with { Status = BackupStatus.Failed, Detail = ErrorText.Of(error) };
        }
    }

    /// <summary>The remains of a backup can fill the repository, which stops archiving. A cancelled run cleans up too.</summary>
    private async Task RemoveUnfinishedAsync(BackupRun run)
    {
        if (!run.IsBackup || !isPrimary() || Repositories.Settings.Repository is not { } repository) return;
        using var limit = new CancellationTokenSource(FetchLimit);
        try
        {
            await UnfinishedBackups.RemoveAsync(repository, isPrimary, limit.Token);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            LogFailure($"the remains of failed backups may still be in {repository.Location}, and the next backup tries again: {ErrorText.Of(error)}");
        }
    }

    private async Task<BackupRun> VerifyAsync(BackupRun run, BackupJob job, CancellationToken cancellation)
    {
        CustomBootstrap method = Repositories.Settings.Repository?.RestoreMethodFor("verify") ?? configuration.Current.Bootstrap.RestoreMethod
            ?? throw new IOException($"the file of {Self} needs exactly one restore method under bootstrap; see docs/backup.md");
        VerifyJob verification = Verification;
        try
        {
            return await verification.RunAsync(run, job, State.Settings.Backup, method, LogOutput, cancellation);
        }
        finally
        {
            verification.CleanUp();
        }
    }

    /// <summary>Waits for the states in which a run would fail although nothing is broken.</summary>
    private async Task AwaitArchivingAsync(BackupRun run, CancellationToken cancellation)
    {
        for (long endMs = BootClock.NowMs + (State.Settings.Backup.StallTimeoutMs ?? SettleMs); ; await Task.Delay(Interval / 2, cancellation))
        {
            PostgresSettings settings = Repositories.Settings.In(isReplica: false);
            string? awaited = configuration.Current.Postgresql!.Upgrade.AwaitedHook is not null ? "the archive to be prepared for the new major version"
                : settings.Repository is not null && await ArchiveAudit.ShowAsync(settings, "archive_command", cancellation) != settings.Parameters["archive_command"]
                    ? "PostgreSQL to load the new archive_command"
                : BackupRules.AwaitsFormerWal(State, run) ? "the WAL of the former primary to be archived"
                : null;
            if (awaited is null) return;
            progress = $"waiting for {awaited}";
            if (BootClock.NowMs > endMs) throw new IOException($"gave up {progress}; 'patroni-raft list' shows the problems of the members");
        }
    }

    /// <summary>Records a gap in the repository, which leads to a full backup.</summary>
    private async Task<string?> AuditAsync(bool readsAllWal, CancellationToken cancellation)
    {
        ClusterState state = State;
        if (state.Backups is not { } backups || Repositories.Settings.Repository is not { } repository) return null;
        PgBackRest tool = await Repositories.InstallAsync(repository, cancellation);
        RepositorySurvey? survey = isPrimary() && !state.IsStandbyCluster ? await Monitor.SurveyAsync(tool, readsAllWal, cancellation) : null;
        if (survey is null || backups is not { FullDue: null, Open: null })
        {
            return (survey?.Contents ?? await tool.ReadAsync(cancellation)).Exists ? null
                : throw new IOException(ArchiveAudit.NoStanza(repository));
        }
        string? gap = await ArchiveAudit.FindGapAsync(repository, survey, state, cancellation);
        if (gap is not null)
            await ProposeAsync(backups, new(BackupKind.Audit, BackupCause.Schedule, Self, BackupStatus.Unrestorable) { Detail = gap }, cancellation);
        return gap;
    }

    private async Task<bool> ProposeAsync(BackupState seen, BackupRun run, CancellationToken cancellation)
    {
        try
        {
            var command = new RecordBackup(seen.Version, run with { Detail = Limits.Brief(run.Detail) });
            Outcome outcome = await proposer.ProposeAsync(proposer.NextId(), command, null, LogLimit, cancellation);
            return await cluster.WaitForAsync(state => state.AppliedIndex >= outcome.Index, LogLimit, cancellation) is not null && outcome.IsAccepted;
        }
        catch (Exception error) when (error is ClusterUnavailableException or OperationCanceledException)
        {
            return false;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Backup: {Reason}")]
    private partial void LogFailure(string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "Backup output: {Line}")]
    private partial void LogOutput(string line);
}
