using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Lifecycle;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>
/// Applies the operation commands. No planner runs here, so that agents with different planners compute the same state.
/// </summary>
internal static class OperationHandlers
{
    public static Outcome Start(ApplyContext context, StartOperation c)
    {
        string kind = Limits.Brief(c.Kind);
        if (c.ExpectedVersion != 0 && context.State.Operation is not null
            && Close(context, OperationStatus.Cancelled, $"operation {context.Index} ({kind}) replaced this operation") is { } conflict) return conflict;
        Operation started =
            At(new(context.Index, kind, c.Parameters, context.UnixMs, context.State.Lease?.Epoch ?? default, context.By, c.Step), c.Step, context);
        return context.MoveOperation(OperationTrigger.Start, started, new OperationStarted(started.Id, kind, started.Step.Name, c.Step.Node))
            ?? ApplyInner(context, c.With, context.By);
    }

    public static Outcome Advance(ApplyContext context, AdvanceOperation c)
    {
        Operation? next = context.State.Operation is { } running ? At(running, c.Step, context) : null;
        OperationAdvanced? advanced = next is null ? null : new(next.Id, next.Kind, next.Step.Name, c.Step.Node);
        return context.MoveOperation(OperationTrigger.Advance, next, advanced) ?? ApplyInner(context, c.With, next!.By);
    }

    public static Outcome End(ApplyContext context, EndOperation c)
    {
        Requester? by = context.By ?? context.State.Operation?.By;
        bool isRebuilt = c.Status == OperationStatus.Succeeded && context.State.Operation?.Kind == Operation.Rebuild;
        if (Close(context, c.Status, c.Reason) is { } refusal) return refusal;
        // No member has WAL of the earlier promotions any more, so their timeline numbers must not cast doubt on later ones.
        if (isRebuilt && context.State.Following is { } following)
            context.State = context.State with { Following = following with { Discarded = null }, Lineage = [.. context.State.Lineage.TakeLast(1)] };
        return ApplyInner(context, c.With, by);
    }

    public static Outcome Report(ApplyContext context, ReportTask c)
    {
        Operation? next = context.State.Operation;
        if (next?.Step.TaskOf(c.Node) is { } task)
        {
            ImmutableArray<MemberTask> tasks = next.Step.Tasks.Replace(task, task with { State = c.State, Reason = Limits.Brief(c.Reason), Result = c.Result });
            next = next with { Version = context.Index, Step = next.Step with { Tasks = tasks } };
        }
        if (context.MoveOperation(OperationTrigger.Report, next, null) is { } refusal) return refusal;
        // The timelines that the cluster wrote before its demotion went with the standby leader's data.
        if (c.State is TaskState.Begun or TaskState.Done && context.State.RebuildsLeader)
        {
            ImmutableArray<SyncMember> old = [.. context.State.Members.Values
                .Where(member => member.Name != c.Node && member.Report.Incarnation != Incarnation.None)
                .Select(static member => new SyncMember(member.Name, member.Report.Incarnation))];
            context.State = context.State with { Following = new(context.State.Following!.RequestIndex) { HasBegun = true, Discarded = old } };
        }
        return ApplyInner(context, c.Touch, null);
    }

    /// <summary>Ends the running operation; the refusal, or null.</summary>
    public static Outcome? Close(ApplyContext context, OperationStatus status, string reason)
    {
        Operation? ended = context.State.Operation is { } running
            ? running with { Status = status, Reason = Limits.Brief(reason), Version = context.Index, ChangedUnixMs = context.UnixMs }
            : null;
        return context.MoveOperation(OperationTrigger.End, ended, ended is null ? null : new OperationEnded(ended.Id, ended.Kind, status, ended.Reason));
    }

    private static Operation At(Operation operation, OperationStep step, ApplyContext context) => operation with
    {
        Step = step with
        {
            Name = Limits.Brief(step.Name),
            Tasks = [.. step.Tasks.Select(task => task.Index == 0 ? task with { Index = context.Index } : task)],
        },
        Version = context.Index,
        StepIndex = context.Index,
        ChangedUnixMs = context.UnixMs,
    };

    /// <summary>The history attributes the inner command to the operation's requester.</summary>
    private static Outcome ApplyInner(ApplyContext context, Command? inner, Requester? by)
    {
        if (inner is null) return context.Accept();
        (context.Command, context.By) = (inner, by);
        return ClusterStateMachine.Dispatch(context, inner);
    }
}
