using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;

namespace Patroni.Raft.StateMachine.Decisions;

public static partial class NodeDecisions
{
    /// <summary>
    /// A synchronous standby whose primary is gone disconnects, proves it, and says so in the log. As long as that counts, or may come to count, it does
    /// nothing that could connect it again: it takes it back first.
    /// </summary>
    private static Decision? Pledge(NodeView view)
    {
        if (view.State.Leadership is not Led { Lease: var lease } || lease.Holder == view.Self) return null;
        string? gone = IsPromised(view) ? null : PledgeRules.WhyGone(view);
        if (gone is not null && PledgeRules.HasPledged(lease, view.Self))
            return Decision.Wait(NodeRule.PledgeGiven, $"{gone}; failover starts when enough synchronous standbys have disconnected or the lease expires");
        if (gone is not null && view is { Server: StandbyServer standby, Data: PresentData data })
        {
            if (!view.IsDetached || standby.IsStreaming)
            {
                return TooSoon(view, ActionKind.Follow)
                    ? Decision.Wait(NodeRule.PledgeDetachFailed, $"{gone}, but replication could not be disconnected: {WhyLater(view, ActionKind.Follow)}")
                    : Detach(NodeRule.PledgeDetach, $"{gone}; disconnecting replication so that this standby confirms no more commits of {lease.Holder}");
            }
            return Decision.Do(NodeRule.PledgeGive, $"{gone}; reporting that this synchronous standby has disconnected",
                new Propose(new PledgeDetached(lease.Epoch, view.Self, data.Incarnation, lease.LastSignIndex, false)));
        }
        if (PledgeRules.MayCount(view))
        {
            return Decision.Do(NodeRule.PledgeWithdraw,
                $"{lease.Holder} is no longer considered down; withdrawing this standby's detach confirmation before reconnecting",
                new Propose(
                    new PledgeDetached(lease.Epoch, view.Self, view.Data is PresentData present ? present.Incarnation : default, lease.LastSignIndex, true)));
        }
        if (PledgeRules.IsSuspicious(view)) return Decision.Wait(NodeRule.PledgeWatch, $"the primary {lease.Holder} does not accept connections; checking whether it is down");
        // A pledge that an earlier life of the agent left on its way counts no more once this life has reported.
        return view.State is { FeatureLevel: >= ClusterStateMachine.PledgesLevel, Settings.SynchronousFastFailover: true } && !view.HasReported
            && view.Server is not StandbyServer { IsStreaming: true }
            ? Decision.Wait(NodeRule.PledgeReportFirst, "waiting for this agent's first status report to be recorded before reconnecting replication")
            : null;
    }
}
