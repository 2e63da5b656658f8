using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>
/// A lease that all who fence must know is not known to all of them: what depends on it is not proposed, and the lease stays as it was proven.
/// </summary>
/// <param name="Output">The output that asked for it.</param>
public sealed record Unheld(NodeOutput Output) : NodeInput;

/// <summary>
/// The driver failed half way through an output: who fences may not know the lease that it spoke of, and is told again. Nor may the names that it spoke of
/// ever have been set.
/// </summary>
public sealed record Interrupted : NodeInput;

/// <summary>An action, or a fence, ended. Told before the first look that is newer than that end.</summary>
/// <param name="Result">How.</param>
public sealed record Ended(ActionResult Result) : NodeInput;

/// <summary>
/// The configuration that there is, shown before each look at the world once the state is current. The answer is <see cref="TakeConfiguration"/>.
/// </summary>
/// <param name="State">The applied state.</param>
/// <param name="File">How often the node's own file was read anew in this life of the agent.</param>
/// <param name="Server">The processes.</param>
/// <param name="Data">The data directory.</param>
/// <param name="NowMs">CLOCK_BOOTTIME milliseconds.</param>
public sealed record ConfigRead(ClusterState State, long File, ServerView Server, DataView Data, long NowMs) : NodeInput
{
    /// <summary>Whether an action runs, or one has ended since PostgreSQL was looked at.</summary>
    public bool IsBusy { get; init; }
    /// <summary>Whether PostgreSQL holds logical slots that it copied from the primary; null when it does not answer.</summary>
    public bool? HasCopies { get; init; }
    /// <summary>Whether PostgreSQL was told to copy them.</summary>
    public bool CopiesSlots { get; init; }
    /// <summary>Whether the node's own file lets it stream from the primary only.</summary>
    public bool FollowsPrimary { get; init; }
    /// <summary>Where the WAL receiver connects to; null when that is not known.</summary>
    public SenderAddress? Sender { get; init; }
}

/// <summary>The configuration must be taken once more: a file was read anew or corrected, or PostgreSQL runs otherwise.</summary>
public sealed record ConfigStale : NodeInput;

/// <summary>PostgreSQL's files could not be written for the configuration that was taken.</summary>
/// <param name="NowMs">CLOCK_BOOTTIME milliseconds.</param>
public sealed record ConfigUnwritten(long NowMs) : NodeInput;

/// <summary>An action that was ordered begins now: nothing else runs, nobody fences, and what must protect it is there.</summary>
/// <param name="Action">The action.</param>
public sealed record Begins(NodeAction Action) : NodeInput
{
    /// <summary>Why the watchdog that <see cref="RunAction.NeedsWatchdog"/> asks for is required and does not run; null when nothing is missing.</summary>
    public string? Unprotected { get; init; }
}

/// <summary>At this very moment no process of the instance is left: leadership may be given away.</summary>
/// <param name="Release">The release that was decided on.</param>
public sealed record ProvenStopped(ReleaseLeader Release) : NodeInput;
