using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Stateless;

namespace Patroni.Raft.StateMachine.Lifecycle;

/// <summary>
/// A lifecycle as one table. The Stateless machine is built from rows and guards, and decides: a guard says why not, a trigger without a row has a refusal
/// of its own, and the action of a transition yields its row, under whose rule the event is recorded.
/// </summary>
/// <typeparam name="TState">States.</typeparam>
/// <typeparam name="TTrigger">Triggers.</typeparam>
public sealed class LifecycleTable<TState, TTrigger>
    where TState : struct, Enum
    where TTrigger : struct, Enum
{
    private readonly Dictionary<Enum, StateMachine<Enum, Enum>.TriggerWithParameters<Asked>> triggers = [];

    /// <summary>With boxed values, because the native program would contain Stateless once for each pair of enums.</summary>
    private readonly StateMachine<Enum, Enum> machine;
    private readonly Func<TTrigger, Asked, Refusal> withoutRow;
    private readonly Lock gate = new();
    private TState current;
    private Transition<TState, TTrigger>? taken;

    /// <summary>Builds the machine.</summary>
    /// <param name="rows">The legal moves.</param>
    /// <param name="guards">Conditions of triggers, judged in this order, also where there is no row.</param>
    /// <param name="withoutRow">The refusal of a trigger that the state has no row for.</param>
    /// <exception cref="ArgumentException">Two rows have the same state and trigger.</exception>
    public LifecycleTable(IReadOnlyList<Transition<TState, TTrigger>> rows, IReadOnlyDictionary<TTrigger, ImmutableArray<Guard>> guards,
        Func<TTrigger, Asked, Refusal> withoutRow)
    {
        (Rows, Guards, this.withoutRow) = (rows, guards, withoutRow);
        machine = new(() => current, state => current = (TState)state, FiringMode.Immediate);
        machine.OnUnhandledTrigger(static (_, _) => { });
        foreach (TTrigger trigger in Enum.GetValues<TTrigger>()) triggers.Add(trigger, machine.SetTriggerParameters<Asked>(trigger));
        HashSet<(TState, TTrigger)> edges = [];
        foreach (Transition<TState, TTrigger> row in rows)
        {
            if (!edges.Add((row.From, row.Trigger))) throw new ArgumentException($"{row.Trigger} has two rows from {row.From}.", nameof(rows));
            bool Holds(Asked asked) => RefusalOf(row.Trigger, asked) is null;
            if (row.From.Equals(row.To)) machine.Configure(row.From).PermitReentryIf(triggers[row.Trigger], Holds);
            else machine.Configure(row.From).PermitIf(triggers[row.Trigger], row.To, Holds);
            machine.Configure(row.To).OnEntryFrom(triggers[row.Trigger], (_, made) => taken = made.Source.Equals(row.From) ? row : taken);
        }
    }

    /// <summary>All rows, in the order written.</summary>
    public IReadOnlyList<Transition<TState, TTrigger>> Rows { get; }

    /// <summary>Conditions by trigger.</summary>
    public IReadOnlyDictionary<TTrigger, ImmutableArray<Guard>> Guards { get; }

    /// <summary>The move that a trigger makes from a state, or why it makes none.</summary>
    public (Transition<TState, TTrigger>? Move, Refusal? Refusal) Fire(TState from, TTrigger trigger, Asked asked)
    {
        lock (gate)
        {
            (current, taken) = (from, null);
            machine.Fire(triggers[trigger], asked);
            return (taken, taken is null ? RefusalOf(trigger, asked) ?? withoutRow(trigger, asked) : null);
        }
    }

    private Refusal? RefusalOf(TTrigger trigger, Asked asked)
    {
        if (!Guards.TryGetValue(trigger, out ImmutableArray<Guard> conditions)) return null;
        foreach (Guard guard in conditions)
            if (guard.Refuse(asked) is { } refusal) return refusal;
        return null;
    }
}
