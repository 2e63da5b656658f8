using Patroni.Raft.StateMachine.Actions;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Failsafe;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Synchronous;

/// <summary>Disconnects a synchronous standby from a failed primary, for fast failover.</summary>
internal static class PledgeDecisions
{
    /// <summary>
    /// A synchronous standby whose primary is gone disconnects, proves it, and says so in the log. As long as that counts, or may come to count, it does
    /// nothing that could connect it again: it takes it back first.
    /// </summary>
    internal static Decision? Pledge(NodeView view)
    {
        if (view.State.Leadership is not Led { Lease: var lease } || lease.Holder == view.Self) return null;
        string? gone = FailsafeRules.IsPromised(view) ? null : PledgeRules.WhyGone(view);
        if (gone is not null && PledgeRules.HasPledged(lease, view.Self))
            return Decision.Wait(NodeRule.PledgeGiven, $"{gone}; failover starts when enough synchronous standbys have disconnected or the lease expires");
        if (gone is not null && view is { Server: StandbyServer standby, Data: PresentData data })
        {
            if (!view.IsDetached || standby.IsStreaming)
            {
                return RetryRules.TooSoon(view, ActionKind.Follow)
                    ? Decision.Wait(NodeRule.PledgeDetachFailed, $"{gone}, but replication could not be disconnected: {RetryRules.WhyLater(view, ActionKind.Follow)}")
                    : CommonDecisions.Detach(NodeRule.PledgeDetach, $"{gone}; disconnecting replication so that this standby confirms no more commits of {lease.Holder}");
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
        return view.State is { FeatureLevel: >= FeatureLevels.PledgesLevel, Settings.SynchronousFastFailover: true } && !view.HasReported
            && view.Server is not StandbyServer { IsStreaming: true }
            ? Decision.Wait(NodeRule.PledgeReportFirst, "waiting for this agent's first status report to be recorded before reconnecting replication")
            : null;
    }
}
