using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>Records the subscriptions that an agent has altered.</summary>
internal static class SubscriptionHandlers
{
    /// <summary>The change has happened, so the event is also recorded if the node no longer leads.</summary>
    public static Outcome Record(ApplyContext context, ReportSubscription c)
    {
        if (context.State.FeatureLevel < FeatureLevels.ProfileLevel)
        {
            return context.Reject(OutcomeCode.FeatureLevel,
                Why.SubscriptionsLater.Of(context.State.FeatureLevel, FeatureLevels.ProfileLevel));
        }
        if (!context.State.Members.ContainsKey(c.Node))
            return context.Reject(OutcomeCode.UnknownNode, Why.UnknownMember.Of(c.Node));
        context.Record("sync.subscription",
            new SubscriptionAltered(c.Node, Limits.Brief(c.Database), Limits.Brief(c.Subscription)));
        return context.Accept();
    }
}
