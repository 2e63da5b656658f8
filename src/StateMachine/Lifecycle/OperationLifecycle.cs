using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>Whether the cluster has a running operation.</summary>
public enum OperationState
{
    /// <summary>None is running.</summary>
    Idle,
    /// <summary>One is running.</summary>
    Running,
}

/// <summary>What changes an operation.</summary>
public enum OperationTrigger
{
    /// <summary>An operator starts one.</summary>
    Start,
    /// <summary>The next step begins.</summary>
    Advance,
    /// <summary>A member reports on its task.</summary>
    Report,
    /// <summary>It succeeds, fails or is cancelled.</summary>
    End,
}

/// <summary>The lifecycle of operations as one table. The planners decide the steps; the table only keeps their order.</summary>
public static class OperationLifecycle
{
    /// <summary>The table.</summary>
    public static LifecycleTable<OperationState, OperationTrigger> Table { get; } = new(
        [
            new(OperationState.Idle, OperationTrigger.Start, OperationState.Running, "operation.start", "an operator started an operation"),
            new(OperationState.Running, OperationTrigger.Advance, OperationState.Running, "operation.advance", "the next step began"),
            new(OperationState.Running, OperationTrigger.Report, OperationState.Running, "operation.report", "a member reported on its task"),
            new(OperationState.Running, OperationTrigger.End, OperationState.Idle, "operation.end",
                "the operation succeeded, failed, was cancelled or was replaced, or the cluster was removed"),
        ],
        new Dictionary<OperationTrigger, ImmutableArray<Guard>>
        {
            [OperationTrigger.Start] =
            [
                new("the feature level supports operations", static asked => asked.State.FeatureLevel < Operation.Level
                    ? new(OutcomeCode.FeatureLevel, Why.OperationsLater.Of(asked.State.FeatureLevel, Operation.Level))
                    : null),
                new("the cluster exists", static asked => asked.State.SystemIdentifier == 0 ? ClusterLifecycle.Illegal(asked) : null),
                Guard.For<StartOperation>($"the parameters have at most {Operation.ParametersLength} characters", static (_, c) =>
                    c.Parameters.Length > Operation.ParametersLength
                        ? new(OutcomeCode.Invalid, Why.OperationTooLarge.Of(Operation.ParametersLength))
                        : null),
            ],
            [OperationTrigger.Advance] = [IsCurrent],
            [OperationTrigger.Report] =
            [
                Guard.For<ReportTask>("the task is open, and the report moves it forward", static (asked, c) =>
                    asked.State.Operation?.Step.TaskOf(c.Node) is { IsOpen: true } task && task.Index == c.TaskIndex && c.State > task.State
                        ? null
                        : new(OutcomeCode.StaleVersion, Why.NoTask.Of(c.Node, c.TaskIndex))),
            ],
            [OperationTrigger.End] =
            [
                IsCurrent,
                Guard.For<EndOperation>("the new status is final", static (_, c) =>
                    c.Status == OperationStatus.Running ? new(OutcomeCode.Invalid, Why.OperationNotEnded.Of()) : null),
            ],
        },
        static (_, asked) => asked.State.Operation is { } running
            ? new(OutcomeCode.RequestConflict, Why.OperationRuns.Of(running.Id, running.Kind))
            : new(OutcomeCode.RequestConflict, Why.NoOperation.Of()));

    /// <summary>The state of the cluster's operations.</summary>
    public static OperationState StateOf(Operation? running) => running is null ? OperationState.Idle : OperationState.Running;

    private static Guard IsCurrent => new("the command names the operation's current version", static asked =>
    {
        long? named = asked.Command switch
        {
            StartOperation c => c.ExpectedVersion,
            AdvanceOperation c => c.ExpectedVersion,
            EndOperation c => c.ExpectedVersion,
            _ => null,
        };
        return asked.State.Operation is { } running && named is { } version && version != running.Version
            ? new(OutcomeCode.StaleVersion, Why.OtherOperation.Of(running.Id, running.Version, version))
            : null;
    });
}
