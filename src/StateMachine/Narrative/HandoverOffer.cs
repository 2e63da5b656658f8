using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>The change of the leader that an operator can request now.</summary>
/// <param name="Kind">Null if neither a switchover nor a failover is possible.</param>
/// <param name="Choices">The possible requests of a failover, with the smallest loss first.</param>
public sealed record HandoverOffer(HandoverKind? Kind, ImmutableArray<NextStep> Choices)
{
    /// <summary>The offer in a situation.</summary>
    public static HandoverOffer Of(ClusterState state, Situation now)
    {
        if (now.Kind == SituationKind.NoQuorum || state.Leadership is not (Led or Vacant)) return new(null, []);
        if (state is { Leadership: Led, Restored: null })
        {
            if (state.Settings.ClusterStopped) return new(null, []);
            Member? holder = LeaderOutage.Holder(state);
            if (now.Failover is null && holder is { Presence: MemberPresence.Alive, Report.State: PostgresState.Running })
                return new(HandoverKind.Switchover, []);
            // Revoking the lease of a PostgreSQL that is known to run would cause split brain.
            if (state.Lease!.Unbounded && holder is not { Presence: MemberPresence.Alive } && LeaderOutage.LostHolder(state) is null)
                return new(null, []);
        }
        return new(HandoverKind.Failover, NextSteps.Replacements(state));
    }
}
