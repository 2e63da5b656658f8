using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Where to clone from.</summary>
/// <param name="Node">The member, for messages.</param>
/// <param name="Address">Its connect_address.</param>
/// <param name="SlotName">A slot that exists there for us and keeps the WAL needed afterwards; null for a temporary one.</param>
public sealed record CloneSource(NodeName Node, PostgresAddress Address, string? SlotName)
{
    /// <summary>Whether it is a replica: its own mark, when it is older, is then that of the copy.</summary>
    public bool IsReplica { get; init; }
}

/// <summary>An order to clone.</summary>
/// <param name="Source">Null when there is no running member: only methods with no_leader work.</param>
/// <param name="Proof">That no process of our instance runs.</param>
/// <param name="Permit">The permission to replace what is in the directory; null when the directory must be empty.</param>
/// <param name="ExpectedSystemIdentifier">A clone with another one is refused; null does not look.</param>
/// <param name="BaseBackupOnly">Use pg_basebackup whatever create_replica_methods says (reinitialize from the leader).</param>
public sealed record CloneRequest(
    CloneSource? Source, VerifiedStopped Proof, DataPermit? Permit = null, ulong? ExpectedSystemIdentifier = null, bool BaseBackupOnly = false)
{
    /// <summary>The newest promotion that was recorded when the clone began; null when nobody keeps a record.</summary>
    public FollowMark? Mark { get; init; }

    /// <summary>The server from which the copy will stream through this member's slot; null if it uses no slot.</summary>
    public PostgresAddress? SlotHolder { get; init; }
}

/// <summary>Outcome of a clone.</summary>
public abstract record CloneResult
{
    private CloneResult() { }
    /// <summary>The directory is a durable copy, with standby.signal; it was not started.</summary>
    public sealed record Done(ControlData Control, Incarnation Incarnation, string Method) : CloneResult;
    /// <summary>Nothing was touched.</summary>
    public sealed record Refused(string Reason) : CloneResult;
    /// <summary>All methods failed; the directory is empty again, or marked as half cloned.</summary>
    public sealed record Failed(string Reason) : CloneResult;
    /// <summary>Cancelled; the directory is marked as half cloned.</summary>
    public sealed record Cancelled : CloneResult;
}

/// <summary>Makes the data directory a copy of another member's, by the configured methods in order.</summary>
public sealed partial class Cloner(PostgresSettings settings, ILogger<Cloner> logger)
{
    /// <summary>Tells a clone from a backup that can be restored.</summary>
    private const string Label = "patroni-raft clone";

    private static readonly ReplicaMethod BaseBackup = new() { Name = "basebackup" };

    /// <summary>Tells why a method must not be tried, or returns null.</summary>
    public Func<ReplicaMethod, CancellationToken, Task<string?>>? WhyUnusable { get; init; }

    /// <inheritdoc cref="ProgressLimit.Report"/>
    public Action<string>? Stalled { get; init; }

    /// <summary>Is told at each step whether the step reads from the source.</summary>
    public Action<SourceUse>? UsesSource { get; init; }

