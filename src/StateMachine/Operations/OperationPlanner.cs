using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Operations;

/// <summary>What a planner decides from.</summary>
/// <param name="State">The cluster state.</param>
/// <param name="UnixNowMs">The wall clock in Unix milliseconds.</param>
public sealed record PlanInput(ClusterState State, long UnixNowMs)
{
    /// <summary>At the start of an operation on a standby leader: its live position and the remote primary's. Null otherwise.</summary>
    public SiteFacts? Site { get; init; }
    /// <summary>The progress of the running step; null if it is not known.</summary>
    public OperationProgress? Progress { get; init; }
}

/// <summary>How an operation would start, or why it cannot.</summary>
public abstract record OperationPlan
{
    private OperationPlan() { }

    /// <summary>The operation cannot start.</summary>
    /// <param name="Code"><see cref="OutcomeCode.Invalid"/> for a wrong request; any other code depends on the cluster.</param>
    /// <param name="Reason">The cause and the next step.</param>
    public sealed record Refused(OutcomeCode Code, string Reason) : OperationPlan;

    /// <summary>The operation can start.</summary>
    /// <param name="First">The first step.</param>
    /// <param name="Steps">The expected steps, as sentences.</param>
    public sealed record Ready(OperationStep First, ImmutableArray<string> Steps) : OperationPlan
    {
        /// <summary>Consequences that the operator should know.</summary>
        public ImmutableArray<string> Warnings { get; init; } = [];

        /// <summary>Whether the primary becomes a standby, which empties the unlogged tables.</summary>
        public bool DemotesPrimary { get; init; }

        /// <summary>A command that is applied together with the first step, or null.</summary>
        public Command? With { get; init; }

        /// <summary>The parameters with the planner's choices filled in; null keeps those of the request.</summary>
        public string? Parameters { get; init; }

        /// <summary>Whether <see cref="First"/> extends the running operation instead of starting another.</summary>
        public bool Joins { get; init; }
    }
}

/// <summary>What a running operation does next.</summary>
internal abstract record OperationMove
{
    private OperationMove() { }

    /// <summary>Nothing can be done yet. <paramref name="For"/> continues the phrase "waiting for".</summary>
    /// <param name="For">What is missing.</param>
    /// <param name="On">The member whose work ends the wait, or null.</param>
    /// <param name="Position">The member's WAL position, if the wait is for that position to advance.</param>
    public sealed record Wait(string For, NodeName? On = null, Lsn Position = default) : OperationMove
    {
        /// <summary>How far each awaited member has come. If any is given, only a value that is new counts as progress.</summary>
        public ImmutableArray<string> Achieved { get; init; } = [];
    }

    public sealed record Advance(OperationStep Step, Command? With = null) : OperationMove;

    public sealed record Succeed(string Reason) : OperationMove;

    public sealed record Fail(string Reason) : OperationMove;
}

/// <summary>How an operation that fails or is cancelled leaves the cluster.</summary>
/// <param name="Note">A sentence about the state that remains.</param>
/// <param name="With">The command that undoes unfinished work, or null.</param>
internal sealed record OperationUndo(string Note, Command? With = null);

/// <summary>One kind of operation. A planner is pure: any node computes the same answers from the same cluster state.</summary>
internal abstract class OperationPlanner
{
    public abstract string Kind { get; }

    /// <summary>Checks the request and the preconditions.</summary>
    public abstract OperationPlan Plan(string parameters, PlanInput input);

    /// <summary>The next move. The caller enforces the step's deadline.</summary>
    public abstract OperationMove Next(Operation operation, PlanInput input);

    /// <summary>Whether the operator gave a timeout, which then limits a step even while the step makes progress.</summary>
    public abstract bool HasTimeout(Operation operation);

    /// <summary>The cancellation rule, which also applies after a failure or a timeout.</summary>
    public abstract OperationUndo Undo(Operation operation, ClusterState state);

    /// <summary>Whether a new operation of that kind may replace the running one without its cancellation rule.</summary>
    public virtual bool YieldsTo(string kind, Operation operation) => false;

    /// <summary>Whether this kind replaces any running operation, because it may have to end an outage.</summary>
    public virtual bool IsUrgent => false;

    protected static OperationPlan Invalid(string reason) => new OperationPlan.Refused(OutcomeCode.Invalid, reason);

    protected static OperationPlan NotReady(string reason) => new OperationPlan.Refused(OutcomeCode.NotReady, reason);
}

/// <summary>A planner with typed parameters.</summary>
internal abstract class OperationPlanner<TParameters>(JsonTypeInfo<TParameters> json) : OperationPlanner
    where TParameters : class
{
    /// <summary>The longest timeout of a step, in seconds: 30 days.</summary>
    protected const double LongestSeconds = 30 * 86_400;

    /// <summary>How long a step may make no progress, in seconds.</summary>
    private const double DefaultSeconds = 300;

    public sealed override OperationPlan Plan(string parameters, PlanInput input) =>
        Read(parameters, out string problem) is { } typed ? Plan(typed, input) : Invalid(problem);

    public sealed override OperationMove Next(Operation operation, PlanInput input) =>
        Read(operation.Parameters, out string problem) is { } typed ? Next(operation, typed, input) : new OperationMove.Fail(problem);

    public sealed override bool HasTimeout(Operation operation) => Read(operation.Parameters, out _) is { } typed && HasTimeout(typed, operation.Step);

    protected virtual bool HasTimeout(TParameters parameters, OperationStep step) => false;

    protected abstract OperationPlan Plan(TParameters parameters, PlanInput input);

    protected abstract OperationMove Next(Operation operation, TParameters parameters, PlanInput input);

    protected static OperationPlan? CheckTimeout(double? seconds) =>
        seconds is null or (> 0 and <= LongestSeconds) ? null : Invalid($"timeout must be more than 0 and at most {LongestSeconds} seconds");

    protected static long Milliseconds(double? seconds) => (long)((seconds ?? DefaultSeconds) * 1000);

    private string Required => string.Join(", ", json.Properties.Where(static property => property.IsRequired).Select(static property => property.Name));

    private string WhyWrong(string name) => json.Properties.FirstOrDefault(property => property.Name == name)?.PropertyType switch
    {
        null => $"the parameter '{name}' is unknown",
        var type when type == typeof(bool) => $"'{name}' must be true or false",
        var type when type == typeof(string) => $"'{name}' must be text",
        var type when type == typeof(DateTimeOffset?) => $"'{name}' must be a time with a UTC offset, such as 2039-09-24T12:00:00+02:00",
        _ => $"'{name}' must be a number",
    };

    private TParameters? Read(string parameters, out string problem)
    {
        problem = "parameters must be a JSON object";
        try
        {
            return JsonSerializer.Deserialize(parameters, json);
        }
        catch (JsonException error)
        {
            string what = error.Path is ['$', '.', .. var name] ? WhyWrong(name) : $"{Required} is required";
            problem = $"{what}; {Kind} takes: {string.Join(", ", json.Properties.Select(static property => property.Name))}";
            return null;
        }
    }
}
