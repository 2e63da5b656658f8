using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <content>Fills the copy and recovers it.</content>
public sealed partial class RestoredCopy
{
    internal const string Automatic = "postgresql.auto.conf", NoSpace = "the restore was stopped, because the disk was "
        + "about to fill up; free up space and run the restore again";
    private const string CurrentSegment = "SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())";

    private int? methodStatus;

    /// <summary>The WAL segment at which the last recovery has ended; null if no recovery has begun.</summary>
    internal string? LastSegment => RestoreCommand.LastNeeded(DurableFile.ReadOrNull(RequestsFile));

    private string RequestsFile => Path.Combine(Place, "wal-requests");

    /// <summary>
    /// Fills the copy by the user's command, recovers it to the target and leaves its PostgreSQL running; returns why that failed. Whatever was restored
    /// before is removed first. Backup tools choose by time alone, so when a backup cannot lead to the target, the command is asked for the one before it.
    /// </summary>
    /// <param name="method">The command and its recovery settings.</param>
    /// <param name="plan">The target and the timeline.</param>
    /// <param name="tell">Gets each line that the command writes, and why an earlier backup is tried.</param>
    /// <param name="cancellation">Kills what runs.</param>
    public async Task<string?> MakeAsync(CustomBootstrap method, RecoveryPlan plan, Action<string> tell, CancellationToken cancellation)
    {
        (string Why, DateTimeOffset Time)? rejected = null;
        while (true)
        {
            if (await RestoreBackupAsync(method, plan, tell, cancellation) is { } unfilled)
            {
                if (plan.Backups.Length < 2 || !BackupRepository.IsDamage(methodStatus))
                    return rejected is { Why: var why } ? $"{why}. No earlier backup could be restored: {unfilled}" : unfilled;
                ImmutableArray<StoredBackup> rest = RecoveryPlanner.AfterDamage(plan.Backups);
                tell($"The backup {plan.Backups[0].Label} is damaged. Trying the backup {rest[0].Label} ...");
                plan = plan with { Backups = rest };
                continue;
            }
            if (WhyOtherVersion(DataDirectory.ReadMajorVersion(DataDir, out _)) is { } other) return other;
            (ControlData? backup, string? error) = await ReadAsync(cancellation);
            if (backup is null) return error;
            DateTimeOffset time = BackupTime();
            if (plan.Backups.IsEmpty && rejected is { } last && time >= last.Time)
                return $"{last.Why}. bootstrap.{method.Name} restored no earlier backup: its command must choose the backup by --target-time";
            string? problem = $"the backup of {RecoveryTarget.At(time)} (timeline {backup.CheckpointTimeline}, checkpoint {backup.CheckpointLocation}) is not "
                + $"in the history of timeline {plan.Path.Timeline}{(plan.Target.IsPosition ? $" before {plan.Target}" : "")}";
            if (plan.CanStartFrom(backup.CheckpointTimeline, backup.CheckpointLocation))
            {
                problem = await RecoverBackupAsync(method, plan, backup, cancellation);
                if (problem is null && await FindEarlierStopAsync(plan, backup, cancellation) is var (unusable, stop))
                {
                    tell(EarlierStop.Announce(unusable, stop));
                    plan = plan with { Stop = stop };
                    continue;
                }
                // Only the WAL knows where a restore point is. One that does not follow this backup may precede it.
                if (problem is null || plan.Target.Time is not null || plan.Target.IsPosition || plan.Target == RecoveryTarget.Latest || Note is not { } note
                    || !Check(note).ReachedEndOfArchive) return problem;
            }
            if (plan.Backups.Length == 1) return problem;
            tell($"The backup of {RecoveryTarget.At(time)} cannot be recovered to {plan.Target} on timeline "
                + $"{plan.Path.Timeline}. Trying the backup before it ...");
            rejected = (problem, time);
            plan = plan with { BackupBefore = time, Backups = [.. plan.Backups.Skip(1)] };
        }
    }

    /// <summary>Why a backup of a major version cannot be recovered here, or null.</summary>
    public string? WhyOtherVersion(int? major) => major is null || major == DataDirectory.ReadMajorVersion(inUse, out _) ? null
        : $"the backup for that target is of PostgreSQL {major}, which the cluster no longer runs. Restore it into a new cluster (see docs/restore.md)";

