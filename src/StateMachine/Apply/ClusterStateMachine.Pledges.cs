using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    /// <summary>
    /// Of the set at most <c>quorum</c> standbys may be missing where a commit is acknowledged (<see cref="Synchronous.SyncPlan"/>). When more than that have
    /// disconnected, nothing can be acknowledged under this epoch any more, whatever the clock of its holder says, and an election need not wait for the lease.
    /// Only logs of agents up to 0.6.0 have this command (<see cref="Synchronous.FastFailoverRemoval"/>).
    /// </summary>
    private static Outcome Pledge(ApplyContext context, PledgeDetached c)
    {
        if (context.Ask(c.IsWithdrawn ? ClusterTrigger.WithdrawPledges : ClusterTrigger.Pledge) is { } refusal) return refusal;
        var led = (Led)context.State.Leadership;
        if (c.IsWithdrawn)
        {
            WithdrawPledges(context, led, c.Node);
            return context.Accept();
        }
        SyncState sync = context.State.Sync;
        LeaderLease lease = led.Lease;
        var member = new SyncMember(c.Node, c.Incarnation);
        ImmutableArray<SyncMember> pledges = lease.Pledges ?? [];
        if (pledges.Contains(member)) return context.Accept();

        lease = lease with { Pledges = pledges.Add(member) };
        string rule = context.Move(ClusterTrigger.Pledge, led with { Lease = lease });
        int pledged = sync.Standbys.Count(lease.Pledges.Value.Contains), needed = sync.Quorum + 1;
        context.Record(rule, new StandbyPledged(c.Node, lease.Holder, lease.Epoch, pledged, needed));
        if (pledged >= needed)
            OpenVacancy(context, ClusterTrigger.Silence, lease, VacancyReason.StandbysDetached,
                Why.StandbysDetached.Of(lease.Holder, pledged, sync.Standbys.Length), default, WaitingCandidate(context), c.Node);
        return context.Accept();
    }

    /// <summary>Nothing pledged until now counts any more, whether it has arrived or not.</summary>
    private static void WithdrawPledges(ApplyContext context, Led led, NodeName by)
    {
        LeaderLease lease = led.Lease;
        string rule = context.Move(ClusterTrigger.WithdrawPledges, led with { Lease = lease with { Pledges = null, WithdrawnIndex = context.Index } });
        if (lease.Pledges is not null) context.Record(rule, new PledgesWithdrawn(by, lease.Epoch));
    }
}
