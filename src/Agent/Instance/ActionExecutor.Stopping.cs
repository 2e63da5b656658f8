using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <content>Stops PostgreSQL, for good, for a heir, or to start it again.</content>
public sealed partial class ActionExecutor
{
    private const int SettleMs = 50;
    private static readonly TimeSpan SenderLook = TimeSpan.FromMilliseconds(200);
    private Task<ClusterRunState?> runState = Task.FromResult<ClusterRunState?>(null);
    private Task leavingArchiver = Task.CompletedTask;

    /// <summary>Carries out <see cref="RequestFastShutdown"/>. Like the agent's own stops, it does not wait for the archive.</summary>
    internal void HastenShutdown()
    {
        instance.Controller.RequestFastShutdown();
        if (!leavingArchiver.IsCompleted) return;
        leavingArchiver = instance.Jobs.Run("the stop of the archiver", async () =>
        {
            if (Archiver.Find(instance.Controller.Current, instance.Settings.DataDir) is not { } archiver) return;
            archiver.Finish();
            await LeaveArchiverAsync(archiver, Task.Delay(FenceLimit));
        });
    }

    private async Task<ActionOutcome> StopAsync(StopAction action, ActionContext context, CancellationToken cancellation)
    {
        Postmaster? postmaster = instance.Controller.Current ?? instance.Controller.Adopt();
        // After these stops another cluster or version writes the WAL, so PostgreSQL has to archive all of its own.
        bool awaitsArchive = action.IsDemotion || action.IsForUpgrade, mayHandOver = action.ForHandover && !awaitsArchive;
        ActionLimits limits = context.Limits;
        interrupts = true;
        progress("stopping PostgreSQL");
        if (postmaster is not null && await HookCommand.RunAsync(instance.Settings.BeforeStop, TotalOf(limits.BeforeStop), cancellation,
            StandstillOf("before_stop", limits.BeforeStop)) is { } failure) LogHook("before_stop", failure);
        if (mayHandOver && !action.IsPrepared && context is { Status.InRecovery: false, State.Handover: not null })
            await SettleAsync(keepsSession: context.Status.HasLogicalWal);
        ProgressLimit standstill = StandstillOf("the shutdown of PostgreSQL", limits.Shutdown);
        using ProgressMonitor? monitor = postmaster is null ? null : ProgressMonitor.OfServer(postmaster, standstill);
        using CancellationTokenSource working = CancellationTokenSource.CreateLinkedTokenSource(cancellation, monitor?.Hung ?? default);
        if (postmaster is null) working.CancelAfter(FenceLimit);
        string why;
        try
        {
            Archiver? archiver = awaitsArchive ? null : Archiver.Find(postmaster, instance.Settings.DataDir);
            (StopResult stop, int cutOff) = await ShutDownAsync(archiver, mayHandOver, action.AwaitsConsumers, context, working.Token);
            if (stop is StopResult.Stopped && cutOff > 0)
                return new($"the consumer of a logical slot did not confirm the last changes within {limits.ConsumersMs / 1000} s; see 'patroni-raft slots'");
            if (stop is StopResult.Stopped) return awaitsArchive ? await CheckArchivedAsync(cancellation) : ActionOutcome.Ok;
            why = stop is StopResult.Refused refused ? refused.Reason : $"PostgreSQL did not stop within {TotalOf(limits.Shutdown).TotalSeconds:0.#} s";
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            why = standstill.Failure;
        }
        FenceReport fence = await instance.Controller.FenceAsync(FenceLimit);
        return new(fence.Proof is null ? $"{why}, and {fence.Left} could not be killed" : $"{why} and was killed");
    }

    private async Task<ActionOutcome> CheckArchivedAsync(CancellationToken cancellation) =>
        new ArchiveStatus(instance.Settings.DataDir).Waiting() is [var first, ..] && await ArchiveSettings.ModeAsync(instance.Settings, cancellation) == "on"
            ? new($"the remaining WAL could not be archived: archive_command failed for {first}; see the PostgreSQL log")
            : ActionOutcome.Ok;

