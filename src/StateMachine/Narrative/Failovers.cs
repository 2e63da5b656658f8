using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Tells the changes of leadership that no operator planned from those that one did.</summary>
public static class Failovers
{
    private const long HourMs = 3_600_000;

    /// <summary>How often a leader was lost unplanned within the hour before a time, as far as the event log reaches back.</summary>
    public static int InLastHour(ClusterState state, long unixMs) =>
        state.Events.Count(record => unixMs - record.UnixMs < HourMs && record.Event is VacancyOpened opened && !IsPlanned(opened, state));

    /// <summary>A primary that was fenced without a quorum later releases its lease as after a shutdown, but has no shutdown checkpoint.</summary>
    private static bool IsPlanned(VacancyOpened opened, ClusterState state) => opened.Reason switch
    {
        VacancyReason.Adopted or VacancyReason.Switchover or VacancyReason.Failover or VacancyReason.Fenced => true,
        VacancyReason.Shutdown => opened.ShutdownLsn.IsValid
            || !state.Events.Any(record => record.Event is GuardFenced fenced && fenced.Fence.Epoch == opened.FormerEpoch),
        _ => false,
    };
}
