using System.Collections.Immutable;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <content>Starts PostgreSQL, and waits for it.</content>
public sealed partial class ActionExecutor
{
    /// <summary>
    /// The names for which commits wait are lost only with their file. Then nothing is acknowledged before they are set anew: others may be elected by the set
    /// in the log.
    /// </summary>
    private Task<ActionOutcome> StartPrimaryAsync(Epoch epoch, ConfiguredRole.Primary role, TimeSpan patience, ActionContext context,
        CancellationToken cancellation)
    {
        var names = new SynchronousNames(instance.Settings);
        if (context.State.Sync is { Standbys.IsEmpty: false } sync && sync.Leader == self && !names.IsManaged) names.Write(SyncNames.Blocked.ToString(), false);
        if (instance.Settings.GuardsFeeds) WriteAwaited(context.FeedStandbys);
        return StartAsync(LaunchMode.Primary, epoch, role, patience, cancellation);
    }

    /// <summary>
    /// When PostgreSQL gives up while it starts, it is started once more, within the same time and under the same conditions, with what it had at its last
    /// start: what only a start can judge must not keep it down.
    /// </summary>
    private async Task<ActionOutcome> StartAsync(LaunchMode mode, Epoch epoch, ConfiguredRole role, TimeSpan patience, CancellationToken cancellation)
    {
        long endsMs = BootClock.NowMs + (long)patience.TotalMilliseconds;
        ServerConfiguration files = instance.Configuration;
        instance.Former = null;
        instance.Recovery.Configured(withoutArchive: role is ConfiguredRole.Standby { WithoutArchive: true });
        (ActionOutcome outcome, bool gaveUp) = await StartOnceAsync(files, mode, epoch, role, patience, cancellation);
        if (outcome.Failure is not { } failure || !gaveUp || cancellation.IsCancellationRequested || WhyNotOurs() is not null) return outcome;
        FormerStart? used = null;
        try
        {
            if (await files.TakeFormerAsync(failure, cancellation) is not { } former) return outcome;
            TimeSpan left = TimeSpan.FromMilliseconds(endsMs - BootClock.NowMs);
            if (left <= TimeSpan.Zero) return outcome;
            LogFormer(former.Names, failure);
            (ActionOutcome second, _) = await StartOnceAsync(files, mode, epoch, role, left, cancellation);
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
        ServerConfiguration files, LaunchMode mode, Epoch epoch, ConfiguredRole role, TimeSpan patience, CancellationToken cancellation)
    {
        progress("starting PostgreSQL");
        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(instance.Settings, cancellation);
        if (control is null) return (new(error!), false);
        new RestoredCopy(instance.Settings).Settle(instance.Controller);
        DataDirectory.CorrectMode(instance.Settings.DataDir);
        AttachedDirectories.Learn(instance.Settings, control.SystemIdentifier, control.MajorVersion);
        TimelineId? timeline = await SelectTimelineAsync(role, cancellation);
        ConfigurationWrite write = await files.WriteAsync(role, control.MajorVersion, cancellation);
        if (write is ConfigurationWrite.Refused refused) return (new(refused.Reason), false);
        keepsAccess = write is ConfigurationWrite.Written { KeepsAccess: true };
        // On disk before anything can be written: whoever finds it running without a lease must know whose it is.
        if (mode == LaunchMode.Primary) DataIncarnation.Mark(instance.Settings.DataDir, self, instance.Group);
        if (mode == LaunchMode.Primary && !permits(epoch)) return (new($"the lease of epoch {epoch} expired before "
            + "PostgreSQL was started"), false);
        ImmutableArray<string> options = files.CommandLine(mode, control);
        LaunchResult launch = instance.Controller.Launch(new(mode, epoch, timeline is null ? options : options.Add($"{ForeignTimelines.Option}{timeline}")));
        if (launch is not LaunchResult.Launched launched) return (new(((LaunchResult.Refused)launch).Reason), false);
        StartProgress result = await WaitStartedAsync(launched.Postmaster, mode, patience, cancellation);
        if (result is StartProgress.Exited exited) return (new($"PostgreSQL exited during startup: {exited.Why}"), exited.GaveUp);
        // Whoever recovers has taken all that a start judges.
        if (result is StartProgress.Ready || PostmasterPidFile.Read(instance.Settings.DataDir) is { State: PostmasterState.Starting })
            await files.KeepStartedAsync(CancellationToken.None);
        return (ActionOutcome.Ok, false);
    }

    /// <summary>A standby may wait for WAL of its upstream before it is ready: when another leads meanwhile, it is decided anew what becomes of it.</summary>
    private async Task<StartProgress> WaitStartedAsync(Postmaster postmaster, LaunchMode mode, TimeSpan patience, CancellationToken cancellation)
    {
        string? Leadership() => CurrentState?.Invoke() is { } state ? ActionContexts.ContextOf(state) : null;
        long endsMs = BootClock.NowMs + (long)patience.TotalMilliseconds;
        string? before = Leadership();
        while (true)
        {
            TimeSpan left = TimeSpan.FromMilliseconds(Math.Max(0, endsMs - BootClock.NowMs));
            bool isLast = mode == LaunchMode.Primary || left <= LeadershipPoll;
            StartProgress progress = await instance.Controller.WaitReadyAsync(postmaster, isLast ? left : LeadershipPoll, cancellation);
            if (isLast || progress is not StartProgress.StillStarting || Leadership() != before || IsAtStandstill(postmaster)) return progress;
        }
    }

    /// <summary>Whether more waiting cannot help a standby: its <c>restore_command</c> hangs, or it has no upstream and nothing left to replay.</summary>
    private bool IsAtStandstill(Postmaster postmaster)
    {
        if (CurrentState?.Invoke() is not { } state) return false;
        RecoveryView recovery = instance.Recovery.Look(postmaster, instance.Settings.DataDir).View;
        return recovery.RestoreHangs(state.Settings) || (recovery.IsIdle && instance.Configuration.HasNoUpstream());
    }

    /// <summary>The timeline that a standby is fixed to; null for the latest.</summary>
    private async Task<TimelineId?> SelectTimelineAsync(ConfiguredRole role, CancellationToken cancellation)
    {
        if (role is not ConfiguredRole.Standby standby || CurrentState?.Invoke() is not { } state || TimelineRules.Recorded(state) is not { } recorded)
            return null;
        PostgresAddress? leader = state.Leader is { } holder && holder != self ? AddressOf(state, holder) : null;
        TimelineId? selected = await new ForeignTimelines(instance.Settings)
            .PrepareAsync(recorded, own => TimelineRules.SkipsAfter(state, own), leader, !standby.WithoutArchive, cancellation);
        if (selected is not null) LogFixedTimeline(recorded.Value);
        return selected;
    }

    private async Task<ActionOutcome> StartStandbyAsync(StartStandbyAction start, ActionContext context, CancellationToken cancellation)
    {
        await ArchiveAsync(context, isDetached: false, cancellation);
        await ArchiveEndAsync(context, cancellation);
        Note(start.Mark, OfPresentLife(context));
        ConfiguredRole.Standby role = await StandbyAsync(start.Upstream, context, cancellation);
        return await StartAsync(LaunchMode.Standby, Epoch.None, role, StartPatience(context), cancellation);
    }

    /// <summary>
    /// A backup of this very node brings the life that its data had then. The log may count that one as synchronous, which had what the backup lacks: so what
    /// people restored begins a life of its own when it is started.
    /// </summary>
    private ActionContext OfPresentLife(ActionContext context) => DataDirectory.IsRestoredBackup(instance.Settings.DataDir)
        ? context with { Incarnation = DataIncarnation.Draw(instance.Settings.DataDir, self) }
        : context;

    /// <summary>
    /// How long an action waits for a start. One that takes longer goes on; the HA loop sees it starting and judges by the time it may take.
    /// </summary>
    private TimeSpan StartPatience(ActionContext context)
    {
        TimeSpan limit = StartLimit(context);
        return limit < instance.Settings.PgCtlTimeout ? limit : instance.Settings.PgCtlTimeout;
    }

    /// <summary><c>primary_start_timeout</c>; 0 asks for a failover once <c>pg_ctl_timeout</c> did not suffice.</summary>
    private TimeSpan StartLimit(ActionContext context) => context.State.Settings.PrimaryStartTimeoutMs is > 0 and var limitMs
        ? TimeSpan.FromMilliseconds(limitMs)
        : instance.Settings.PgCtlTimeout;
}