    /// <summary>Ends the agent's own session and commits its report while clients can still write, so that neither competes with the shutdown.</summary>
    /// <param name="keepsSession">Whether the session is still needed to find the logical consumers.</param>
    private async Task SettleAsync(bool keepsSession)
    {
        long beganMs = BootClock.NowMs;
        if (!keepsSession)
        {
            Task closing = instance.Jobs.Run("the disconnection before a stop", async () => await instance.Reader.DisconnectAsync());
            await Task.WhenAny(closing, Task.Delay(SettleMs));
        }
        while (CurrentState?.Invoke().Members.GetValueOrDefault(self) is { Report.State: PostgresState.Running } && BootClock.NowMs - beganMs < SettleMs)
            await Task.Delay(1);
    }

    /// <summary>A shutdown waits for the archiver. Its command can finish without it, once the standbys have all WAL.</summary>
    private async Task LeaveArchiverAsync(Archiver archiver, Task stop)
    {
        for (TimeSpan pause = ArchiverLook; await Task.WhenAny(stop, Task.Delay(pause)) != stop && archiver.IsAlive;)
        {
            if (archiver.Command is not { } command || archiver.HasSendersBeside) continue;
            pause = 10 * ArchiverLook;
            if (await ReadRunStateAsync() is not (ClusterRunState.ShutDown or ClusterRunState.ShutDownInRecovery)) continue;
            instance.ArchiveCalls.Await(command);
            LogArchiverLeft(command);
            archiver.Kill();
            return;
        }
    }

    /// <summary>
    /// Null when it cannot be read soon: the fence that follows must neither wait for a disk that hangs nor fail with it. The stop is tried again as long as
    /// that lasts, and must not keep a thread for every attempt.
    /// </summary>
    internal async Task<ClusterRunState?> ReadRunStateAsync()
    {
        if (!runState.IsCompleted) return null;
        runState = BackgroundJobs.OffloadAsync(
            async () => (await DataDirectory.ReadControlDataAsync(instance.Settings, CancellationToken.None)).Control?.State);
        await Task.WhenAny(runState, Task.Delay(RunStateLimit));
        return runState.IsCompletedSuccessfully ? runState.Result : null;
    }

    /// <summary>
    /// A fast shutdown. When the shutdown checkpoint is on disk and the next primary has it, the remaining processes are killed.
    /// </summary>
    /// <returns>The result, and how many awaited consumers had to be disconnected.</returns>
    private async Task<(StopResult Stop, int CutOff)> ShutDownAsync(
        Archiver? archiver, bool mayHandOver, bool awaitsConsumers, ActionContext context, CancellationToken cancellation)
    {
        IReadOnlyCollection<int> consumers = context.Status is { InRecovery: false } primary
            && FeedSlots.Transferable(context.State.Settings, primary.Slots, primary.MajorVersion) is { IsEmpty: false } feeds
            ? await instance.Commands.ReadConsumersAsync(feeds, FeedPatience, cancellation)
            : [];
        IReadOnlyCollection<int> everyConsumer = context.Status is { InRecovery: false, HasLogicalWal: true }
            ? await instance.Commands.ReadConsumersAsync(null, FeedPatience, cancellation)
            : [];
        archiver?.Finish();
        Task<StopResult> stop = instance.Controller.StopAsync(StopMode.Fast, TotalOf(context.Limits.Shutdown), cancellation);
        bool guards = instance.Settings.GuardsFeeds && context.Status is { InRecovery: false, MajorVersion: >= FeedCopies.CopyingMajor };
        Task release = guards || consumers.Count > 0 ? ReleaseFeedsAsync(stop, awaitsConsumers ? [] : consumers, guards) : Task.CompletedTask;
        Task<int> late = EndLateConsumersAsync(stop, everyConsumer, awaitsConsumers ? consumers : [], context);
        if (archiver is not null) release = Task.WhenAll(release, LeaveArchiverAsync(archiver, stop));
        if (context.Limits.ReceiversMs is { } patienceMs)
            release = Task.WhenAll(release, EndLateReceiversAsync(stop, TimeSpan.FromMilliseconds(patienceMs)));
        release = Task.WhenAll(release, EndStuckSendersAsync(stop, everyConsumer, context));
        while (mayHandOver && await Task.WhenAny(stop, Task.Delay(HandoverLook, CancellationToken.None)) != stop)
        {
            // The limits of the stop hold on a disk that hangs, too.
            Task<ControlData?> reading = BackgroundJobs.OffloadAsync(
                async () => (await DataDirectory.ReadControlDataAsync(instance.Settings, CancellationToken.None)).Control);
            if (await Task.WhenAny(stop, reading) == stop) break;
            ControlData? control = await reading;
            if (control?.State != ClusterRunState.ShutDown) continue;
            if (HandoverRules.WhoHasAll(CurrentState?.Invoke() ?? context.State, self, control.CheckpointLocation) is not { } heir) continue;
            if (archiver?.Command is { } command) instance.ArchiveCalls.Await(command);
            else if (archiver is { IsBusy: true } && await Task.WhenAny(stop, Task.Delay(LibraryPatience, CancellationToken.None)) == stop) break;
            LogHandedOver(control.CheckpointLocation.ToString(), heir);
            await instance.Controller.FenceAsync(FenceLimit);
            break;
        }
        // It writes a file that the next start writes too.
        await release;
        return (await stop, await late);
    }