    private async Task<string?> RestoreBackupAsync(CustomBootstrap method, RecoveryPlan plan, Action<string> tell, CancellationToken cancellation)
    {
        methodStatus = null;
        if (Remove() is { } left) return left;
        if (PartsOutside().FirstOrDefault(Path.Exists) is { } stranger) return $"{stranger} already exists and was not "
            + "created by patroni-raft; move it elsewhere";
        StateDirectory.Create(Place);
        Directory.CreateDirectory(DataDir, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        Write(new(plan.Target) { Begun = DateTimeOffset.UtcNow });
        if (method.MapTablespaces && await PrepareTablespacesAsync(cancellation) is { } unprepared) return unprepared;
        return await FillAsync(method, plan, tell, cancellation);
    }

    private async Task<string?> RecoverBackupAsync(CustomBootstrap method, RecoveryPlan plan, ControlData backup, CancellationToken cancellation)
    {
        if (Note is not { } note) return "the restore was cancelled";
        if (WhyWalIsElsewhere(method.Name) is { } elsewhere) return elsewhere;
        if (method.MapTablespaces && ArrangeTablespaces(method.Name) is { } astray) return astray;
        AddHistories();
        RemoveTraces();
        string automatic = Path.Combine(DataDir, Automatic);
        string? restore = method.RecoveryConf.GetValueOrDefault("restore_command") ?? RestoreCommandIn(DurableFile.ReadOrNull(automatic))
            ?? RestoreCommand.Of(settings);
        if (restore is null)
            return $"cannot fetch WAL from the archive: set restore_command in bootstrap.{method.Name}.recovery_conf or "
                + "postgresql.recovery_conf";
        // What was set there at the time of the backup is for a server that others use.
        DurableFile.Write(automatic, "");
        TimelineId timeline = await ChooseTimelineAsync(plan, backup, restore, cancellation);
        ArchivedWal? archived = plan.Archived is { } wal && ArchivedWal.TimelineOf(wal.Segment) == timeline ? wal : null;
        note = note with { RestoreCommand = restore, IsFilled = true, Timeline = timeline, Archived = archived, Stop = plan.Stop };
        Write(note);
        return await RecoverAsync(note, cancellation);
    }

    /// <summary>Starts the copy's PostgreSQL, if it does not run, and waits until it has come to the target; returns why it does not.</summary>
    public async Task<string?> RecoverAsync(RestoreNote note, CancellationToken cancellation)
    {
        (ControlData? control, string? error) = await ReadAsync(cancellation);
        if (control is null) return error;
        Postmaster? postmaster = Controller.Adopt();
        if (postmaster is null)
        {
            if (Controller.VerifyStopped(out InstanceProcesses others) is null) return $"{DataDir} is in use: {others}";
            RemoveSockets(note);
            // PostgreSQL keeps the signal file until it is promoted. After that, the copy has left the timeline that recovery would follow.
            if (note.Sockets.Length == 0) SignalFiles.RequestRecovery(DataDir);
            if (SignalFiles.HasRecovery(DataDir)) File.Delete(RequestsFile);
            // Whoever was told to take it must not take it while it is in use.
            note = note with { Sockets = Bootstrap.PrivateDirectory(), KeptAt = "" };
            Write(note);
            PermitLinks(scratch is null && TablespacesOf(inUse).IsEmpty);
            LaunchResult launch = Controller.Launch(new(LaunchMode.Private, Epoch.None, Options(note, control)));
            if (launch is not LaunchResult.Launched launched) return ((LaunchResult.Refused)launch).Reason;
            postmaster = launched.Postmaster;
        }
        DriveInfo[] disks = Disks();
        using ProgressMonitor? monitor = Limit is null ? null : ProgressMonitor.OfServer(postmaster, Limit);
        while (!postmaster.HasExited)
        {
            if (monitor is { Hung.IsCancellationRequested: true }) throw new IOException($"{Limit!.Failure}; check whether restore_command hangs");
            if (IsAnyFull(disks))
            {
                Controller.Fence(FenceLimit);
                return NoSpace;
            }
            // Every login before the promotion is refused, and would bury the messages of restore_command in the log.
            if (PostmasterPidFile.Read(DataDir) is { State: PostmasterState.Ready } && await AskAsync(note, CurrentSegment, cancellation) is { } segment)
                return WhyIncomplete(note, ArchivedWal.TimelineOf(segment), control);
            await Task.WhenAny(postmaster.Exited, Task.Delay(Look, cancellation));
            cancellation.ThrowIfCancellationRequested();
        }
        return await Controller.WaitReadyAsync(postmaster, TimeSpan.Zero, cancellation) is StartProgress.Exited { GaveUp: true } exited
            ? WhyNoLink(exited.LastLogLines, note.Target) ?? Check(note).WhyStopped() ?? exited.Why
            : $"PostgreSQL exited during recovery: see {LogFile}";
    }

    private RecoveryCheck Check(RestoreNote note) => new(note, RestoreCommand.ParseFailures(DurableFile.ReadOrNull(RequestsFile)));

    private string? WhyIncomplete(RestoreNote note, TimelineId promoted, ControlData control) =>
        TimelineHistory.Parse(promoted, DurableFile.ReadOrNull(HistoryFile(promoted)) ?? "") is { Ancestors: [.., var fork] }
            ? Check(note).WhyIncomplete(fork.SwitchPoint, control.MajorVersion)
            : $"the end of the recovery is unknown, because {HistoryFile(promoted)} is missing or damaged. Run the restore again";

    private async Task<string?> FillAsync(CustomBootstrap method, RecoveryPlan plan, Action<string> tell, CancellationToken cancellation)
    {
        string?[] arguments = [.. plan.Arguments, method.MapTablespaces ? $"--tablespaces={Entries}" : null];
        (ChildSpec? spec, string? error) = Bootstrap.CommandOf(method, settings.Scope, DataDir, arguments.OfType<string>());
        if (spec is null) return error;
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        // The operator's own directory may hold the live data, which a relative path in the command would overwrite.
        Task<ToolResult> run = Tool.RunAsync(spec with { WorkingDirectory = DataDir, Progress = Limit }, onLine: tell, cancellation: stop.Token);
        DriveInfo[] disks = Disks();
        bool isFull = false;
        while (await Task.WhenAny(run, Task.Delay(Look, CancellationToken.None)) != run)
            if (!isFull && IsAnyFull(disks))
            {
                isFull = true;
                await stop.CancelAsync();
            }
        ToolResult result = await run;
        cancellation.ThrowIfCancellationRequested();
        if (result.TimedOut) throw new IOException($"{result.Error}; check whether the repository responds");
        if (!isFull) methodStatus = result.Exit?.Code;
        return isFull ? NoSpace : result.IsSuccess ? null : $"bootstrap.{method.Name} failed: {result.Describe()}";
    }

    /// <summary>The timelines that the cluster knows: the new one must be none of them, and the archive may not have the last yet.</summary>
    private void AddHistories()
    {
        foreach (string history in Directory.EnumerateFiles(Path.Combine(inUse, "pg_wal"), "*.history"))
            File.Copy(history, Path.Combine(DataDir, "pg_wal", Path.GetFileName(history)), overwrite: true);
    }

    /// <summary>What some tools copy along: slots, which would keep WAL for consumers of the past, and the sign of life of the node that was copied.</summary>
    private void RemoveTraces()
    {
        string sign = Path.Combine(DataDir, OwnerFile.RelativePath), slots = Path.Combine(DataDir, "pg_replslot");
        if (File.Exists(sign)) File.Delete(sign);
        if (!Directory.Exists(slots)) return;
        foreach (string slot in Directory.GetDirectories(slots)) Directory.Delete(slot, recursive: true);
    }

    private ImmutableArray<string> Options(RestoreNote note, ControlData control)
    {
        string configuration = Path.Combine(note.Sockets, "postgresql.conf"), hba = Path.Combine(note.Sockets, "pg_hba.conf");
        DurableFile.Write(configuration, RestoreParameters.Render(settings, control));
        DurableFile.Write(hba, "local all all trust\n");
        var limits = EnforcedParameters.ForStart(settings, LaunchMode.Standby, control.Limits, control.MajorVersion);
        List<KeyValuePair<string, string>> options =
        [
            new("config_file", configuration), new("hba_file", hba), new("listen_addresses", ""), new("unix_socket_directories", note.Sockets),
            new("unix_socket_permissions", "0700"),
            new("port", settings.Port.ToString(CultureInfo.InvariantCulture)), new("cluster_name", $"{settings.Scope} restored"),
            // Nobody but people sees it, and the archive is that of the cluster.
            new("archive_mode", "off"), new("restore_command", RestoreCommand.Recording(note.RestoreCommand, RequestsFile)),
            new("recovery_target_timeline", note.Timeline.IsKnown ? note.Timeline.ToString() : "latest"),
            .. new[] { "max_connections", "max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction" }.Select(
                name => new KeyValuePair<string, string>(name, limits[name])),
        ];
        options.AddRange((note.Stop is { } stop ? RecoveryTarget.AtPosition(stop) : note.Target).Settings);
        return [.. options.Select(static option => $"--{option.Key}={option.Value}"), .. ServerConfiguration.RecoveryOptions];
    }

    /// <summary>What a backup tool wrote for the recovery.</summary>
    internal static string? RestoreCommandIn(string? text) =>
        text?.Split('\n').LastOrDefault(static line => line.StartsWith("restore_command", StringComparison.Ordinal)) is { } found
            && found.IndexOf('\'') is > 0 and var begin && found.LastIndexOf('\'') > begin
            ? found[(begin + 1)..found.LastIndexOf('\'')].Replace("''", "'")
            : null;
}
