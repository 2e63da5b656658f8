using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// What a node does next, in the order in which a driver must do it: who fences is told first, then commands are proposed, then the rest. A driver that
/// dies between two of these steps has proposed nothing that its guard does not know of.
/// </summary>
public sealed record NodeOutput
{
    /// <summary>There is nothing to do.</summary>
    public static NodeOutput Nothing { get; } = new();

    /// <summary>
    /// First: what all who fence must know, in this order. When a required lease is not known to all of them, the driver answers with <see cref="Unheld"/>.
    /// </summary>
    public ImmutableArray<Safeguard> First { get; init; } = [];
    /// <summary>What the data directory must say of itself.</summary>
    public ManagedMark Mark { get; init; }
    /// <summary>
    /// The standbys that change feeds wait for; null when PostgreSQL is not told. Before the proposals: who enters the synchronous set, and may be elected, has
    /// been waited for by then.
    /// </summary>
    public ImmutableSortedSet<string>? Awaited { get; init; }
    /// <summary>Then: commands to propose, under their ids.</summary>
    public ImmutableArray<Proposal> Proposals { get; init; } = [];
    /// <summary>Then: what is to be done.</summary>
    public ImmutableArray<Effect> Effects { get; init; } = [];
    /// <summary>What becomes of the addresses that follow the primary; before the effects.</summary>
    public AddressOrder Addresses { get; init; }
    /// <summary>Members to ask for promises, and the clock from before the first question; null when none are.</summary>
    public PromisedRound? Asks { get; init; }
    /// <summary>The node to whose host a connection is to be tried, the primary or a silent standby of this one; null when none is.</summary>
    public NodeName? Reaches { get; init; }
    /// <summary>The leader whose PostgreSQL is probed with new connections from now on; null when none is.</summary>
    public ProbeTarget? Probes { get; init; }
    /// <summary>The answer to <see cref="ConfigRead"/>; null when nothing is taken now.</summary>
    public TakeConfiguration? Configuration { get; init; }
    /// <summary>What was decided and why; null when the input was no look at the world.</summary>
    public Decision? Decision { get; init; }
    /// <summary>What it was decided from.</summary>
    public NodeView? View { get; init; }
    /// <summary>Whether the action that was about to begin must not.</summary>
    public bool IsVetoed { get; init; }
    /// <summary>Whether the log has this voter as it is.</summary>
    public bool IsRegistered { get; init; }
    /// <summary>Whether PostgreSQL must be looked at again at once.</summary>
    public bool LooksAgain { get; init; }
    /// <summary>Whether a standby is told to read its configuration again, by which it tries its upstream at once (<see cref="UpstreamWatch"/>).</summary>
    public bool TriesUpstream { get; init; }
    /// <summary>When to look at the world again at the latest, CLOCK_BOOTTIME milliseconds.</summary>
    public long WakeAtMs { get; init; }
    /// <summary>The lease as it is without what <see cref="Proposals"/> may change about it.</summary>
    internal LeaseKeeper Proven { get; init; } = LeaseKeeper.Empty;
}

/// <summary>Bring the configuration that was shown into force.</summary>
/// <param name="Step">How much of it; never <see cref="ConfigurationStep.Later"/>.</param>
/// <param name="KeepsCopying">Whether PostgreSQL is to copy logical slots, though none is wanted any more.</param>
/// <param name="Upstream">The member that a standby goes on to follow.</param>
public sealed record TakeConfiguration(ConfigurationStep Step, bool KeepsCopying, NodeName? Upstream);

/// <summary>Something that all who fence must know before anything relies on it.</summary>
public abstract record Safeguard;

/// <summary>The lease in force.</summary>
/// <param name="Lease">The lease; null for none.</param>
/// <param name="IsRequired">Whether something is proposed only when all of them know it: it may shorten what they believe to have.</param>
public sealed record TellLease(HeldLease? Lease, bool IsRequired) : Safeguard;

/// <summary>Whether something of the instance may commit: then it is killed when there is no lease, or when that is over.</summary>
/// <param name="IsArmed">Whether it may.</param>
public sealed record SetArming(bool IsArmed) : Safeguard;

/// <summary>A command to propose.</summary>
/// <param name="Id">Its id, which a clock capture may belong to: every retry keeps it.</param>
/// <param name="Command">The command.</param>
/// <param name="NeedsHold">Whether it is proposed only when all who fence know the lease that comes with it.</param>
public sealed record Proposal(CommandId Id, Command Command, bool NeedsHold);