    /// <summary>
    /// PostgreSQL stops when the consumers of logical slots have confirmed the end of the WAL, which they get when the awaited standbys have it. Who has not
    /// by then is sent away, and goes on where it was. Who came too late to be known as a consumer waits at least for no standby that is gone.
    /// </summary>
    private async Task ReleaseFeedsAsync(Task stop, IReadOnlyCollection<int> consumers, bool guards)
    {
        if (await Task.WhenAny(stop, Task.Delay(ConsumerPatience, CancellationToken.None)) == stop) return;
        if (instance.Controller.EndProcesses(consumers) is > 0 and var ended) LogSentAway(ended);
        while (guards && await Task.WhenAny(stop, Task.Delay(FeedPatience, CancellationToken.None)) != stop)
        {
            WriteAwaited(SlotNames.None);
            instance.Controller.ReloadWhileStopping();
        }
    }

    /// <summary>
    /// A slot that the cluster does not manage stays behind on this server, so its consumer gets more time to read the last changes. PostgreSQL writes no
    /// shutdown checkpoint before the consumer has confirmed them, and no client can commit meanwhile.
    /// </summary>
    private async Task<int> EndLateConsumersAsync(Task stop, IReadOnlyCollection<int> consumers, IReadOnlyCollection<int> awaited, ActionContext context)
    {
        TimeSpan patience = TimeSpan.FromMilliseconds(context.Limits.ConsumersMs);
        if (consumers.Count == 0 || await Task.WhenAny(stop, Task.Delay(patience, CancellationToken.None)) == stop) return 0;
        int cutOff = instance.Controller.EndProcesses(awaited);
        if (cutOff + instance.Controller.EndProcesses([.. consumers.Except(awaited)]) is > 0 and var ended) LogSentAway(ended);
        return cutOff;
    }

    /// <summary>
    /// A receiver that does not read delays the shutdown checkpoint, and one that does not confirm it delays the exit.
    /// Receivers stay connected while that checkpoint is written, so that healthy standbys get it.
    /// </summary>
    private async Task EndLateReceiversAsync(Task stop, TimeSpan patience)
    {
        while (await Task.WhenAny(stop, Task.Delay(patience)) != stop)
        {
            if (await ReadRunStateAsync() is null or ClusterRunState.ShuttingDown) continue;
            if (instance.Controller.Current is not { } postmaster) return;
            if (instance.Controller.EndProcesses([.. WalSenders.Of(postmaster.Pid)]) is > 0 and var ended) LogReceiversEnded(ended);
        }
    }

