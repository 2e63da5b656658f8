using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

public static partial class ClusterStateMachine
{
    private static Outcome RequestHandover(ApplyContext context, RequestHandover c)
    {
        if (c.AcceptsDataLoss && (c.Kind != HandoverKind.Failover || context.State.FeatureLevel < FeatureLevels.SynchronousLevel))
            return context.Reject(OutcomeCode.Invalid, Why.LossNeedsFailover.Of(FeatureLevels.SynchronousLevel, context.State.FeatureLevel));
        var request = new HandoverRequest(c.Kind, c.Leader, c.Candidate, c.ScheduledAtUnixMs, c.ScheduledAtText, context.Index)
        { AcceptsDataLoss = c.AcceptsDataLoss };
        HandoverTrigger trigger = c.ScheduledAtUnixMs is null ? HandoverTrigger.Request : HandoverTrigger.Schedule;
        if (context.MoveHandover(trigger, request, new HandoverRequested(request)) is { } refusal) return refusal;
        if (c.ScheduledAtUnixMs is null && context.State.Vacancy is { } vacancy && c.Candidate is { } candidate)
        {
            context.Move(ClusterTrigger.NameCandidate, new Vacant(vacancy with { Candidate = candidate }));
            return CloseWhenAnswered(context);
        }
        return context.Accept();
    }

    private static Outcome ClearHandover(ApplyContext context, ClearHandover c)
    {
        long cleared = context.State.Handover?.RequestIndex ?? 0;
        return context.MoveHandover(HandoverTrigger.Clear, null, new HandoverCleared(cleared, Grounds.Said(Limits.Brief(c.Reason)))) ?? context.Accept();
    }
}
