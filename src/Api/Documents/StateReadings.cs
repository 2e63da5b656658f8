using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>Readings of the replicated state that several documents share.</summary>
internal static class StateReadings
{
    /// <summary>
    /// The primary's last known write position: of its last renewal or report, whichever is newer; without a leader the last one known.
    /// It is what lag is measured against (Patroni's status.optime).
    /// </summary>
    public static Lsn LeaderLsn(ClusterState state)
    {
        if (state.Lease is not { } lease) return state.Vacancy?.LastLeaderLsn ?? Lsn.Zero;
        Lsn reported = state.Members.TryGetValue(lease.Holder, out Member? leader) && leader.Report.Role == PostgresRole.Primary
            ? leader.Report.WriteLsn
            : Lsn.Zero;
        return Lsn.Max(lease.KnownLsn, reported);
    }

    /// <summary>Whether there is a leader, and its agent reports.</summary>
    public static bool LeaderReports(ClusterState state) =>
        state.Leader is { } leader && state.Members.GetValueOrDefault(leader) is { Presence: MemberPresence.Alive };

    /// <summary>
    /// Since when a member does not report, in Unix milliseconds: when its silence was recorded. Of one that is silent for longer than the history tells, the
    /// history's beginning. Null for one that reports.
    /// </summary>
    public static long? AbsentSinceUnixMs(ClusterState state, Member member)
    {
        if (member.Presence == MemberPresence.Alive) return null;
        for (int i = state.Events.Length - 1; i >= 0; i--)
            if (state.Events[i].Event is MemberWentSilent silent && silent.Node == member.Name) return state.Events[i].UnixMs;
        return state.Events.IsEmpty ? 0 : state.Events[0].UnixMs;
    }
}