    /// <summary>Runs it.</summary>
    /// <param name="request">What.</param>
    /// <param name="progress">Told about every change, from another thread; for pg_basebackup.</param>
    /// <param name="cancellation">Kills the method.</param>
    public async Task<CloneResult> RunAsync(CloneRequest request, Action<CloneProgress>? progress = null, CancellationToken cancellation = default)
    {
        request.Proof.Require(settings.DataDir);
        DirectoryState state = await DataDirectory.InspectAsync(settings, cancellation);
        bool holdsData = state is not (DirectoryState.Missing or DirectoryState.Empty);
        if (state is DirectoryState.NotWritable blocked) return new CloneResult.Refused($"cannot clone: {blocked.Reason}");
        if (holdsData && request.Permit is null)
            return new CloneResult.Refused($"cannot clone: {settings.DataDir} is not empty ({state.Describe()})");
        if (holdsData) request.Permit!.Require(DataTreatment.Remove, DataIncarnation.Read(settings.DataDir, settings.Name));
        if (holdsData) ServerLogs.Save(settings, logger);
        if (holdsData) AlterSystemFile.Save(settings, logger);
        List<string> failures = [];
        string passFile = Path.Combine(settings.StateDirectory, "clone-pgpass");
        try
        {
            // Also for a method with keep_data, for which nothing is cleared.
            if (!holdsData) AttachedDirectories.RequireAbandoned(settings);
            if (request.SlotHolder is { } holder && await CloneSlot.ReserveAsync(holder, settings, cancellation) is { } error)
                LogNoSlot(error);
            foreach (ReplicaMethod method in Methods(request))
            {
                UsesSource?.Invoke(method.IsBaseBackup ? SourceUse.Certain : method.NoLeader || method.NoParams ? SourceUse.None : SourceUse.Possible);
                if (request.Source is { } source) await WritePassFileAsync(passFile, source.Address, cancellation);
                if (!method.KeepData && holdsData) DataDirectory.Wipe(settings, request.Proof, request.Permit!);
                else if (!method.KeepData) DataDirectory.ClearForClone(settings, request.Proof);
                holdsData = false;
                DataDirectory.Prepare(settings.DataDir, forUserCommand: !method.IsBaseBackup);
                // pgBackRest takes the file that a crash left for a running server. The proof says that none runs.
                TryDelete(Path.Combine(settings.DataDir, PostmasterPidFile.FileName));
                ReplicaMethod placed = method.IsBaseBackup ? await ClaimAttachedAsync(method, request.Source!, cancellation) : method;
                DirectoryWork.Begin(settings.StateDirectory, DirectoryWorkKind.Clone, settings.DataDir,
                    $"{method.Name} from {request.Source?.Node.Value ?? "no leader"}");
                string? failure = await RunMethodAsync(placed, request.Source, passFile, progress, cancellation);
                UsesSource?.Invoke(SourceUse.None);
                DirectoryWork.Seal(settings.StateDirectory, settings.DataDir);
                if (cancellation.IsCancellationRequested) return new CloneResult.Cancelled();
                if (failure is null)
                {
                    CloneResult copy = await FinishAsync(method, request, cancellation);
                    if (copy is not CloneResult.Failed useless) return copy;
                    // The newest backup may be of before a major upgrade. What it brought stays marked, so that nothing starts it.
                    LogMethodFailed(method.Name, useless.Reason);
                    failures.Add(useless.Reason);
                    continue;
                }
                LogMethodFailed(method.Name, failure);
                failures.Add($"{method.Name}: {failure}");
                if (!method.KeepData) DataDirectory.ClearForClone(settings, request.Proof);
                if (method.IsBaseBackup) DataDirectory.RemoveIfEmpty(settings);
            }
        }
        catch (OperationCanceledException)
        {
            return new CloneResult.Cancelled();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            failures.Add(ErrorText.Of(e));
        }
        finally
        {
            TryDelete(passFile);
        }
        return new CloneResult.Failed(failures.Count == 0
            ? "no running member is available to clone from, and no create_replica_methods entry has no_leader" : string.Join("; ", failures));
    }

    /// <summary>Why a clone from this source is certain to fail, or null. A custom method cannot be judged.</summary>
    public async Task<string?> WhyNotAsync(PostgresAddress source, bool baseBackupOnly, CancellationToken cancellation)
    {
        ImmutableArray<ReplicaMethod> methods = settings.CreateReplicaMethods;
        bool mapsTablespaces = methods.Any(static method => method.Options.Any(static option => option.Name == "tablespace-mapping"));
        if (baseBackupOnly || methods.All(static method => method.IsBaseBackup))
            return await RewindChecks.WhyNoCloneAsync(source, settings, mapsTablespaces, Stalled, cancellation);
        // The managed repository has no backup with such a tablespace, and the replay of its creation would miss the directory.
        return !mapsTablespaces && methods.All(method => method.IsBaseBackup || method == settings.Repository?.ReplicaMethod)
            ? InnerTablespaces.Describe(
                await LeaderInspection.TablespacesAsync(source, settings, TimeSpan.FromSeconds(10), cancellation), settings.DataDir)
            : null;
    }

    /// <summary>For each method anew, because the role's password may have changed while the previous method ran.</summary>
    private async Task WritePassFileAsync(string passFile, PostgresAddress source, CancellationToken cancellation)
    {
        await using LocalServer server = LocalServer.At(source, settings.Replication, "", null);
        await server.ChoosePasswordAsync(replicates: true, cancellation);
        PassFile.Write(passFile, [new(source, settings.Replication)]);
    }

