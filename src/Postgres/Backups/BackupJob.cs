using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>A new backup in the cluster's repository.</summary>
/// <param name="Backup">The backup.</param>
/// <param name="Finding">The verdict; null if the primary's files could not all be checked.</param>
/// <param name="Remarks">The end of the run's description.</param>
public sealed record TakenBackup(StoredBackup Backup, BackupFinding? Finding, string Remarks);

/// <summary>The steps of a backup on the primary. A failure is an exception with a public message.</summary>
/// <param name="settings">The instance.</param>
/// <param name="backup">The cluster's settings.</param>
/// <param name="progress">Receives the current step, which is public.</param>
/// <param name="log">Receives the output of users' commands, which can contain credentials.</param>
public sealed partial class BackupJob(PostgresSettings settings, BackupSettings backup, Action<string> progress, Action<string> log)
{
    private volatile string step = "";

    /// <summary>Kills the programs that a crashed agent has left running.</summary>
    public static void KillLeftovers(PostgresSettings settings)
    {
        new WriterMark(MarkOf(settings)).Kill();
        new WriterMark(AnnotateMarkOf(settings)).Kill();
    }

    /// <summary>The mark of an update of annotations. That update can run beside a verification, so it has its own mark.</summary>
    public static string AnnotateMarkOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "annotate");

    /// <summary>Takes a backup. The result is null if the user's command has taken it.</summary>
    /// <param name="run">The run.</param>
    /// <param name="describe">Describes the cluster, for the backup to record.</param>
    /// <param name="findings">The findings of earlier runs. The backup records the failed verifications.</param>
    /// <param name="survey">Reads the repository, and reports its problems.</param>
    /// <param name="cancellation">Kills the work.</param>
    public async Task<TakenBackup?> TakeAsync(
        BackupRun run, Func<ClusterDescription> describe, ImmutableArray<BackupFinding>? findings,
        Func<PgBackRest, Task<RepositorySurvey>> survey, CancellationToken cancellation)
    {
        using var login = new ToolLogin(settings, purpose: "backup");
        PostgresAddress address = LocalServer.RunningAddress(settings, settings.Superuser);
        bool isFull = run.Kind == BackupKind.Full;
        string type = isFull ? "full" : "diff";
        Dictionary<string, string> variables = new(login.Environment.Concat(Connection(address, settings.DataDir))) { ["BACKUP_TYPE"] = type };
        if (settings.Repository is not { } repository)
        {
            await RunCommandAsync("backup.command", backup.Command!, variables, LimitOf("backup.command"), cancellation);
            return null;
        }
        var tool = new PgBackRest(repository) { Limit = LimitOf("pgBackRest") };
        Begin($"reading the repository {repository.Location}");
        RepositorySurvey before = await survey(tool);
        if (!before.Contents.Exists) throw new IOException(ArchiveAudit.NoStanza(repository));
        // pgBackRest bases a differential backup on the last full backup, even if another cluster has taken that one.
        bool lacksBase = !isFull && before.Contents.Backups.LastOrDefault(static one => one.IsFull) is { } basis && !before.Own.Contains(basis);
        if (lacksBase) (isFull, type) = (true, "full");
        bool isExtra = before.Contents.Backups.Count > 0 && (lacksBase || run.Cause is not (BackupCause.Schedule or BackupCause.Operator));
        await ArchiveAsync(cancellation);
        if (isFull) await ArchiveHistoriesAsync(tool, repository, cancellation);

        // Without this check, backups of a damaged primary could replace all good backups before the next verification.
        RelationFiles files = await SearchMissingFilesAsync(cancellation);

        if (LabelClock.ZoneFor(await ListLabelsAsync(tool, cancellation), DateTimeOffset.Now) is { } zone) variables["TZ"] = zone;

        Begin("waiting for a checkpoint");
        Dictionary<string, string> annotations = new()
        {
            [RepositoryContents.MemberKey] = $"{settings.Name}",
            [RepositoryContents.SegmentKey] = $"{ParameterTranslation.SegmentBytesOf(settings.DataDir)}",
        };
        if (isExtra) annotations[RepositoryContents.ExtraKey] = NameText.Words(run.Cause);
        if (files.Damage is { } missing) annotations[RepositoryContents.MissingKey] = Encode(missing);
        if (before.Path.LastRebuild?.Began is { } rebuilt)
            annotations[RepositoryContents.RebuiltKey] = $"{rebuilt.ToUnixTimeSeconds()}";
        if (DamageRules.Unrestorable(before.Contents.Backups, findings) is [_, ..] damaged)
            annotations[RepositoryContents.UnrestorableKey] = string.Join(',', damaged);
        // A backup without a description is better than none. The background update then fails too, and reports that.
        Dictionary<string, string> described = new(annotations.Concat(DescriptionFormat.Write(describe())));
        string? undescribed = tool.WhyTooLarge(described);
        using var file = new AnnotationFile(repository, "backup", undescribed is null ? described : annotations);
        ChildSpec spec = tool.Spec(
        [
            $"--type={type}", $"--pg1-port={address.Port}", $"--pg1-database={settings.Database}",
            "--no-expire-auto", $"--repo1-retention-full={BackupSettings.LargestRetention}",
            file.Option, "--log-level-console=detail", "backup",
        ]);
        await tool.RunAsync(spec with { Environment = variables, WritesTo = MarkOf(settings) }, line =>
        {
            if (Percentage().Match(line) is { Success: true, Value: var percent })
                Begin(percent == "100" ? "archiving the last WAL" : $"copied {percent} %");
        }, cancellation);
        if ((await survey(tool)).Own is not [var newest, ..]) throw new IOException("the repository does not list the new backup");
        // A backup can take hours, and pgBackRest takes a file that disappears meanwhile for that of a dropped table.
        if (files.Damage is null && await SearchMissingFilesAsync(cancellation) is { Damage: not null } later) files = later;
        BackupVerdict? verdict = files.Damage is not null ? BackupVerdict.Incomplete
            : newest.HasPageErrors ? BackupVerdict.InvalidPages
            : files.NotChecked.Count == 0 ? BackupVerdict.Complete
            : null;
        return new(newest, verdict is { } known ? new(newest.Label, known) : null,
            files.Remark + (newest.Damage is { } damage ? $". Warning: the backup {damage}; see 'patroni-raft backup list'" : "")
                + (undescribed is null ? "" : $". Warning: the backup lacks the settings for a rebuild, because {undescribed}"));
    }

    private Task<RelationFiles> SearchMissingFilesAsync(CancellationToken cancellation)
    {
        Begin("searching for missing relation files");
        return RelationFiles.CheckAsync(settings, cancellation);
    }

    /// <summary>A recovery to a time needs a later commit, which an idle cluster would lack.</summary>
    public async Task ArchiveFirstCommitAsync(StoredBackup newest, CancellationToken cancellation)
    {
        Begin("archiving the first commit after the backup");
        double remainingMs = (newest.EarliestTarget - DateTimeOffset.UtcNow).TotalMilliseconds;
        await Task.Delay(TimeSpan.FromMilliseconds(Math.Clamp(remainingMs, 0, 1000) + 10), cancellation);
        await ArchiveAudit.ArchiveCommitAsync(settings, cancellation);
    }

    /// <summary>Archives all WAL up to now. Returns a position before the last record, and the last segment.</summary>
    public async Task<(Lsn Target, string Segment)> ArchiveAsync(CancellationToken cancellation)
    {
        Begin("waiting for the current WAL to be archived");
        await using LocalServer server = LocalServer.Of(settings, null);
        Lsn target = Lsn.Parse((await server.ScalarAsync("SELECT pg_catalog.pg_current_wal_insert_lsn()::text", cancellation))!);
        (ArchivedWal? wal, string? problem) = await new RestoredCopy(settings) { Limit = LimitOf("archive_command") }.ArchiveAsync(cancellation);
        if (problem is not null) throw new IOException($"{problem}, and check that the repository is writable and has free space");
        return (target, wal?.Segment ?? throw new IOException($"archive_mode is off; turn it on, and run 'patroni-raft restart {settings.Scope} --rolling'"));
    }

    /// <summary>Reports the next step.</summary>
    public void Begin(string next) => progress(step = next);

    /// <summary>Another tool may wait for a server whose work cannot be seen from here, so it has no default limit.</summary>
    public ProgressLimit LimitOf(string name) => new(name, backup.StallTimeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms)
        : settings.Repository is null ? ProgressLimit.CommandStandstill : TimeSpan.FromMinutes(30))
    { Report = stall => progress(stall.Length > 0 ? $"{step}; {stall}" : step) };

    internal Dictionary<string, string> Connection(PostgresAddress address, string dataDir) => new()
    {
        ["PGHOST"] = address.Host, ["PGPORT"] = $"{address.Port}", ["PGUSER"] = settings.Superuser.Username,
        ["PGDATABASE"] = settings.Database, ["PGDATA"] = dataDir,
    };

    internal async Task RunCommandAsync(string key, string command, Dictionary<string, string> variables, ProgressLimit limit, CancellationToken cancellation)
    {
        if (ShellWords.Split(command) is not [var file, .. var arguments]) throw new IOException($"{key} has an unclosed quote");
        Begin($"running {key}");
        // Debian has programs such as pg_amcheck only in the directory of their version.
        if (!file.Contains('/') && settings.Binary(file) is ['/', ..] own && File.Exists(own)) file = own;
        ChildSpec spec = ChildSpec.OfUser(file, arguments) with { Environment = variables, Progress = limit, WritesTo = MarkOf(settings) };
        ToolResult result = await Tool.RunAsync(spec, onLine: log, cancellation: cancellation);
        cancellation.ThrowIfCancellationRequested();
        if (!result.IsSuccess) throw new IOException($"{key} failed: {result.Error ?? $"{result.Exit}; its output is in the agent's log on {settings.Name}"}");
    }

    /// <summary>pgBackRest also compares a new label with the last year of its history of deleted backups.</summary>
    private static async Task<string[]> ListLabelsAsync(PgBackRest tool, CancellationToken cancellation)
    {
        const string History = "backup.history";
        string? year = (await tool.ListBackupsAsync(cancellation, History)).Where(static name => name.All(char.IsAsciiDigit)).Max();
        string[] former = year is null ? [] : await tool.ListBackupsAsync(cancellation, $"{History}/{year}");
        return [.. await tool.ListBackupsAsync(cancellation), .. former];
    }

    private static string Encode(string annotation) => Convert.ToBase64String(Encoding.UTF8.GetBytes(annotation));

    /// <summary>The mark differs from the data directory's, so that no stop of PostgreSQL waits for a backup.</summary>
    private static string MarkOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "backup");

    /// <summary>PostgreSQL archives a history file only once, so a new repository lacks those of earlier timelines.</summary>
    private async Task ArchiveHistoriesAsync(PgBackRest tool, BackupRepository repository, CancellationToken cancellation)
    {
        string scratch = Path.Combine(repository.Home, "history");
        foreach (string file in Directory.GetFiles(Path.Combine(settings.DataDir, "pg_wal"), "*.history"))
        {
            ToolResult found = await Tool.RunAsync(tool.Spec(["archive-get", Path.GetFileName(file), scratch]), cancellation: cancellation);
            if (found.Exit?.Code == 1) await tool.RunAsync(["--no-archive-async", "archive-push", file], cancellation);
        }
        File.Delete(scratch);
    }

    [GeneratedRegex(@"(?<=, )\d+(?=(\.\d+)?%\))")]
    private static partial Regex Percentage();
}
