using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Agent.Instance;

/// <summary>Carries out <see cref="PrepareStop"/> beside the HA loop.</summary>
/// <param name="instance">The instance.</param>
/// <param name="lostWal">Makes sure that the checkpoint is written to an intact segment.</param>
/// <param name="changed">Called when the preparation has ended.</param>
/// <param name="ending">Cancelled when the agent exits.</param>
internal sealed partial class StopPreparer(
    LocalInstance instance, LostWalManager lostWal, Action changed, CancellationToken ending)
{
    private static readonly TimeSpan ShortCheckpoint = TimeSpan.FromSeconds(2), ArchiverPoll = TimeSpan.FromMilliseconds(10);
    // A command outlives the server, but a library runs inside it.
    private static readonly TimeSpan CommandWait = TimeSpan.FromMilliseconds(500), LibraryWait = TimeSpan.FromSeconds(50);
    private volatile StopPreparation? latest;
    private volatile string progress = "", stalled = "";

    public StopPreparation? Latest => latest is { EndedMs: null } running && progress.Length > 0 ? running with { Progress = progress } : latest;

    /// <summary>The status message while the checkpoint makes no progress; empty otherwise.</summary>
    public string Stalled => stalled;

    public void Begin(PrepareStop order)
    {
        StopPreparation begun = latest = new(order.BeganMs ?? BootClock.NowMs);
        progress = "";
        _ = instance.Jobs.Run("the preparation of the stop", async () =>
        {
            bool stoodStill = false, libraryIsBusy = false;
            ActionOutcome outcome = await ActionOutcome.OfAsync(async () =>
            {
                if (instance.Controller.Current is not { } postmaster) return ActionOutcome.Ok;
                var limit = new ProgressLimit("the checkpoint", TimeSpan.FromMilliseconds(order.StandstillMs))
                { Report = message => stalled = message.Length == 0 ? "" : "the checkpoint before the stop makes no progress; check the disks" };
                ActionOutcome written;
                using (var monitor = ProgressMonitor.OfCheckpoint(postmaster, limit, bytes => progress = $"running a checkpoint, {bytes >> 20} MB written"))
                {
                    using var working = CancellationTokenSource.CreateLinkedTokenSource(ending, monitor.Hung);
                    // A server that hangs does not answer the request to cancel either.
                    written = await ActionOutcome.OfAsync(() => CheckpointAsync(working.Token).WaitAsync(working.Token));
                    if (stoodStill = monitor.Hung.IsCancellationRequested) return new(limit.Failure);
                }
                libraryIsBusy = order.EndsArchiver && !await FinishArchiverAsync(postmaster);
                return written;
            });
            if (outcome.Failure is { } reason) LogFailed(instance.Logger<ActionExecutor>(), reason);
            latest = begun with { EndedMs = BootClock.NowMs, StoodStill = stoodStill, LibraryIsBusy = libraryIsBusy };
            changed();
        });
    }

    /// <summary>Clients dirty new pages during a long checkpoint, so it is repeated for as long as that halves its time.</summary>
    private async Task<ActionOutcome> CheckpointAsync(CancellationToken cancellation)
    {
        if (await lostWal.LeaveDamagedSegmentsAsync(cancellation) is { } failure) return new(failure);
        for (TimeSpan before = TimeSpan.MaxValue; ;)
        {
            long began = Stopwatch.GetTimestamp();
            string? error = (await instance.Commands.CheckpointAsync(cancellation)).Error;
            TimeSpan took = Stopwatch.GetElapsedTime(began);
            if (error is not null || took < ShortCheckpoint || took > before / 2) return new(error);
            before = took;
        }
    }

    /// <summary>Returns false if a library has not finished its file.</summary>
    private async Task<bool> FinishArchiverAsync(Postmaster postmaster)
    {
        if (Archiver.Find(postmaster, instance.Settings.DataDir) is not { IsBusy: true } archiver) return true;
        progress = "waiting for the archiver to finish its file; 'patroni-raft failover' interrupts a hung archive_library";
        archiver.Finish();
        long began = Stopwatch.GetTimestamp();
        while (archiver.IsBusy)
        {
            bool isCommand = archiver.Command is not null;
            if (Stopwatch.GetElapsedTime(began) >= (isCommand ? CommandWait : LibraryWait)) return isCommand;
            await Task.Delay(ArchiverPoll, ending);
        }
        return true;
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The checkpoint that prepares PostgreSQL for a stop failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