    private IEnumerable<ReplicaMethod> Methods(CloneRequest request)
    {
        IEnumerable<ReplicaMethod> configured = request.BaseBackupOnly || settings.CreateReplicaMethods.IsEmpty
            ? [settings.CreateReplicaMethods.FirstOrDefault(m => m.IsBaseBackup) ?? BaseBackup] : settings.CreateReplicaMethods;
        return request.Source is null ? configured.Where(method => method.NoLeader && !method.IsBaseBackup) : configured;
    }

    private async Task<CloneResult> FinishAsync(ReplicaMethod method, CloneRequest request, CancellationToken cancellation)
    {
        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(settings, cancellation);
        if (control is null) return new CloneResult.Failed($"{method.Name} succeeded, but {error}");
        if (request.ExpectedSystemIdentifier is { } expected && control.SystemIdentifier != expected)
            return new CloneResult.Failed(
                $"{method.Name} copied a different cluster: its system identifier is {control.SystemIdentifier}, but this "
                    + $"cluster's is {expected}; check the method's source");
        OccupiedTablespaces.Settle(settings.DataDir);
        DataDirectory.CorrectMode(settings.DataDir);
        DataDirectory.OpenAsCopied(settings.DataDir);
        // A copy of another cluster must not start writing to that cluster's archive.
        if (!method.IsBaseBackup && request.ExpectedSystemIdentifier is not null) BarmanEdits.UndoForReplica(settings.DataDir);
        FollowMark? mark = request.Mark;
        if (mark is not null && request.Source is { IsReplica: true } && method.IsBaseBackup && FollowMarkFile.ReadCopied(settings.DataDir) is { } its
            && its.Epoch < mark.Epoch) mark = its;
        foreach (string stranger in new[] { "postmaster.pid", "postmaster.opts", "recovery.signal", "promote" })
            DurableFile.Delete(Path.Combine(settings.DataDir, stranger));
        AttachedDirectories.Learn(settings, control.SystemIdentifier, control.MajorVersion);
        DataDirectorySetting.DisableCopied(settings);
        Incarnation incarnation = DirectoryWork.CompleteCopy(settings, mark);
        LogDone(settings.DataDir, request.Source?.Node.Value ?? "the method's own source", method.Name);
        return new CloneResult.Done(control, incarnation, method.Name);
    }

    /// <summary>
    /// Notes what pg_basebackup will fill outside of the data directory. It copies tablespaces first: dying then it leaves nothing that points to them. A
    /// source that does not tell its tablespaces costs only that.
    /// </summary>
    private async Task<ReplicaMethod> ClaimAttachedAsync(ReplicaMethod method, CloneSource source, CancellationToken cancellation)
    {
        if ((await ServerBinaries.MajorVersionAsync(settings, cancellation)).Version is not { } major) return method;
        Dictionary<string, string> mapping = [];
        foreach (ToolOption option in method.Options)
            if (option is { Name: "tablespace-mapping", Value: { } pair } && pair.Split('=', 2) is [var from, var to]) mapping[from.TrimEnd('/')] = to;
        ImmutableArray<string> locations = await LeaderInspection.TablespacesAsync(source.Address, settings, TimeSpan.FromSeconds(10), cancellation);
        AttachedDirectories.Claim(settings, major, method.Options.FirstOrDefault(static o => o.Name is "waldir" or "xlogdir")?.Value,
            locations.Select(location => mapping.GetValueOrDefault(location, location)));
        IEnumerable<ToolOption> redirections =
            from location in locations
            let own = mapping.GetValueOrDefault(location, location)
            where OccupiedTablespaces.IsOccupied(own, major)
            select OccupiedTablespaces.Redirect(location, own, settings.DataDir);
        return method with { Options = [.. redirections, .. method.Options] };
    }

