using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Stalls;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>
/// Decides when a primary without an able standby empties the synchronous set. From then on, the loss of its host needs
/// an operator. It therefore keeps the set until the fault is known to be the standby's, and to last.
/// </summary>
internal static class LastStandbyRules
{
    /// <summary>
    /// How long the last standby keeps streaming after it has asked to leave. If all hosts are shutting down, the
    /// primary stops within that time. No commit waits meanwhile.
    /// </summary>
    public const long LeaveMs = 3_000;

    /// <summary>
    /// Hosts that are shut down together get their signals at slightly different times. After the shutdown of a primary,
    /// its successor waits this long for its own signal, so that either host can lead when they start again.
    /// </summary>
    private const long TogetherMs = 1_000;

    /// <summary>The longest wait for a standby that has disconnected, unless the primary may have stalled.</summary>
    public const long LongestAbsenceMs = 3_000;

    /// <summary>After a network interruption, TCP can take this long to resume an open connection.</summary>
    private const long RetransmissionMs = 6_000;

    private const long LookMs = 100;

    /// <summary>Whether the set stays as it is, although none of its standbys is able.</summary>
    public static bool KeepsSet(NodeView view) =>
        view.Memory.Sync.Absence is { } absence
        && (IsPrimaryStopping(view) || Standbys(view).Any(member => IsAwaited(view, absence, member)));

    /// <summary>The standby whose host the primary tries to reach next; null if none is absent.</summary>
    public static NodeName? Doubted(NodeView view) =>
        Investigated(view) is { QuorumSinceMs: not null } absence
            ? Standbys(view).Where(static member => member.Presence == MemberPresence.Alive)
                .MinBy(member => absence.Contacts.GetValueOrDefault(member.Name)?.EndedMs ?? 0)?.Name
            : null;

    /// <summary>When the rule must be checked again, in CLOCK_BOOTTIME milliseconds; null if no limit is running.</summary>
    public static long? NextLookMs(NodeView view) => Investigated(view) is null ? null : view.NowMs + LookMs;

    /// <summary>In strict mode, an absence can outlast every limit.</summary>
    private static AbsenceTracker? Investigated(NodeView view) =>
        view is { Server: PrimaryServer, Memory.Sync.Absence: { } absence }
        && view.NowMs - absence.SinceMs < OnlyStandby.ReturnMs + (2 * view.State.Settings.TtlMs)
            ? absence
            : null;

    /// <summary>A commit without a standby would leave the cluster without a successor.</summary>
    private static bool IsPrimaryStopping(NodeView view) =>
        view.Observed.Agent.ShutdownRequested && !view.State.Settings.Pause;

    private static IEnumerable<Member> Standbys(NodeView view) =>
        view.State.Members.Values.Where(member => view.State.Sync.Contains(member.Name, member.Report.Incarnation));

    private static bool IsAwaited(NodeView view, AbsenceTracker absence, Member member)
    {
        long absentMs = view.NowMs - absence.SinceMs, ttlMs = view.State.Settings.TtlMs;
        StandbyPulse? pulse = view.Memory.Sync.Pulses.GetValueOrDefault(member.Name);
        if (member.Fence is not null || DataVerdict.Of(view.State, member.Name).Revokes(DataUse.Confirm) is not null) return false;
        if (absence.IsReturning(view.State, member, view.NowMs)) return absentMs < OnlyStandby.ReturnMs;
        if (HasJustShutDown(view, member)) return true;
        // The member's own report needs no further evidence.
        if (Fitness.WhyUnable(member) is { } reason)
            return reason == SyncReason.NoSync && pulse is { IsSilent: false } && absentMs < LeaveMs;
        // A standby that confirms WAL is out for another reason, such as its lag.
        if (pulse is { IsSilent: false }) return false;
        long sinceMs = Math.Max(view.Memory.Sync.AbsentSince.GetValueOrDefault(member.Name),
            Math.Min(absence.ReturningMs, absence.SinceMs + OnlyStandby.ReturnMs));
        if (pulse is null && view.NowMs - sinceMs < ReconnectionMs(view.State)) return true;

        if (absence.QuorumSinceMs is not { } quorumMs) return absentMs < 2 * ttlMs;
        if (absence.IsUnreached(member.Name)) return false;
        return pulse?.SilentMs < ttlMs || (absence.WasCutOff && view.NowMs - quorumMs < RetransmissionMs && absentMs < 2 * ttlMs);
    }

    private static bool HasJustShutDown(NodeView view, Member member) =>
        view.State.Evidence.Vacancies.LastOrDefault() is { Reason: VacancyReason.Shutdown } vacancy
        && vacancy.FormerHolder == member.Name && view.NowMs - view.Observed.Raft.Timers.VacancyAtMs < TogetherMs;

    /// <summary>
    /// When all standbys disconnect, the primary's own port may be the cause, and they get the time to probe it and to
    /// report that. A single standby has more likely crashed, so it gets that time only after it has reported the lost
    /// stream.
    /// </summary>
    private static long ReconnectionMs(ClusterState state)
    {
        long usual = Math.Min(state.Settings.LoopWaitMs, LongestAbsenceMs);
        if (StallLimits.Target(state) is not { } target || state.Settings.PrimaryStallTimeoutMs == 0) return usual;
        return StallLimits.Witnesses(state).Where(static one => one.Report.State == PostgresState.Running).ToArray() switch
        {
            [] => usual,
            [{ Report.IsStreaming: true }] => LongestAbsenceMs,
            _ => target.IntervalMs + StallLimits.SilenceMs + StallRules.LookMs,
        };
    }
}
