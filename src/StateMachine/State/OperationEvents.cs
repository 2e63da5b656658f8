using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>An operation started.</summary>
/// <param name="Operation">Its id.</param>
/// <param name="Kind">Its kind.</param>
/// <param name="Step">The first step.</param>
/// <param name="Node">The member that the step works on, or null.</param>
public sealed record OperationStarted(long Operation, string Kind, string Step, NodeName? Node) : ClusterEvent;

/// <summary>An operation began its next step.</summary>
/// <param name="Operation">Its id.</param>
/// <param name="Kind">Its kind.</param>
/// <param name="Step">The step.</param>
/// <param name="Node">The member that the step works on, or null.</param>
public sealed record OperationAdvanced(long Operation, string Kind, string Step, NodeName? Node) : ClusterEvent;

/// <summary>An operation ended.</summary>
/// <param name="Operation">Its id.</param>
/// <param name="Kind">Its kind.</param>
/// <param name="Status">How it ended.</param>
/// <param name="Reason">Why, and the state that it left.</param>
public sealed record OperationEnded(long Operation, string Kind, OperationStatus Status, string Reason) : ClusterEvent;