    /// <summary>
    /// A sender may block again while it reports its termination, so the signal is repeated. The consumers of logical
    /// slots have their own limits. A switchover needs its candidate, and a demotion or an upgrade needs every receiver.
    /// </summary>
    private async Task EndStuckSendersAsync(Task stop, IReadOnlyCollection<int> consumers, ActionContext context)
    {
        if (instance.Controller.Current is not { } postmaster) return;
        NodeName? candidate = context.State.Handover is { } request ? Takeover.CandidateFor(context.State, request) : null;
        bool needsAll = context.State is { Following: not null } or { HoldsPrimary: true };
        var senders = new StuckSenders(postmaster.Pid, port => needsAll || (candidate is { } name
            && context.Status?.Replication
                .Any(row => row.ClientPort == port && ApplicationNames.Matches(name, row.ApplicationName)) == true));
        HashSet<int> ended = [];
        while (await Task.WhenAny(stop, Task.Delay(SenderLook)) != stop)
        {
            int added = senders.Look(BootClock.NowMs).Except(consumers).Count(ended.Add);
            if (added > 0) LogReceiversEnded(added);
            instance.Controller.EndProcesses([.. ended.Intersect(WalSenders.Of(postmaster.Pid))]);
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Disconnecting {Count} WAL receivers that delay the shutdown")]
    private partial void LogReceiversEnded(int count);

    /// <summary>For whom change feeds wait. Neither a start nor a promotion fails for it.</summary>
    private void WriteAwaited(ImmutableSortedSet<string> slots)
    {
        try
        {
            new AwaitedStandbys(instance.Settings).Write(slots);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogHook("Updating synchronized_standby_slots", ErrorText.Of(error));
        }
    }

    /// <summary>
    /// The shutdown checkpoint would make the copy look complete. A disk that fails or hangs must not prevent the stop.
    /// </summary>
    private async Task MarkReplacedDirectoryAsync(CancellationToken cancellation) => await Task.WhenAny(
        instance.Jobs.Run("the check for a replaced data directory", () => instance.MarkReplacedDirectory()),
        Task.Delay(MarkLimit, cancellation));

    private async Task<ActionOutcome> RestartAsync(RestartAction action, ActionContext context, CancellationToken cancellation)
    {
        if (starts.WhyRefused() is { } refusal) return new($"PostgreSQL was left as it is, because {refusal}");
        if (context.Status is not null) await instance.Configuration.KeepRunningAsync(instance.Commands, QueryLimit, cancellation);
        ActionOutcome stop = await StopAsync(new(false), context, cancellation);
        if (instance.Controller.VerifyStopped() is not { } proof) return stop;
        if (context.Status is { InRecovery: true } standby && !instance.Settings.CopiesLogicalSlots)
            foreach (ReplicationSlot slot in standby.Slots.Where(static slot => slot.IsSynced)) SlotDirectories.Remove(instance.Settings, proof, slot.Name);
        if (action is { TakesRestored: true, AsPrimaryUnder: { } under }) return await StartRestoredAsync(under, proof, context, cancellation);
        if (action.AsPrimaryUnder is { } epoch) return await StartPrimaryAsync(epoch, new(), context, cancellation);
        // In pause people may have restored a backup, and have it started so. Whom it is pointed to it was pointed to before.
        ActionContext present = OfPresentLife(context);
        if (action.Upstream is not null && present.Incarnation != context.Incarnation)
            Note(FollowMarkFile.Read(instance.Settings.DataDir, self, context.Incarnation), present);
        ConfiguredRole.Standby role = await StandbyAsync(action.Upstream, context, cancellation);
        instance.Recovery.Starting(endsCall: action.WithoutArchive);
        return await StartAsync(LaunchMode.Standby, Epoch.None, role, context.Limits, cancellation);
    }
}
