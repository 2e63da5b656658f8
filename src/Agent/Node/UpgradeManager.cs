using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Runs the jobs of a major upgrade that the core orders, and keeps the node's <see cref="UpgradeRecord"/>. It outlives a change of version.</summary>
internal sealed partial class UpgradeManager
{
    private const long RecentMs = 60_000;
    private readonly Voter voter;
    private readonly ILogger log;
    private readonly Lock gate = new();
    private volatile UpgradeRecord record;
    private ImmutableDictionary<UpgradeOrder, UpgradeOutcome> outcomes = ImmutableDictionary<UpgradeOrder, UpgradeOutcome>.Empty;
    private volatile Job? running;
    private volatile bool hasSwitched;
    private long fetchedBytes;
    private (UpgradeParameters Asked, NodeName? Leader, long EndedMs)? lastCheck;

    /// <param name="voter">The node.</param>
    /// <param name="instance">The instance of the version in effect.</param>
    public UpgradeManager(Voter voter, Func<LocalInstance> instance)
    {
        (this.voter, log) = (voter, voter.Loggers.CreateLogger<UpgradeManager>());
        record = voter.Configuration.Current.Postgresql!.Upgrade;
        voter.Raft.SharedFile = id => id < 0 ? BackupRepository.OptionsFileOf(voter.Configuration.Current.Raft.DataDirectory, id)
            : record is { Stage: UpgradeStage.Converted } own && own.Id == id ? new UpgradeLayout(instance().Settings).ManifestFile : null;
    }

    /// <summary>Whether the paths or the programs have changed, so that everything that serves the instance must be made again.</summary>
    public bool HasSwitched { get => hasSwitched; set => hasSwitched = value; }

    /// <summary>How far the copy of the manifest has come; null while none runs.</summary>
    public string? Progress => running is { Order.Job: UpgradeJob.Fetch }
        ? $"copying the upgrade manifest: {Volatile.Read(ref fetchedBytes) >> 20} MB"
        : null;

    /// <summary>What the core sees.</summary>
    /// <param name="major">The version of the programs in use, or 0.</param>
    public UpgradeObservation Observe(int major)
    {
        // In this order: a job that is no longer seen to run has stored its outcome and its record.
        UpgradeOrder? order = running?.Order;
        (ImmutableDictionary<UpgradeOrder, UpgradeOutcome> ended, UpgradeRecord own) = (Volatile.Read(ref outcomes), record);
        return new()
        {
            Major = major,
            Id = own.Id,
            Stage = own.Stage,
            Converted = new(new(own.NewCheckpoint), own.NewSystem, default),
            AwaitsHook = own.AwaitedHook is not null,
            HasOldData = !own.OldDirectories.IsEmpty,
            Running = order,
            Outcomes = ended,
        };
    }

    /// <summary>Starts a job in the background, or cancels another one first. The core repeats its order until the job runs.</summary>
    public void Keep(UpgradeOrder? order, LocalInstance instance, ClusterState state)
    {
        if (running is { } other)
        {
            if (other.Order != order) _ = other.Cancellation.CancelAsync();
            return;
        }
        if (order is null) return;
        Job job = running = new(order, new());
        _ = voter.Jobs.Run("the job of the major upgrade", async () =>
        {
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(job.Cancellation.Token, voter.Ending);
            if ((await RunAsync(order, instance, state, cancellation.Token)).Failure is { } failure && !cancellation.IsCancellationRequested)
                LogFailed(NameText.Words(order.Job), failure);
            running = null;
            voter.Mailbox.Wake();
        });
    }

