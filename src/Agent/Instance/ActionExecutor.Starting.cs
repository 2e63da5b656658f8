using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Backups;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <content>Starts PostgreSQL, and waits for it.</content>
public sealed partial class ActionExecutor
{
    private readonly StartChecker starts = new(instance);

    /// <summary>
    /// The names for which commits wait are lost only with their file. Then nothing is acknowledged before they are set anew: others may be elected by the set
    /// in the log.
    /// </summary>
    private Task<ActionOutcome> StartPrimaryAsync(Epoch epoch, ConfiguredRole.Primary role, ActionContext context, CancellationToken cancellation)
    {
        var names = new SynchronousNames(instance.Settings);
        if (context.State.Sync is { Standbys.IsEmpty: false } sync && sync.Leader == self && !names.IsManaged) names.Write(SyncNames.Blocked.ToString(), false);
        if (instance.Settings.GuardsFeeds) WriteAwaited(context.FeedStandbys);
        return StartAsync(LaunchMode.Primary, epoch, role, context.Limits, cancellation);
    }

    /// <summary>
    /// When PostgreSQL gives up while it starts, it is started once more, within the same time and under the same conditions, with what it had at its last
    /// start: what only a start can judge must not keep it down.
    /// </summary>
    private async Task<ActionOutcome> StartAsync(LaunchMode mode, Epoch epoch, ConfiguredRole role, ActionLimits limits, CancellationToken cancellation)
    {
        long endsMs = BootClock.NowMs + limits.StartMs;
        ServerConfiguration files = instance.Configuration;
        instance.Former = null;
        instance.Recovery.Starting(endsCall: false);
        (ActionOutcome outcome, bool gaveUp) = await StartOnceAsync(files, mode, epoch, role, limits, cancellation);
        if (outcome.Failure is not { } failure || !gaveUp || cancellation.IsCancellationRequested || WhyNotOurs() is not null) return outcome;
        FormerStart? used = null;
        try
        {
            if (await files.TakeFormerAsync(failure, cancellation) is not { } former) return outcome;
            TimeSpan left = TimeSpan.FromMilliseconds(endsMs - BootClock.NowMs);
            if (left <= TimeSpan.Zero) return outcome;
            LogFormer(former.Names, failure);
            (ActionOutcome second, _) = await StartOnceAsync(files, mode, epoch, role, limits with { StartMs = (long)left.TotalMilliseconds }, cancellation);
            if (second.Failure is { } also)
                return Words(also) == Words(failure) ? outcome : new($"{failure}; a second start with the previous values "
                    + $"of {former.Names} also failed: {also}");
            used = former;
            return second;
        }
        finally
        {
            // Whatever kept it from starting may be mended before the next time. What only stood beside it is to hold at once.
            if (files.TakeConfigured()) instance.Controller.Reload();
            // Now that people's files are theirs again: whoever looked before would take what is gone from them for corrected.
            instance.Former = used;
        }
    }

    /// <summary>Without the numbers: time and process differ each time.</summary>
    private static string Words(string failure) => string.Concat(failure.Where(static c => !char.IsAsciiDigit(c)));

