using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Archiving;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Markers;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Instance;

/// <content>Promotes PostgreSQL, and checks that the promotion makes progress.</content>
public sealed partial class ActionExecutor
{
    private static readonly TimeSpan ExitPatience = TimeSpan.FromSeconds(2);

    private async Task<ActionOutcome> PromoteAsync(PromoteAction action, ActionContext context, CancellationToken cancellation)
    {
        progress("promoting");
        if (action.Names is { } names && await SetNamesAsync(names, context, cancellation) is { Failure: not null } unset) return unset;
        interrupts = false;
        StepLimit hook = context.Limits.PrePromote;
        if (await HookCommand.RunAsync(instance.Settings.PrePromote, TotalOf(hook), cancellation, StandstillOf("pre_promote", hook)) is { } failure)
            return new($"pre_promote failed: {failure}");
        // Consumers that come at once get nothing that only this node has.
        if (instance.Settings.GuardsFeeds && context.Status is not { MajorVersion: < FeedCopies.CopyingMajor })
        {
            WriteAwaited(context.FeedStandbys);
            instance.Controller.Reload();
        }
        if (!permits(action.Epoch)) return new($"the lease of epoch {action.Epoch} expired before the promotion started");
        // First: what is left of another group would take the mark of this promotion along when it goes.
        DataIncarnation.Mark(instance.Settings.DataDir, self, instance.Group);
        if (action.Skips is { } skipped) new ForeignTimelines(instance.Settings).Reserve(skipped);
        // The abandoned promotion may have archived this segment as .partial, and a command that refuses to overwrite would then fail
        // forever. PostgreSQL makes no .partial file of a segment that is marked as archived. Recovery reads the new timeline's copy.
        if (action.ArchivedPartial is { } last) new ArchiveStatus(instance.Settings.DataDir).Skip(last);
        SkipForkSegments(context);
        var mark = new PromotionMarkFile(action.Epoch, action.From ?? context.Timeline, self, context.Incarnation);
        if (instance.Controller.Current is not { } postmaster) return new($"PostgreSQL in {instance.Settings.DataDir} is not running");
        if (instance.Controller.Promote(mark) is SignalResult.Refused refused) return new(refused.Reason);
        interrupts = true;
        return await AwaitPromotionAsync(postmaster, context.Limits.Promotion, cancellation);
    }

    /// <summary>A failure only endangers later archiving, so the promotion continues.</summary>
    private void SkipForkSegments(ActionContext context)
    {
        if (context.SegmentBytes == 0) return;
        try
        {
            new ArchiveStatus(instance.Settings.DataDir).SkipForkSegments(context.Timeline, context.SegmentBytes);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogHook("Marking the last segments of earlier timelines", ErrorText.Of(error));
        }
    }

    /// <summary>Every process of a server that is started with the names has them. Names that were proven earlier have been in the file since.</summary>
    private async Task<ActionOutcome> SetNamesAsync(SyncNames wanted, ActionContext context, CancellationToken cancellation)
    {
        var names = new SynchronousNames(instance.Settings);
        if (names.AreOnly(wanted.ToString())) return ActionOutcome.Ok;
        names.Write(wanted.ToString(), false);
        if (wanted.IsBlocked) return await RestartAsync(new(null, null), context, cancellation);
        // A process that is late in giving up its names only delays a commit.
        return new((instance.Controller.Reload() as SignalResult.Refused)?.Reason);
    }

    private async Task<ActionOutcome> AwaitPromotionAsync(Postmaster postmaster, StepLimit limits, CancellationToken cancellation)
    {
        TimeSpan limit = limits.TotalMs is null ? TimeSpan.MaxValue : TotalOf(limits);
        using CancellationTokenSource waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<PromotionOutcome?> promotion = instance.Commands.WaitPromotedAsync(limit, waiting.Token);
        long beganMs = BootClock.NowMs;
        bool summarizes = true;
        int startup = 0;
        while (await Task.WhenAny(promotion, Task.Delay(SummarizerPause, CancellationToken.None)) != promotion)
        {
            // A promotion may wait for a process that sleeps.
            summarizes = summarizes && instance.Controller.WakeSummarizer();
            RecoveryLook look = instance.Recovery.Look(postmaster, instance.Settings.DataDir);
            if (startup == 0) startup = look.StartupPid;
            if (WhyStuck(look, startup, BootClock.NowMs - beganMs, limits) is not { } obstacle) continue;
            await waiting.CancelAsync();
            return new(obstacle);
        }
        if (await promotion is { } done)
        {
            if (done.History.Forks is [.., var parent])
                await new ForeignTimelines(instance.Settings).FetchSkippedAsync(parent.Timeline, done.Timeline, cancellation);
            return ActionOutcome.Ok;
        }
        cancellation.ThrowIfCancellationRequested();
        // The postmaster removes its pid file just before it exits.
        await Task.WhenAny(postmaster.Exited, Task.Delay(ExitPatience, CancellationToken.None));
        return await instance.Controller.WaitReadyAsync(postmaster, TimeSpan.Zero, cancellation) is StartProgress.Exited exited
            ? new($"PostgreSQL exited during its promotion: {exited.Why}")
            : new($"PostgreSQL did not leave recovery within {(BootClock.NowMs - beganMs) / 1000} s");
    }

    private static string? WhyStuck(RecoveryLook look, int startup, long elapsedMs, StepLimit limits) =>
        look.StartupPid != 0 && look.StartupPid != startup ? "PostgreSQL crashed during its promotion and restarted recovery"
        : Math.Min(look.StandstillMs, elapsedMs) >= limits.StandstillMs ? $"the promotion made no progress for {limits.StandstillMs / 1000} s"
        : null;
}
