using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Carries out the core's <see cref="SpaceOrder"/> beside the HA loop.</summary>
/// <param name="instance">The instance.</param>
/// <param name="backlog">Keeps this work apart from archiving, rewinds and re-clones.</param>
/// <param name="isIdle">Whether no action runs.</param>
/// <param name="changed">Called after a reading of the WAL.</param>
/// <param name="ending">Cancelled when the agent exits.</param>
internal sealed partial class SpaceManager(LocalInstance instance, BacklogManager backlog, Func<bool> isIdle, Action changed, CancellationToken ending)
{
    private const long IntervalMs = 1_000, SettingsMs = 30_000;
    private readonly ILogger log = instance.Logger<SpaceManager>();
    private volatile StoredWal? latest;
    // Used by one round at a time.
    private (WalRetention? Value, long AtMs) retention;
    private RewindStart? rewindStart;
    private string failure = "";
    // Used by the HA loop alone.
    private (Task Task, SpaceOrder? Order, long AtMs) round = (Task.CompletedTask, null, 0);
    private (Task Task, long AtMs) checkpoint = (Task.CompletedTask, 0);

    /// <inheritdoc cref="DirectoryObservation.StoredWal"/>
    public StoredWal? Latest => latest;

    /// <inheritdoc cref="DirectoryObservation.Logs"/>
    public ImmutableArray<LogDirectory> Logs { get; private set; } = [];

    /// <summary>Takes the order of a turn.</summary>
    public void Keep(SpaceOrder? order, long nowMs)
    {
        if (order is not { ReadsWal: true }) (latest, Logs) = (null, []);
        if (order is null) return;
        if (order.Checkpoints && checkpoint.Task.IsCompleted && nowMs - checkpoint.AtMs >= IntervalMs)
            checkpoint = (instance.Jobs.Run("the checkpoint that frees space", () => ActionOutcome.OfAsync(CheckpointAsync)), nowMs);
        if (round.Task.IsCompleted && (nowMs - round.AtMs >= IntervalMs || (order != round.Order && !order.Remove.IsEmpty)))
            round = (instance.Jobs.Run("the check of the free space", () => RoundAsync(order)), order, nowMs);
    }

    private async Task<ActionOutcome> CheckpointAsync()
    {
        TemporaryFiles.RemoveFailedRestore(instance.Settings.DataDir);
        return new((await instance.Commands.CheckpointAsync(ending)).Error);
    }

    private async Task RoundAsync(SpaceOrder order)
    {
        try
        {
            bool mayTouch = backlog.TryChangeWal(() => KeepRoom(order));
            latest = mayTouch && order.ReadsWal ? await CleanAsync(order) : null;
            failure = "";
        }
        catch (Exception error) when (PassingFailure.Is(error))
        {
            latest = new();
            if (ErrorText.Of(error) != failure) LogFailed(log, failure = ErrorText.Of(error));
        }
        if (!order.ReadsWal) return;
        Logs = LogUsage.Measure(instance.Settings);
        changed();
    }

    /// <summary>Valid within <see cref="BacklogManager.TryChangeWal"/>, for which a start that begins later waits.</summary>
    private VerifiedStopped? StaysStopped() => isIdle() ? instance.Controller.VerifyStopped() : null;

    private void KeepRoom(SpaceOrder order)
    {
        var reserve = SpaceReserve.ForWal(instance.Settings.DataDir);
        if (order.FillsReserve) reserve.Fill();
        if (order.ReadsWal) TemporaryFiles.RemoveFailedRestore(instance.Settings.DataDir);
        if (!order.MakesRoom) return;
        reserve.Use();
        TemporaryFiles.Remove(instance.Settings.DataDir, () => StaysStopped() is not null);
    }

    private async Task<StoredWal?> CleanAsync(SpaceOrder order)
    {
        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(instance.Settings, ending);
        if (control is null) throw new IOException(error);
        if (retention.Value is null || BootClock.NowMs - retention.AtMs >= SettingsMs)
            retention = (await WalRetention.ReadAsync(instance.Settings, control, ending), BootClock.NowMs);
        var segments = new OldSegments(instance.Settings.DataDir, control, retention.Value);
        WalSet removed = default;
        if (!backlog.TryChangeWal(() => removed = segments.Remove(order.Remove))) return null;
        backlog.TryChangeWal(() =>
        {
            if (order.MakesRoom && StaysStopped() is { } proof) new RecycledSegments(instance.Settings.DataDir, control).Remove(proof);
        });
        foreach (string files in removed.Ranges.Select(range => range.Describe(control.WalSegmentSizeBytes))) LogRemoved(log, files);
        if (order.Fork != rewindStart?.Fork)
        {
            var common = new CommonWal(instance.Settings.DataDir);
            rewindStart = order.Fork is { } fork ? common.FindStart(fork, control.WalSegmentSizeBytes, ending) : null;
        }
        return segments.Read() with { RewindStart = rewindStart };
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Disk space is low: removed WAL {Files}, which is no longer needed")]
    private static partial void LogRemoved(ILogger logger, string files);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Cannot free disk space, retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