    private async Task<(ActionOutcome Outcome, bool GaveUp)> StartOnceAsync(
        ServerConfiguration files, LaunchMode mode, Epoch epoch, ConfiguredRole role, ActionLimits limits, CancellationToken cancellation)
    {
        progress("starting PostgreSQL");
        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation);
        if (control is null) return (new(error!), false);
        if ((starts.WhyRefused() ?? WhyDiverged(control, role)) is { } refusal) return (new(refusal), false);
        new RestoredCopy(instance.Settings).Settle(instance.Controller);
        DataDirectory.CorrectMode(instance.Settings.DataDir);
        AttachedDirectories.Learn(instance.Settings, control.SystemIdentifier, control.MajorVersion);
        (TimelineId? timeline, bool withoutArchive) = await SelectTimelineAsync(role, limits, cancellation);
        if (role is ConfiguredRole.Standby) await SkipAbandonedRecordAsync(control, cancellation);
        ConfigurationWrite write = await files.WriteAsync(role, control.MajorVersion, cancellation);
        if (write is ConfigurationWrite.Refused refused) return (new(refused.Reason), false);
        keepsAccess = write is ConfigurationWrite.Written { KeepsAccess: true };
        new ArchiveOverrides(instance.Settings).Set(ArchiveOverrides.NoRestore, withoutArchive);
        if (Backlog is not null) await Backlog.BeforeStartAsync(mode == LaunchMode.Primary, hasCrashed: !control.IsCleanShutdown);
        // On disk before anything can be written: whoever finds it running without a lease must know whose it is.
        if (mode == LaunchMode.Primary) DataIncarnation.Mark(instance.Settings.DataDir, self, instance.Group);
        if (mode == LaunchMode.Primary && !permits(epoch)) return (new($"the lease of epoch {epoch} expired before "
            + "PostgreSQL was started"), false);
        ImmutableArray<string> options = files.CommandLine(mode, control);
        var request = new LaunchRequest(mode, epoch, timeline is null ? options : options.Add($"{ForeignTimelines.Option}{timeline}"));
        long launchedMs = BootClock.NowMs;
        LaunchResult launch = instance.Controller.Launch(request);
        // A guard that an earlier version has started takes a running archive_command for a part of PostgreSQL.
        for (long endsMs = BootClock.NowMs + limits.StartMs;
            launch is LaunchResult.Refused && BootClock.NowMs < endsMs && instance.ArchiveCalls.Find().Count > 0;)
        {
            await Task.Delay(HandoverLook, cancellation);
            launch = instance.Controller.Launch(request);
        }
        if (launch is not LaunchResult.Launched launched) return (new(((LaunchResult.Refused)launch).Reason), false);
        StartProgress result = await WaitStartedAsync(launched.Postmaster, mode, limits, cancellation);
        if (await starts.FenceIfWrongAsync(result, mode, control) is { } wrong) return (new(wrong), false);
        if (result is StartProgress.Exited exited)
        {
            // The socket lock of a killed server outlasts a rewind or a re-clone, and another process may have its process ID by now.
            bool wasLocked = (await StaleLockFiles.RemoveSocketLocksAsync(instance.Settings, instance.Controller, cancellation)).Count > 0;
            string why = instance.Controller.WasFencedSince(launchedMs) ? "automatic fencing killed it" : exited.Why;
            return (new($"PostgreSQL exited during startup: {why}"), exited.GaveUp && !wasLocked);
        }
        // Whoever recovers has taken all that a start judges.
        if (result is StartProgress.Ready || PostmasterPidFile.Read(instance.Settings.DataDir) is { State: PostmasterState.Starting })
            await files.KeepStartedAsync(CancellationToken.None);
        return (ActionOutcome.Ok, false);
    }

    /// <summary>The start overwrites the state in the control file, so its evidence must be on disk first.</summary>
    private string? WhyDiverged(ControlData control, ConfiguredRole role)
    {
        var mark = new StandbyMarkFile(instance.Settings.DataDir, self);
        OutsideChange change = mark.ChangeOf(control);
        bool isExempt = change == OutsideChange.RanAsPrimary
            ? instance.OwnsTimeline() == true
            : CurrentState?.Invoke().LatestPromotion is null;
        if (change == OutsideChange.None || isExempt) return null;
        if (change == OutsideChange.RanAsPrimary) mark.NoteWrites();
        // The candidate of a failover with --accept-data-loss starts without an upstream.
        return role is ConfiguredRole.Standby { Upstream: null }
            ? null
            : "the data was changed without the agent, and no longer matches the cluster's WAL; re-clone this member";
    }

    /// <summary>A standby may wait for WAL of its upstream before it is ready: when another leads meanwhile, it is decided anew what becomes of it.</summary>
    private async Task<StartProgress> WaitStartedAsync(Postmaster postmaster, LaunchMode mode, ActionLimits limits, CancellationToken cancellation)
    {
        string? Leadership() => CurrentState?.Invoke() is { } state ? ActionContexts.ContextOf(state) : null;
        long endsMs = BootClock.NowMs + limits.StartMs;
        string? before = Leadership();
        while (true)
        {
            TimeSpan left = TimeSpan.FromMilliseconds(Math.Max(0, endsMs - BootClock.NowMs));
            bool isLast = mode == LaunchMode.Primary || left <= LeadershipPoll;
            StartProgress progress = await instance.Controller.WaitReadyAsync(postmaster, isLast ? left : LeadershipPoll, cancellation);
            if (isLast || progress is not StartProgress.StillStarting || Leadership() != before || IsAtStandstill(postmaster, limits)) return progress;
        }
    }

    /// <summary>Whether the HA loop has to decide: the standby waits for its <c>restore_command</c>, or has nothing to replay and may lack a source.</summary>
    private bool IsAtStandstill(Postmaster postmaster, ActionLimits limits)
    {
        if (CurrentState is null) return false;
        RecoveryView recovery = instance.Recovery.Look(postmaster, instance.Settings.DataDir).View;
        return recovery.RestoreBusyMs >= limits.RestoreMs
            || (recovery.IsIdle && (recovery.WithoutArchiveSinceMs is not null || instance.Configuration.HasNoUpstream()));
    }

    /// <summary>The timeline that a standby is fixed to, or null for the latest; and whether it starts without its <c>restore_command</c>.</summary>
    private async Task<(TimelineId? Timeline, bool WithoutArchive)> SelectTimelineAsync(
        ConfiguredRole role, ActionLimits limits, CancellationToken cancellation)
    {
        if (role is not ConfiguredRole.Standby) return default;
        bool withoutArchive = limits.Archive == ArchiveUse.Never;
        if (CurrentState?.Invoke() is not { } state) return (null, withoutArchive);
        if (TimelineRules.Recorded(state) is not { } recorded) return (state.Leader == self ? state.Lease!.SupersedingTimeline : null, withoutArchive);
        var timelines = new ForeignTimelines(instance.Settings);
        bool? isForeign = withoutArchive ? false : await timelines.IsArchivedAsync(recorded.Next, TimeSpan.FromMilliseconds(limits.HistoryMs), cancellation);
        withoutArchive |= isForeign is null && limits.Archive == ArchiveUse.IfFast;
        PostgresAddress? leader = state.Leader is { } holder && holder != self ? AddressOf(state, holder) : null;
        TimelineId? selected = await timelines.PrepareAsync(recorded, own => TimelineRules.OwnTarget(state, self, own),
            own => TimelineRules.SkipsAfter(state, own), leader, isForeign ?? !withoutArchive, cancellation);
        if (selected is { } target) LogFixedTimeline(target.Value);
        return (selected, withoutArchive);
    }

    /// <summary>Creates the <see cref="ForkSegment"/> of a standby that is marked as following the current leader.</summary>
    private async Task SkipAbandonedRecordAsync(ControlData control, CancellationToken cancellation)
    {
        if (CurrentState?.Invoke() is not { Leadership: Led led } state || TimelineRules.Recorded(state) is not { } recorded) return;
        string data = instance.Settings.DataDir;
        var timelines = new ForeignTimelines(instance.Settings);
        foreach (Promotion promotion in state.Lineage)
        {
            var segment = new ForkSegment(data, control, promotion);
            if (!segment.IsNeeded(cancellation)) continue;
            if (FollowMarkFile.Read(data, self, DataIncarnation.Read(data, self))?.IsFor(led.Promotion) != true) return;
            await timelines.CopyHistoryAsync(recorded, AddressOf(state, led.Lease.Holder), cancellation);
            if (timelines.HasHistory(promotion.Timeline)) segment.Create();
        }
    }

    private async Task<ActionOutcome> StartStandbyAsync(StartStandbyAction start, ActionContext context, CancellationToken cancellation)
    {
        if (start.KeepsUnloggedTables && UnloggedTables.ExistIn(instance.Settings.DataDir))
            return new("a read-only start would empty the unlogged tables, so PostgreSQL stays stopped until a majority of the voters runs");
        await ArchiveEndAsync(context, cancellation);
        Note(start.Mark, OfPresentLife(context));
        ConfiguredRole.Standby role = await StandbyAsync(start.Upstream, context, cancellation);
        return await StartAsync(LaunchMode.Standby, Epoch.None, role, context.Limits, cancellation);
    }

    /// <summary>
    /// A backup of this very node brings the life that its data had then. The log may count that one as synchronous, which had what the backup lacks: so what
    /// people restored begins a life of its own when it is started.
    /// </summary>
    private ActionContext OfPresentLife(ActionContext context) => DataDirectory.IsRestoredBackup(instance.Settings.DataDir)
        ? context with { Incarnation = DataIncarnation.Draw(instance.Settings.DataDir, self) }
        : context;
}
