using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>Collects the proposals of one turn, each once, and what the node remembers of them.</summary>
internal sealed class Outbox(ulong proposer, NodeMemory state, IReadOnlySet<Command> underWay)
{
    /// <summary>What the node remembers from now on.</summary>
    public NodeMemory State { get; set; } = state;

    public ImmutableArray<Proposal> Proposals { get; private set; } = [];

    /// <summary>Proposes a command unless an equal one is on its way; whether it does.</summary>
    /// <param name="command">The command.</param>
    /// <param name="hold">What becomes of the lease before it is sent: a clock capture belongs to the id.</param>
    public bool Post(Command command, Func<LeaseKeeper, CommandId, LeaseKeeper>? hold = null)
    {
        if (underWay.Contains(command)) return false;
        foreach (Proposal other in Proposals)
            if (other.Command == command) return false;
        var id = new CommandId(proposer, State.Sequence + 1);
        State = State with { Sequence = id.Sequence, Lease = State.Lease with { Keeper = hold is null ? State.Lease.Keeper : hold(State.Lease.Keeper, id) } };
        Proposals = Proposals.Add(new(id, command, hold is not null));
        return true;
    }
}
