using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Replicas;

/// <summary>Decides which members wait for a moment, so that their work does not delay a promotion.</summary>
internal static class YieldRules
{
    /// <summary>The longest such wait, from the start of the election. A promotion usually ends sooner.</summary>
    internal const long YieldMs = 400;

    /// <summary>The only member that can win, after a clean shutdown of the primary; null in any other election.</summary>
    internal static NodeName? SoleCandidate(ClusterState state, Vacancy vacancy) =>
        vacancy is { Reason: VacancyReason.Switchover or VacancyReason.Shutdown, RequiredLsn.IsValid: true, Former: null }
        && !state.IsStandbyCluster ? vacancy.Candidate : null;

    /// <summary>
    /// Whether this standby postpones its disconnection while another member takes over. Its upstream is stopped, so no WAL can arrive, and its reports
    /// would queue before the winner's entries in the Raft log. In synchronous mode, the winner needs its standbys as soon as possible.
    /// </summary>
    internal static bool StandsAside(NodeView view)
    {
        ClusterState state = view.State;
        NodeName? winner = state.Leadership switch
        {
            Vacant { Vacancy: var vacancy } => SoleCandidate(state, vacancy),
            Elected { Lease: { Former: null } lease } when !state.IsStandbyCluster => lease.Holder,
            _ => null,
        };
        return winner is not null && winner != view.Self && state.Settings.SynchronousMode == SynchronousMode.Off && state.Sync.Leader is null
            && view.NowMs - view.Observed.Raft.Timers.VacancyAtMs < YieldMs
            && view.Server is StandbyServer { Upstream: { } upstream } && upstream != winner
            && state.Members.GetValueOrDefault(upstream) is { Presence: MemberPresence.Alive, Report.State: PostgresState.Stopping or PostgresState.Stopped };
    }
}
