using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>One look at everything around the node, taken once for a whole turn.</summary>
public sealed record Observed : NodeInput
{
    /// <summary>What the driver sees. What the node remembers itself is filled in by <see cref="NodeCore.See"/>.</summary>
    public required NodeView World { get; init; }
    /// <summary>The voter that this node is.</summary>
    public required Peer Own { get; init; }
    /// <summary>When this node applied what may expire.</summary>
    public required ExpiryTimers Clock { get; init; }
    /// <summary>Whether this node leads the Raft group.</summary>
    public bool LeadsGroup { get; init; }
    /// <summary>On the Raft leader: the non-voters that have not asked for the Raft log for a ttl; null if there are none.</summary>
    public IReadOnlySet<NodeName>? Disconnected { get; init; }
    /// <summary>When this life of the agent began, CLOCK_BOOTTIME milliseconds.</summary>
    public required long StartedMs { get; init; }
    /// <summary>When the look at the instance began, CLOCK_BOOTTIME milliseconds.</summary>
    public required long LookedMs { get; init; }
    /// <summary>Both clocks, when they could be read at one moment; null else.</summary>
    public ClockReading? Clocks { get; init; }
    /// <summary>The latest probe of data directory and WAL.</summary>
    public DiskProbeResult DataProbe { get; init; } = DiskProbeResult.None;
    /// <summary>The latest probe of the Raft directory.</summary>
    public DiskProbeResult RaftProbe { get; init; } = DiskProbeResult.None;
    /// <summary>The latest probe of the leader's PostgreSQL (<see cref="NodeOutput.Probes"/>).</summary>
    public PortProbe PortProbe { get; init; } = PortProbe.None;
    /// <summary>Rounds of questions to which everybody asked said yes since the last turn.</summary>
    public ImmutableArray<PromisedRound> Promised { get; init; } = [];
    /// <summary>Whether a round of questions is under way.</summary>
    public bool IsAsking { get; init; }
    /// <summary>What came of attempts to reach another node (<see cref="NodeOutput.Reaches"/>) since the last turn.</summary>
    public ImmutableArray<Contact> Contacts { get; init; } = [];
    /// <summary>Whether such an attempt is under way.</summary>
    public bool IsReaching { get; init; }
    /// <summary>Commands that were proposed and whose end is not known: no second copy of one is proposed.</summary>
    public required IReadOnlySet<Command> UnderWay { get; init; }
    /// <summary>Why PostgreSQL runs with its previous settings instead of the configured ones; null if it does not.</summary>
    public string? RejectedSettings { get; init; }
    /// <summary>Where the WAL receiver connects to; null when that is not known.</summary>
    public SenderAddress? Sender { get; init; }
}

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
/// The configuration that there is, shown before each look at the world once the state is current. The answer is <see cref="NodeOutput.Configuration"/>.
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
    /// <summary>Why the watchdog that <see cref="FencingDecisions.NeedsWatchdog"/> asks for is required and does not run; null when nothing is missing.</summary>
    public string? Unprotected { get; init; }
}

/// <summary>At this very moment no process of the instance is left: leadership may be given away.</summary>
/// <param name="Release">The release that was decided on.</param>
public sealed record ProvenStopped(ReleaseLeader Release) : NodeInput;