    private async Task<string?> RunMethodAsync(
        ReplicaMethod method, CloneSource? source, string passFile, Action<CloneProgress>? progress, CancellationToken cancellation)
    {
        (int? version, string? error) = await ServerBinaries.MajorVersionAsync(settings, cancellation);
        if (version is null) return error;
        string conninfo = source is null ? "" : Conninfo.Format(Conninfo.ToolPairs(source.Address, settings.Replication, null, passFile, version.Value));
        ChildSpec? spec = method.IsBaseBackup ? BaseBackupSpec(method, source!, conninfo, version.Value) : CommandSpec(method, conninfo, passFile, out error);
        if (spec is null) return error;
        for (int look = 0; look < 150 && method.AwaitedFile is { } file && !File.Exists(file); look++) await Task.Delay(100, cancellation);
        if (WhyUnusable is not null && await WhyUnusable(method, cancellation) is { } unusable) return unusable;
        LogMethod(method.Name, source?.Node.Value ?? "the method's own source");
        var copied = new BaseBackupActivity();
        // A spread checkpoint takes long, and pg_basebackup waits for it in silence.
        ProgressLimit limit = method.IsBaseBackup && spec.Arguments.Contains("--checkpoint=fast")
            ? ProgressLimit.OfTool("pg_basebackup", settings, Stalled)
            : ProgressLimit.OfCommand($"the replica method {method.Name}", Stalled);
        if (method.Standstill is { } standstill) limit = limit with { Standstill = standstill };
        if (method.IsBaseBackup) limit = limit with { HasAdvanced = copied.HasAdvanced, AwaitsOtherHost = copied.AwaitsSource };
        ToolResult result = await Tool.RunAsync(spec with { Progress = limit }, onLine: line =>
        {
            copied.Read(line);
            if (CloneProgress.Parse(line) is { } seen) progress?.Invoke(seen);
        }, cancellation: cancellation);
        return result.IsSuccess ? null : method.IsBaseBackup ? result.Describe() : PublicText.OfFailure(result, method.Command, method.Options);
    }

    private ChildSpec BaseBackupSpec(ReplicaMethod method, CloneSource source, string conninfo, int majorVersion)
    {
        // As in Patroni an option that is not the user's to give does not hold up the copy. A plain one is compressed on its way by the server alone, from
        // version 15 on.
        ToolOption[] options = [.. method.Options.Where(
            option => !PostgresqlSchema.BaseBackupOfAgent.Contains(option.Name)
                && (option.Name != "compress" || (majorVersion >= 15 && option.Value?.StartsWith("server", StringComparison.Ordinal) == true)))];
        List<string> arguments = ["-D", settings.DataDir, "-X", "stream", "--dbname", conninfo, "--progress", "--no-password", "--no-sync"];
        arguments.Add($"--label={Label}");
        if (source.SlotName is { } slot) arguments.Add($"--slot={slot}");
        // An unthrottled checkpoint on the source: without it the copy may begin minutes later.
        if (options.All(static option => option.Name != "checkpoint")) arguments.Add("--checkpoint=fast");
        arguments.AddRange(options.Select(static option => option.ToString()));
        return new() { File = settings.Binary("pg_basebackup"), Arguments = arguments, WorkingDirectory = settings.DataDir, Environment = Tool.CLocale };
    }

    private ChildSpec? CommandSpec(ReplicaMethod method, string conninfo, string passFile, out string? error)
    {
        error = null;
        if (ShellWords.Split(method.Command ?? method.Name) is not [var file, .. var arguments])
        {
            error = $"postgresql.{method.Name}.command is empty or has an unclosed quote";
            return null;
        }
        if (!method.NoParams)
            arguments.AddRange([$"--scope={settings.Scope}", "--role=replica", $"--datadir={settings.DataDir}", $"--connstring={conninfo}"]);
        arguments.AddRange(method.Options.Select(option => option.ToString()));
        return ChildSpec.OfUser(file, arguments) with
        {
            WritesTo = settings.DataDir,
            Environment = new Dictionary<string, string> { ["PGPASSFILE"] = passFile },
        };
    }

    private static void TryDelete(string path)
    {
        try
        {
            File.Delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next clone replaces the password file, and a method reports a pid file that is in its way.
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Creating the replica with {Method} from {Source}")]
    private partial void LogMethod(string method, string source);
    [LoggerMessage(Level = LogLevel.Warning, Message = "Cloning although this member's slot could not be created: {Reason}")]
    private partial void LogNoSlot(string reason);
    [LoggerMessage(Level = LogLevel.Error, Message = "Creating the replica with {Method} failed: {Reason}")]
    private partial void LogMethodFailed(string method, string reason);
    [LoggerMessage(Level = LogLevel.Information, Message = "Cloned {DataDir} from {Source} with {Method}")]
    private partial void LogDone(string dataDir, string source, string method);
}
