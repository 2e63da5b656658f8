using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>One legal move of any lifecycle.</summary>
/// <param name="Rule">Stable id of the rule; every event of the move carries it.</param>
/// <param name="Reason">The move in words, for the documentation.</param>
public abstract record Transition(string Rule, string Reason);

/// <summary>One legal move of a lifecycle.</summary>
/// <typeparam name="TState">States.</typeparam>
/// <typeparam name="TTrigger">Triggers.</typeparam>
/// <param name="From">From which state.</param>
/// <param name="Trigger">On what.</param>
/// <param name="To">To which state.</param>
/// <param name="Rule">Stable id of the rule; every event of the move carries it.</param>
/// <param name="Reason">The move in words, for the documentation.</param>
public sealed record Transition<TState, TTrigger>(TState From, TTrigger Trigger, TState To, string Rule, string Reason) : Transition(Rule, Reason)
    where TState : struct, Enum
    where TTrigger : struct, Enum;

/// <summary>A command and the state that it meets: what the guards of a lifecycle judge.</summary>
/// <param name="State">The state before it.</param>
/// <param name="Command">The command.</param>
/// <param name="Id">Who proposed it, and as which of its proposals.</param>
/// <param name="UnixMs">The proposer's wall clock in Unix milliseconds; compared only with times that people wrote.</param>
public sealed record Asked(ClusterState State, Command Command, CommandId Id = default, long UnixMs = 0)
{
    /// <summary>Whether the same process already got a newer proposal of this kind through: a delayed one that was overtaken must not undo it.</summary>
    internal bool IsOvertakenBy(CommandId newest) => Id.Proposer == newest.Proposer && Id.Sequence < newest.Sequence;
}

/// <summary>A condition of a trigger.</summary>
/// <param name="Condition">What must hold, for the documentation.</param>
/// <param name="Refuse">The refusal when it does not, or null.</param>
public sealed record Guard(string Condition, Func<Asked, Refusal?> Refuse)
{
    /// <summary>A condition of one command; others that take the same trigger need not meet it.</summary>
    internal static Guard For<TCommand>(string condition, Func<Asked, TCommand, Refusal?> refuse)
        where TCommand : Command => new(condition, asked => asked.Command is TCommand command ? refuse(asked, command) : null);
}