    /// <summary>Runs a job to its end, and remembers the outcome unless the job was cancelled.</summary>
    public async Task<ActionOutcome> RunAsync(UpgradeOrder order, LocalInstance instance, ClusterState state, CancellationToken cancellation)
    {
        string findings = "";
        ActionOutcome outcome = await ActionOutcome.OfAsync(async () =>
        {
            findings = await DispatchAsync(order, instance, state, cancellation);
            return ActionOutcome.Ok;
        });
        if (outcome.Failure is not null && cancellation.IsCancellationRequested)
            return new("the agent interrupted the job, because it is shutting down or the operation has ended");
        ImmutableInterlocked.Update(ref outcomes, known => known.SetItem(order, new(outcome.Failure is null, outcome.Failure ?? findings, BootClock.NowMs)));
        if (findings.Length > 0) LogFindings(findings.ReplaceLineEndings("; "));
        return outcome;
    }

    private async Task<string> DispatchAsync(UpgradeOrder order, LocalInstance instance, ClusterState state, CancellationToken cancellation)
    {
        var layout = new UpgradeLayout(instance.Settings);
        UpgradeParameters? asked = UpgradeParameters.Of(state.Operation);
        switch (order.Job)
        {
            case UpgradeJob.Prepare:
                return await PrepareAsync(order.Id, asked!, layout, state, cancellation);
            case UpgradeJob.Convert:
                PgUpgrade tool = await PgUpgrade.OfAsync(layout, asked!.From, asked.To, asked.BinDir, cancellation);
                Store(static own => own with { Stage = UpgradeStage.Converting });
                ControlData made = await tool.ConvertAsync(state.Operation!.Step.Tasks[0].Position, state.Settings.PermanentSlots, cancellation);
                Store(own => own with { Stage = UpgradeStage.Converted, NewSystem = made.SystemIdentifier, NewCheckpoint = made.CheckpointLocation.Value });
                return "";
            case UpgradeJob.Restartpoint:
                return (await instance.Commands.CheckpointAsync(cancellation)).Error is { } error ? throw new IOException(error) : "";
            case UpgradeJob.Fetch:
                await FetchAsync(order.Id, layout, state, cancellation);
                return "";
            case UpgradeJob.Discard:
                await DiscardAsync(layout, state);
                return "";
            case UpgradeJob.Switch:
                return await SwitchAsync(layout, instance, state, cancellation);
            case UpgradeJob.Hook:
                await UpgradeFollowUp.RunHookAsync(instance.Settings, record.AwaitedHook!, !SignalFiles.HasStandby(instance.Settings.DataDir), cancellation);
                voter.Configuration.Apply(Store(static own => own with { AwaitedHook = null }));
                voter.Mailbox.Put(new ConfigStale());
                return "";
            case UpgradeJob.Analyze:
                return await UpgradeFollowUp.AnalyzeAsync(instance.Settings, state.Upgrade!.Major, ReportStalled, cancellation);
            case UpgradeJob.Compare:
                return await UpgradeInventory.CompareAsync(instance.Settings, record, state, cancellation);
            case UpgradeJob.Confirm:
                ReserveLogins.Check(AgentSettings.ForPostgres(voter.Configuration.Current, state.Settings));
                DirectoryState found = await DataDirectory.InspectAsync(instance.Settings, cancellation);
                if (found is not DirectoryState.Valid valid) throw new IOException(found.Describe());
                return valid.Control.SystemIdentifier == state.Upgrade!.OldSystem ? "" : throw new IOException("it no longer has the data of the old version");
            default:
                UpgradeFollowUp.RemoveOld(layout, record, state.Upgrade!.Major, cancellation);
                Store(static own => own with { OldDirectories = [] });
                return "";
        }
    }

    private async Task<string> PrepareAsync(long id, UpgradeParameters asked, UpgradeLayout layout, ClusterState state, CancellationToken cancellation)
    {
        await DiscardAsync(layout, state);
        bool prepares = state.Operation!.Kind == UpgradeParameters.Kind;
        // The command runs a check right before the upgrade, and a rehearsal takes as long as the write pause.
        bool isRehearsed = prepares && lastCheck is { } last && (last.Asked, last.Leader) == (asked, state.Leader) && BootClock.NowMs - last.EndedMs < RecentMs;
        lastCheck = null;
        var check = new UpgradeCheck(layout, asked.From, asked.To)
        {
            Prepares = prepares,
            Rehearses = !isRehearsed,
            AgentSettings = FileSettings.Of(voter.Configuration.Current, state.Settings),
        };
        check.CheckPaths();
        Store(own => own with { Id = id, Stage = UpgradeStage.Prepared, To = asked.To, System = state.SystemIdentifier });
        string findings = await check.RunAsync(asked.BinDir, state, cancellation);
        if (!prepares) lastCheck = (asked, state.Leader, BootClock.NowMs);
        return findings;
    }

