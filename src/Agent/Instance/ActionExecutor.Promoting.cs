using Patroni.Raft.Linux;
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
    private const long ShortestStandstillMs = 15_000;
    private static readonly TimeSpan ExitPatience = TimeSpan.FromSeconds(2);
    private const int MostPromotionDoublings = 4;
    private int prePromoteKills;
    private int promotionKills;

    private async Task<ActionOutcome> PromoteAsync(PromoteAction action, ActionContext context, CancellationToken cancellation)
    {
        progress("promoting");
        TimeSpan limit = StartLimit(context);
        if (action.BlocksCommits && await StartBlockedAsync(context, cancellation) is { Failure: not null } unblocked) return unblocked;
        if (await RunPrePromoteAsync(limit, context, cancellation) is { } failure)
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
        var mark = new PromotionMarkFile(action.Epoch, action.From ?? context.Timeline, self, context.Incarnation);
        if (instance.Controller.Current is not { } postmaster) return new($"PostgreSQL in {instance.Settings.DataDir} is not running");
        if (instance.Controller.Promote(mark) is SignalResult.Refused refused) return new(refused.Reason);
        return await AwaitPromotionAsync(postmaster, limit, context, cancellation);
    }

    private async Task<string?> RunPrePromoteAsync(TimeSpan total, ActionContext context, CancellationToken cancellation)
    {
        ProgressLimit limit = LimitOf("pre_promote", StandstillRules.HookLimitMs(context.State.Settings, prePromoteKills), total);
        long beganMs = BootClock.NowMs;
        string? failure = await HookCommand.RunAsync(instance.Settings.PrePromote, total, cancellation, limit);
        long elapsedMs = BootClock.NowMs - beganMs;
        // Timers can fire slightly early.
        if (failure is not null && elapsedMs >= 0.9 * limit.Standstill.TotalMilliseconds) prePromoteKills++;
        else if (failure is null && elapsedMs < StandstillRules.HookLimitMs(context.State.Settings, 0)) prePromoteKills = 0;
        return failure;
    }

    /// <summary>Every process of a server that is started with the names has them. Names that were proven earlier have been in the file since.</summary>
    private async Task<ActionOutcome> StartBlockedAsync(ActionContext context, CancellationToken cancellation)
    {
        var names = new SynchronousNames(instance.Settings);
        string blocked = SyncNames.Blocked.ToString();
        if (names.AreOnly(blocked)) return ActionOutcome.Ok;
        bool withoutArchive = instance.Controller.Current is { } running
            && instance.Recovery.Look(running, instance.Settings.DataDir).View.WithoutArchiveSinceMs is not null;
        names.Write(blocked, false);
        return await RestartAsync(new(null, null) { WithoutArchive = withoutArchive }, context, cancellation);
    }

    private async Task<ActionOutcome> AwaitPromotionAsync(Postmaster postmaster, TimeSpan limit, ActionContext context, CancellationToken cancellation)
    {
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
            if (WhyStuck(look, startup, BootClock.NowMs - beganMs, context) is not { } obstacle) continue;
            await waiting.CancelAsync();
            return new(obstacle);
        }
        if (await promotion is { } done)
        {
            promotionKills = 0;
            if (done.History.Ancestors is [.., var parent])
                await new ForeignTimelines(instance.Settings).FetchSkippedAsync(parent.Timeline, done.Timeline, cancellation);
            return ActionOutcome.Ok;
        }
        cancellation.ThrowIfCancellationRequested();
        // The postmaster removes its pid file just before it exits.
        await Task.WhenAny(postmaster.Exited, Task.Delay(ExitPatience, CancellationToken.None));
        return await instance.Controller.WaitReadyAsync(postmaster, TimeSpan.Zero, cancellation) is StartProgress.Exited exited
            ? new($"PostgreSQL exited during its promotion: {exited.Why}")
            : new($"PostgreSQL did not leave recovery within {limit.TotalSeconds:0.#} s");
    }

    private string? WhyStuck(RecoveryLook look, int startup, long elapsedMs, ActionContext context)
    {
        if (look.View.RestoreHangs(context.State.Settings)) return $"restore_command delivered nothing for {look.View.RestoreSilentMs / 1000} s";
        if (look.StartupPid != 0 && look.StartupPid != startup) return "PostgreSQL crashed during its promotion and restarted recovery";
        long limitMs = Math.Max(ShortestStandstillMs, context.State.Settings.TtlMs);
        // Without another candidate, a restart still removes a hung process. The limit doubles, in case the promotion is only slow.
        if (!SwitchoverRules.IsFailoverPossible(CurrentState?.Invoke() ?? context.State, self, default))
            limitMs <<= Math.Min(promotionKills, MostPromotionDoublings);
        if (Math.Min(look.StandstillMs, elapsedMs) < limitMs) return null;
        promotionKills++;
        return $"the promotion made no progress for {limitMs / 1000} s";
    }
}
