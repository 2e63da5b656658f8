using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>The core's answer to one input. <see cref="Effects"/> holds every instruction.</summary>
public sealed record NodeOutput
{
    /// <summary>There is nothing to do.</summary>
    public static NodeOutput Nothing { get; } = new();

    /// <summary>
    /// What the driver does, in this order. Every <see cref="Safeguard"/> precedes every <see cref="Proposal"/> and action, so a driver that dies
    /// between two effects has begun nothing that its guard does not know of. If a required <see cref="TellLease"/> is not acknowledged, the driver
    /// drops the rest of the list and continues with the answer to <see cref="Unheld"/>.
    /// </summary>
    public ImmutableArray<Effect> Effects { get; init; } = [];
    /// <summary>What was decided and why; null when the input was no look at the world.</summary>
    public Decision? Decision { get; init; }
    /// <summary>What it was decided from.</summary>
    public NodeView? View { get; init; }
    /// <summary>When to look at the world again at the latest, CLOCK_BOOTTIME milliseconds.</summary>
    public long WakeAtMs { get; init; }
    /// <summary>The lease as it is without what the proposals may change about it.</summary>
    internal LeaseKeeper Proven { get; init; } = LeaseKeeper.Empty;
}

/// <summary>Bring the configuration that was shown into force.</summary>
/// <param name="Step">How much of it; never <see cref="ConfigurationStep.Later"/>.</param>
/// <param name="KeepsCopying">Whether PostgreSQL is to copy logical slots, though none is wanted any more.</param>
/// <param name="Upstream">The member that a standby goes on to follow.</param>
public sealed record TakeConfiguration(ConfigurationStep Step, bool KeepsCopying, NodeName? Upstream) : Effect;

/// <summary>Start an action now. The answer to <see cref="Begins"/>, unless the core vetoes the action.</summary>
/// <param name="Action">The action.</param>
/// <param name="IsReload">Whether the <c>on_reload</c> callback runs when the action succeeds.</param>
/// <param name="UnprovenCopies">The copies of logical slots that are reported as possibly unreadable when the action succeeds.</param>
public sealed record LaunchAction(NodeAction Action, bool IsReload, ImmutableSortedSet<string> UnprovenCopies) : Effect;

/// <summary>Run another turn immediately.</summary>
public sealed record TurnAgain : Effect;

/// <summary>Something that all who fence must know before anything relies on it.</summary>
public abstract record Safeguard : Effect;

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
public sealed record Proposal(CommandId Id, Command Command, bool NeedsHold) : Effect;