    private async Task FetchAsync(long id, UpgradeLayout layout, ClusterState state, CancellationToken cancellation)
    {
        if (record.Id != id || record.Stage == UpgradeStage.None) throw new IOException("the member did not take part in the checks");
        if (record.Stage == UpgradeStage.Fetched) return;
        MemberTask converted = state.Operation!.Step.Tasks[0];
        await using (FileStream manifest = File.Create(layout.ManifestFile))
        {
            Volatile.Write(ref fetchedBytes, 0);
            await voter.Raft.CopySharedFileAsync(state.Peers[converted.Node].RaftAddress, id, manifest, cancellation,
                bytes => Volatile.Write(ref fetchedBytes, bytes));
            DurableFile.Flush(manifest);
            LogFetched(manifest.Length, converted.Node.Value);
        }
        DurableFile.FsyncDirectory(Path.GetDirectoryName(layout.ManifestFile)!);
        UpgradeManifest.Verify(layout.ManifestFile, converted.Result.SystemIdentifier);
        Store(static own => own with { Stage = UpgradeStage.Fetched });
    }

    private async Task DiscardAsync(UpgradeLayout layout, ClusterState state)
    {
        if (record.Stage == UpgradeStage.None) return;
        await PgUpgrade.DiscardAsync(layout, record);
        // The member never left the old version, but the new version's hook may have changed the archive that all members share.
        if (state.Upgrade is { IsRolledBack: true } upgrade && upgrade.Id == record.Id && layout.Old.PreparesArchive)
            Adopt(record.WithoutWork() with { AwaitedHook = new(upgrade.To, upgrade.From, layout.Old.DataDir) });
        else Store(static own => own.WithoutWork());
    }

    private async Task<string> SwitchAsync(UpgradeLayout layout, LocalInstance instance, ClusterState state, CancellationToken cancellation)
    {
        if (instance.Controller.VerifyStopped() is null) throw new IOException("PostgreSQL is still running");
        string source = "";
        if (record.Stage != UpgradeStage.Switching)
        {
            (UpgradeRecord planned, source) = await new VersionSwitch(layout, record, state).PlanAsync(cancellation);
            Store(_ => planned);
        }
        Adopt(VersionSwitch.Complete(record, layout));
        return source;
    }

    private void ReportStalled(string message)
    {
        if (message.Length > 0) LogStalled(message);
    }

    private void Adopt(UpgradeRecord next)
    {
        Store(_ => next);
        hasSwitched = true;
        voter.Configuration.Apply(next);
    }

    private UpgradeRecord Store(Func<UpgradeRecord, UpgradeRecord> change)
    {
        lock (gate)
        {
            NodeConfiguration node = voter.Configuration.Current;
            UpgradeRecord next = change(record);
            next.Write(node.Raft.DataDirectory, node.Postgresql!.AsConfigured.DataDirectory);
            return record = next;
        }
    }

    private sealed record Job(UpgradeOrder Order, CancellationTokenSource Cancellation);

    [LoggerMessage(Level = LogLevel.Warning, Message = "The major upgrade job '{Job}' failed: {Reason}")]
    private partial void LogFailed(string job, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Major upgrade: {Reason}")]
    private partial void LogStalled(string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "Major upgrade: {Findings}")]
    private partial void LogFindings(string findings);

    [LoggerMessage(Level = LogLevel.Information, Message = "Copied the upgrade manifest of {Bytes} bytes from {Primary}")]
    private partial void LogFetched(long bytes, string primary);
}
