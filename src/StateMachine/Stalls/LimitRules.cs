using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Archiving;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Stalls;

/// <summary>Chooses the time limits of actions. Work that makes progress has no total limit, unless the operator has set one.</summary>
public static class LimitRules
{
    private const long ConsumerMarginMs = 5_000, ShortestPatienceMs = 30_000, HungMs = 2_000, ShortHistoryMs = 3_000;
    private const long ReceiverPatienceMs = 2_000;
    private const int MostHookDoublings = 10, MostPromotionDoublings = 4;

    /// <summary>The limits of an action that begins now.</summary>
    public static ActionLimits Of(NodeView view, NodeAction action)
    {
        DynamicConfiguration settings = view.State.Settings;
        long pgCtlMs = view.Traits.PgCtlTimeoutMs, startMs = settings.PrimaryStartTimeoutMs > 0 ? settings.PrimaryStartTimeoutMs : pgCtlMs;
        // A script may wait silently, as a fencing script does. Only an explicit stall timeout limits that.
        long? hookMs = settings.PrimaryStallTimeoutMs is > 0 and var explicitMs ? explicitMs : null;
        int failures = RetryRules.AttemptsOf(view, ActionKind.Promote)?.Count ?? 0;
        ArchiveUse archive = action switch
        {
            RestartAction { WithoutArchive: true } => ArchiveUse.Never,
            PromoteAction when view.Server.Recovery.WithoutArchiveSinceMs is not null => ArchiveUse.Never,
            RestartAction restart => RestoreCommandRules.AtStart(view, restart.Upstream),
            StartStandbyAction start => RestoreCommandRules.AtStart(view, start.Upstream),
            CopySlotsAction copy => RestoreCommandRules.AtStart(view, copy.Upstream),
            _ => ArchiveUse.Always,
        };
        bool hasTime = view.State.Leadership is Led && !CommonDecisions.BlocksCommits(view);
        return new()
        {
            BeforeStop = new(Follows(view) ? null : hookMs),
            Shutdown = Shutdown(view, action),
            ConsumersMs = action is StopAction { AwaitsConsumers: true } ? PatienceMs(view) / 2 : Math.Min(settings.TtlMs, pgCtlMs) / 2,
            // After a restart in place, receivers continue where they were. A standby has no WAL that the leader lacks.
            ReceiversMs = action is RestartAction || (Follows(view) && view is { Server: StandbyServer, State.Operation: null })
                ? ReceiverPatienceMs
                : null,
            StartMs = action switch
            {
                StartPrimaryAction when settings.PrimaryRecoveryTimeoutMs > 0 =>
                    Math.Min(Math.Min(startMs, pgCtlMs), settings.PrimaryRecoveryTimeoutMs),
                StartPrimaryAction or StartStandbyAction => Math.Min(startMs, pgCtlMs),
                _ => (action as RestartAction)?.TimeoutMs ?? startMs,
            },
            HistoryMs = hasTime && archive == ArchiveUse.Always ? RestoreCommandRules.SilentMs : ShortHistoryMs,
            RestoreMs = hasTime ? RestoreCommandRules.SilentMs : RestoreCommandRules.OutageMs,
            PrePromote = new(hookMs << Math.Min(failures, MostHookDoublings), startMs),
            Promotion = action is PromoteAction ? Promotion(view, startMs, failures) : default,
            Archive = archive,
            ArchiveCallMs = hasTime ? null : RestoreCommandRules.OutageMs,
        };
    }

    /// <summary>How long the checkpoint before a planned stop may make no progress. Clients are served meanwhile.</summary>
    internal static long PreparationMs(NodeView view) =>
        IsFailover(view) || view.Memory.Disks.IsTroubled ? ShortestStopMs(view) : PatienceMs(view);

    private static StepLimit Shutdown(NodeView view, NodeAction action)
    {
        long? totalMs = action is StopAction { ForHandover: true } ? HandoverRules.StopLimitMs(view.State, view.Self) : null;
        // Without a guard, nothing would end this shutdown if the agent died during it.
        if (view.State.Leader == view.Self && !view.State.Settings.Pause && view.Observed.IsUnguarded)
            return new(ShortestStopMs(view), ShortestStopMs(view));
        // These stops fail unless archive_command has taken all WAL.
        if (action is StopAction { IsDemotion: true } or StopAction { IsForUpgrade: true }) return new(PatienceMs(view));
        // A restore_command that hangs may ignore the signal of a clean stop too.
        if (action is RestartAction { WithoutArchive: true }) return new(RestoreCommandRules.OutageMs);
        if (PlannedStops.Current(view.Observed, view.Memory) is { StoodStill: true }) return new(HungMs, totalMs);
        // A standby that has been silent for ttl gets no further time to stand still, and a kill loses none of its WAL.
        if (view.Server is ServerUnresponsive && HungServer.IsHung(view) && UnqueryableRules.NeedsRestart(view)) return new(HungMs);
        if (IsFailover(view)) return new(ShortestStopMs(view), totalMs);
        bool isPatient = view.State.Settings.PrimaryStallTimeoutMs == 0 || (Follows(view) && view.Server is StandbyServer);
        return new(isPatient ? PatienceMs(view) : Math.Max(StallLimits.TimeoutMs(view.State.Settings), ShortestStopMs(view)), totalMs);
    }

    /// <summary>A slow promotion is abandoned only for another member, and never while it fetches WAL that every member needs.</summary>
    private static StepLimit Promotion(NodeView view, long startMs, int failures)
    {
        long standstillMs = Math.Max(StallLimits.ShortestDefaultMs, view.State.Settings.TtlMs);
        // Without another candidate, a restart still removes a hung process. The limit doubles, in case the promotion is only slow.
        if (!Takeover.IsFailoverPossible(view.State)) return new(standstillMs << Math.Min(failures, MostPromotionDoublings));
        return new(standstillMs, view.Traits.RestoresFromArchive && ArchivedWalRules.Need(view) == ArchiveNeed.Needed ? null : startMs);
    }

    private static bool Follows(NodeView view) => view.State.Leader is { } leader && leader != view.Self;

    /// <summary>An operator's failover can arrive before a hang is detected, so it gets the shortest limits.</summary>
    private static bool IsFailover(NodeView view) => view.State.Handover?.Kind == HandoverKind.Failover && view.State.Leader == view.Self;

    /// <summary>A shutdown may wait idly for logical consumers for half a ttl.</summary>
    private static long ShortestStopMs(NodeView view) => (view.State.Settings.TtlMs / 2) + ConsumerMarginMs;

    private static long PatienceMs(NodeView view) =>
        Math.Max(Math.Max(view.Traits.PgCtlTimeoutMs, ShortestPatienceMs), StallLimits.TimeoutMs(view.State.Settings));
}
