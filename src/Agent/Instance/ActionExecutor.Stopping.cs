using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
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
    private static readonly TimeSpan HungStopLimit = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LastStopLimit = TimeSpan.FromSeconds(1);
    private Task<ClusterRunState?> runState = Task.FromResult<ClusterRunState?>(null);

    /// <summary>
    /// The stop after which another cluster makes the timelines. What archive_command does not take then would be missing over there, so the primary is
    /// started again.
    /// </summary>
    private async Task<ActionOutcome> StopForGoodAsync(bool isPrepared, Func<ClusterState, bool> isWithdrawn, ActionContext context,
        CancellationToken cancellation)
    {
        ActionOutcome stop = await StopAsync(true, context, cancellation, limit: ArchiveBacklog.Limit, isPrepared: isPrepared, awaitsArchive: true,
            isWithdrawn: isWithdrawn);
        if (stop.Failure is not null || instance.Controller.VerifyStopped() is not { } proof) return stop;
        progress("archiving the remaining WAL");
        ArchiveResult? result = await ArchiveBacklog.ArchiveAsync(instance.Settings, proof, static () => false, cancellation);
        return result?.Problem is { } problem ? new($"the remaining WAL could not be archived: {problem}") : ActionOutcome.Ok;
    }

    private async Task<ActionOutcome> StopAsync(bool forHandover, ActionContext context, CancellationToken cancellation, bool mayHandOver = false,
        TimeSpan? limit = null, bool isPrepared = false, bool awaitsArchive = false, Func<ClusterState, bool>? isWithdrawn = null)
    {
        Postmaster? postmaster = instance.Controller.Current ?? instance.Controller.Adopt();
        // A demotion fails without its last WAL in the archive, so a silent archive_command gets more time.
        bool isFailover = forHandover && context.State.Handover?.Kind == HandoverKind.Failover;
        ProgressLimit standstill = LimitOf("the shutdown of PostgreSQL",
            awaitsArchive ? null : StandstillRules.StopLimitMs(context.State.Settings, isFailover), instance.Settings.CheckpointLimit);
        Task hook = Task.CompletedTask;
        using ProgressMonitor? monitor = postmaster is null ? null : ProgressMonitor.OfServer(postmaster, standstill, () => !hook.IsCompleted);
        using CancellationTokenSource working = CancellationTokenSource.CreateLinkedTokenSource(cancellation, monitor?.Hung ?? default);
        if (forHandover && !isPrepared && context.Status is { InRecovery: false }) await CheckpointAsync(working.Token);
        // The checkpoint can take minutes. Nothing has happened to PostgreSQL yet, and the next turn decides again.
        if (isWithdrawn?.Invoke(CurrentState?.Invoke() ?? context.State) == true) return ActionOutcome.Ok;
        interrupts = true;
        progress("stopping PostgreSQL");
        if (postmaster is not null) await (hook = RunBeforeStopAsync(context, cancellation));
        if (mayHandOver && !isPrepared && context is { Status.InRecovery: false, State.Handover: not null }) await SettleAsync();
        TimeSpan patience = limit
            ?? (mayHandOver && HandoverRules.StopLimitMs(context.State, self) is { } limitMs
                ? TimeSpan.FromMilliseconds(limitMs)
                : instance.Settings.PgCtlTimeout);
        string late = $"PostgreSQL did not stop within {patience.TotalSeconds:0.#} s";
        StopResult stop;
        try
        {
            stop = await StopAsync(patience, mayHandOver, context, working.Token);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // If only the checkpoint's connection hung, PostgreSQL can still stop cleanly.
            stop = await instance.Controller.StopAsync(StopMode.Fast, LastStopLimit, cancellation);
            late = standstill.Failure;
        }
        if (stop is StopResult.Stopped) return ActionOutcome.Ok;
        if (stop is StopResult.TimedOut && await ReadRunStateAsync() is ClusterRunState.ShutDown or ClusterRunState.ShutDownInRecovery)
            await instance.Controller.EndArchiverAsync(ArchiverPatience);
        FenceReport fence = await instance.Controller.FenceAsync(FenceLimit);
        string why = stop is StopResult.Refused refused ? refused.Reason : late;
        return new(fence.Proof is null ? $"{why}, and {fence.Left} could not be killed" : $"{why} and was killed");
    }

    /// <summary>Ends the agent's own session and commits its report while clients can still write, so that neither competes with the shutdown.</summary>
    private async Task SettleAsync()
    {
        long beganMs = BootClock.NowMs;
        await Task.WhenAny(Task.Run(async () => await instance.Reader.DisconnectAsync()), Task.Delay(SettleMs));
        while (CurrentState?.Invoke().Members.GetValueOrDefault(self) is { Report.State: PostgresState.Running } && BootClock.NowMs - beganMs < SettleMs)
            await Task.Delay(1);
    }

    private async Task CheckpointAsync(CancellationToken cancellation)
    {
        progress("running a checkpoint to shorten the shutdown");
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        ending.CancelAfter(instance.Settings.CheckpointLimit);
        // A server that hangs does not answer the request to cancel either.
        ActionOutcome checkpoint = await ActionOutcome.OfAsync(
            async () => new((await instance.Commands.CheckpointAsync(ending.Token).WaitAsync(ending.Token)).Error));
        if (checkpoint.Failure is { } error) LogHook("The checkpoint before the shutdown", error);
    }

    /// <summary>The stop goes on whatever becomes of the command. No writes wait for it while another member leads.</summary>
    private async Task RunBeforeStopAsync(ActionContext context, CancellationToken cancellation)
    {
        bool follows = context.State.Leader is { } leader && leader != self;
        TimeSpan total = instance.Settings.CheckpointLimit;
        ProgressLimit limit = LimitOf("before_stop", follows ? null : StandstillRules.HookLimitMs(context.State.Settings, 0), total);
        if (await HookCommand.RunAsync(instance.Settings.BeforeStop, total, cancellation, limit) is { } failure) LogHook("before_stop", failure);
    }

    /// <summary>
    /// Null when it cannot be read soon: the fence that follows must neither wait for a disk that hangs nor fail with it. The stop is tried again as long as
    /// that lasts, and must not keep a thread for every attempt.
    /// </summary>
    internal async Task<ClusterRunState?> ReadRunStateAsync()
    {
        if (!runState.IsCompleted) return null;
        runState = Task.Run(async () => (await DataDirectory.ReadControlDataAsync(instance.Settings, CancellationToken.None)).Control?.State);
        await Task.WhenAny(runState, Task.Delay(RunStateLimit));
        return runState.IsCompletedSuccessfully ? runState.Result : null;
    }

    /// <summary>
    /// A fast stop. Its last step is the archiver's, which may take as long as archive_command does: when the shutdown checkpoint is on disk and whoever shall
    /// lead has it, the archiver may end the file that it is at, and what is left then is killed. Only after that is the stop verified.
    /// </summary>
    private async Task<StopResult> StopAsync(TimeSpan patience, bool mayHandOver, ActionContext context, CancellationToken cancellation)
    {
        IReadOnlyCollection<int> consumers = context.Status is { InRecovery: false } primary
            && FeedSlots.Transferable(context.State.Settings, primary.Slots, primary.MajorVersion) is { IsEmpty: false } feeds
            ? await instance.Commands.ReadConsumersAsync(feeds, FeedPatience, cancellation)
            : [];
        IReadOnlyCollection<int> everyConsumer = context.Status is { InRecovery: false, HasLogicalWal: true }
            ? await instance.Commands.ReadConsumersAsync(null, FeedPatience, cancellation)
            : [];
        Task<StopResult> stop = instance.Controller.StopAsync(StopMode.Fast, patience, cancellation);
        bool guards = instance.Settings.GuardsFeeds && context.Status is { InRecovery: false, MajorVersion: >= FeedCopies.CopyingMajor };
        Task release = guards || consumers.Count > 0 ? ReleaseFeedsAsync(stop, consumers, guards) : Task.CompletedTask;
        if (everyConsumer.Count > 0) release = Task.WhenAll(release, EndLateConsumersAsync(stop, everyConsumer, context));
        while (mayHandOver && await Task.WhenAny(stop, Task.Delay(HandoverLook, CancellationToken.None)) != stop)
        {
            // The limits of the stop hold on a disk that hangs, too.
            Task<ControlData?> reading = Task.Run(
                async () => (await DataDirectory.ReadControlDataAsync(instance.Settings, CancellationToken.None)).Control, CancellationToken.None);
            if (await Task.WhenAny(stop, reading) == stop) break;
            ControlData? control = await reading;
            if (control?.State != ClusterRunState.ShutDown) continue;
            if (HandoverRules.WhoHasAll(CurrentState?.Invoke() ?? context.State, self, control.CheckpointLocation) is not { } heir) continue;
            // PostgreSQL ends with its archiver; the next look is for what does not.
            if (await instance.Controller.EndArchiverAsync(ArchiverPatience)) continue;
            LogHandedOver(control.CheckpointLocation.ToString(), heir, ArchiveBacklog.Count(instance.Settings.DataDir));
            await instance.Controller.FenceAsync(FenceLimit);
            break;
        }
        // It writes a file that the next start writes too.
        await release;
        return await stop;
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
    private async Task EndLateConsumersAsync(Task stop, IReadOnlyCollection<int> consumers, ActionContext context)
    {
        TimeSpan patience = TimeSpan.FromMilliseconds(Math.Min(context.State.Settings.TtlMs, instance.Settings.PgCtlTimeout.TotalMilliseconds) / 2);
        if (await Task.WhenAny(stop, Task.Delay(patience, CancellationToken.None)) == stop) return;
        if (instance.Controller.EndProcesses(consumers) is > 0 and var ended) LogSentAway(ended);
    }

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

    private async Task<ActionOutcome> RestartAsync(RestartAction action, ActionContext context, CancellationToken cancellation)
    {
        if (context.Status is not null) await instance.Configuration.KeepRunningAsync(instance.Commands, QueryLimit, cancellation);
        // A command that hangs may ignore the signal of a clean stop too.
        ActionOutcome stop = await StopAsync(action.AsPrimaryUnder is not null, context, cancellation, limit: action.WithoutArchive ? HungStopLimit : null);
        if (instance.Controller.VerifyStopped() is not { } proof) return stop;
        if (context.Status is { InRecovery: true } standby && !instance.Settings.CopiesLogicalSlots)
            foreach (ReplicationSlot slot in standby.Slots.Where(static slot => slot.IsSynced)) SlotDirectories.Remove(instance.Settings, proof, slot.Name);
        TimeSpan patience = action.TimeoutMs is { } timeoutMs ? TimeSpan.FromMilliseconds(timeoutMs) : StartLimit(context);
        if (action is { TakesRestored: true, AsPrimaryUnder: { } under }) return await StartRestoredAsync(under, proof, patience, context, cancellation);
        if (action.AsPrimaryUnder is { } epoch) return await StartPrimaryAsync(epoch, new(), patience, context, cancellation);
        // In pause people may have restored a backup, and have it started so. Whom it is pointed to it was pointed to before.
        ActionContext present = OfPresentLife(context);
        if (action.Upstream is not null && present.Incarnation != context.Incarnation)
            Note(FollowMarkFile.Read(instance.Settings.DataDir, self, context.Incarnation), present);
        ConfiguredRole.Standby role = await StandbyAsync(action.Upstream, context, cancellation);
        return await StartAsync(LaunchMode.Standby, Epoch.None, role with { WithoutArchive = action.WithoutArchive }, patience, cancellation);
    }
}
