using System.Collections.Immutable;
using System.Globalization;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <content>Fills the copy and recovers it.</content>
public sealed partial class RestoredCopy
{
    private const string Automatic = "postgresql.auto.conf", NoSpace = "the disk was about to fill up, which PostgreSQL needs to go on";

    /// <summary>
    /// Fills the copy by the user's command, recovers it to the target and leaves its PostgreSQL running; returns why that failed. Whatever was restored
    /// before is removed first.
    /// </summary>
    /// <param name="method">The command and its recovery settings.</param>
    /// <param name="target">How far.</param>
    /// <param name="tell">Gets each line that the command writes.</param>
    /// <param name="cancellation">Kills what runs.</param>
    public async Task<string?> MakeAsync(CustomBootstrap method, RecoveryTarget target, Action<string> tell, CancellationToken cancellation)
    {
        if (Remove() is { } left) return left;
        if (PartsOutside().FirstOrDefault(Path.Exists) is { } stranger) return $"{stranger} is there and was not made by this program: move it away";
        StateDirectory.Create(Place);
        Directory.CreateDirectory(DataDir, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var note = new RestoreNote(target) { Begun = DateTimeOffset.UtcNow };
        Write(note);
        if (method.MapTablespaces && await PrepareTablespacesAsync(cancellation) is { } unprepared) return unprepared;
        if (await FillAsync(method, target, tell, cancellation) is { } unfilled) return unfilled;
        (ControlData? control, string? error) = await ReadAsync(cancellation);
        if (control is null) return error;
        if (WhyWalIsElsewhere(method.Name) is { } elsewhere) return elsewhere;
        if (method.MapTablespaces && ArrangeTablespaces(method.Name) is { } astray) return astray;
        AddHistories();
        RemoveTraces();
        string automatic = Path.Combine(DataDir, Automatic);
        string? restore = method.RecoveryConf.GetValueOrDefault("restore_command") ?? RestoreCommandIn(DurableFile.ReadOrNull(automatic))
            ?? settings.RecoveryConf.GetValueOrDefault("restore_command");
        if (restore is null)
            return $"nothing says how WAL comes from the archive: set restore_command in bootstrap.{method.Name}.recovery_conf or postgresql.recovery_conf";
        // What was set there at the time of the backup is for a server that others use.
        DurableFile.Write(automatic, "");
        note = note with { RestoreCommand = restore, IsFilled = true };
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
            // Once it was promoted and stopped nothing is left to be recovered.
            if (note.Sockets.Length == 0 || control.State != ClusterRunState.ShutDown) SignalFiles.RequestRecovery(DataDir);
            // Whoever was told to take it must not take it while it is in use.
            note = note with { Sockets = Bootstrap.PrivateDirectory(), KeptAt = "" };
            Write(note);
            PermitLinks(TablespacesOf(inUse).IsEmpty);
            LaunchResult launch = Controller.Launch(new(LaunchMode.Private, Epoch.None, Options(note, control)));
            if (launch is not LaunchResult.Launched launched) return ((LaunchResult.Refused)launch).Reason;
            postmaster = launched.Postmaster;
        }
        DriveInfo[] disks = Disks();
        while (!postmaster.HasExited)
        {
            if (IsAnyFull(disks))
            {
                Controller.Fence(FenceLimit);
                return NoSpace;
            }
            if (await AskAsync(note, "SELECT pg_catalog.pg_is_in_recovery()", cancellation) == bool.FalseString) return null;
            await Task.WhenAny(postmaster.Exited, Task.Delay(Look, cancellation));
            cancellation.ThrowIfCancellationRequested();
        }
        return await Controller.WaitReadyAsync(postmaster, TimeSpan.Zero, cancellation) is StartProgress.Exited { GaveUp: true } exited
            ? WhyNoLink(exited.LastLogLines, note.Target) ?? exited.Why
            : $"PostgreSQL ended while it recovered: see {LogFile}";
    }

    private async Task<string?> FillAsync(CustomBootstrap method, RecoveryTarget target, Action<string> tell, CancellationToken cancellation)
    {
        string?[] arguments = [target.Argument, method.MapTablespaces ? $"--tablespaces={Entries}" : null];
        (ChildSpec? spec, string? error) = Bootstrap.CommandOf(method, settings.Scope, DataDir, arguments.OfType<string>());
        if (spec is null) return error;
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<ToolResult> run = Tool.RunAsync(spec, onLine: tell, cancellation: stop.Token);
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
        DurableFile.Write(configuration, "");
        DurableFile.Write(hba, "local all all trust\n");
        var limits = EnforcedParameters.ForStart(settings, LaunchMode.Standby, control.Limits);
        List<KeyValuePair<string, string>> options =
        [
            new("config_file", configuration), new("hba_file", hba), new("listen_addresses", ""), new("unix_socket_directories", note.Sockets),
            new("unix_socket_permissions", "0700"),
            new("port", settings.Port.ToString(CultureInfo.InvariantCulture)), new("cluster_name", $"{settings.Scope} restored"),
            // Nobody but people sees it, and the archive is that of the cluster.
            new("archive_mode", "off"), new("restore_command", note.RestoreCommand), new("recovery_target_timeline", "latest"),
            .. new[] { "max_connections", "max_worker_processes", "max_wal_senders", "max_prepared_transactions", "max_locks_per_transaction" }.Select(
                name => new KeyValuePair<string, string>(name, limits[name])),
        ];
        if (note.Target.Parameter.Length > 0) options.Add(new(note.Target.Parameter, note.Target.Value));
        return [.. options.Select(static option => $"--{option.Key}={option.Value}"), .. ServerConfiguration.RecoveryOptions];
    }

    /// <summary>What a backup tool wrote for the recovery.</summary>
    internal static string? RestoreCommandIn(string? text) =>
        text?.Split('\n').LastOrDefault(static line => line.StartsWith("restore_command", StringComparison.Ordinal)) is { } found
            && found.IndexOf('\'') is > 0 and var begin && found.LastIndexOf('\'') > begin
            ? found[(begin + 1)..found.LastIndexOf('\'')].Replace("''", "'")
            : null;
}
