using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>That every process of PostgreSQL has some names, and since when.</summary>
/// <param name="Names">The names.</param>
/// <param name="Position">A position of the WAL that was written after the last process had them.</param>
/// <param name="Witnessed">Every member with the data that it had before that: a standby that confirms the position with these data has all that was
/// acknowledged before.</param>
/// <param name="Epoch">The leadership under which it was ordered; under another one the position proves nothing.</param>
public sealed record NamesProof(SyncNames Names, Lsn Position, ImmutableArray<SyncMember> Witnessed, Epoch Epoch);

/// <summary>What a node remembers of synchronous replication. Nothing of it outlives the agent: what is not remembered is proven anew.</summary>
public sealed record SyncMemory
{
    /// <summary>A starting agent.</summary>
    public static SyncMemory Empty { get; } = new();

    /// <summary>The change of the names under way, or null.</summary>
    public SetNames? Ordered { get; init; }
    /// <summary>Who had which data when it was ordered.</summary>
    internal ImmutableArray<SyncMember> Witnesses { get; init; } = [];
    /// <summary>Under which leadership it was ordered.</summary>
    internal Epoch OrderedUnder { get; init; }
    /// <summary>What is proven of the names, or null.</summary>
    public NamesProof? Proof { get; init; }
    /// <summary>When the last change ended, CLOCK_BOOTTIME milliseconds: what was looked at before says nothing.</summary>
    public long EndedMs { get; init; }
    /// <summary>Why the last change failed; empty when it did not.</summary>
    public string Failure { get; init; } = "";

    /// <summary>The same, but kept while only the old names are proven again, which the plan does between two attempts.</summary>
    internal string Unapplied { get; private init; } = "";

    /// <summary>The names of the last change that succeeded.</summary>
    private SyncNames? Applied { get; init; }

    /// <summary>A failure stays in memory until the next success, so it counts only while the agent still retries.</summary>
    internal bool IsFailing(long nowMs) => Unapplied.Length > 0 && (Ordered is not null || nowMs - EndedMs < NextAttemptMs);

    private const long NextAttemptMs = 5_000;
    /// <summary>The newest version of the set that a proposal of this life named: it may be accepted as long as the version stays.</summary>
    public long? ProposedAt { get; init; }
    /// <summary>The set that an election left, and under which leadership, when its winner proposed to be alone in it; null when it did not.</summary>
    public (Epoch Epoch, SyncState Set)? BeforeAlone { get; init; }
    /// <summary>Since when members of the set do not stream, CLOCK_BOOTTIME milliseconds.</summary>
    public ImmutableSortedDictionary<NodeName, long> AbsentSince { get; init; } = ImmutableSortedDictionary<NodeName, long>.Empty;
    /// <summary>What the connected standbys confirm, on a primary of a synchronous cluster.</summary>
    public ImmutableSortedDictionary<NodeName, StandbyPulse> Pulses { get; init; } = ImmutableSortedDictionary<NodeName, StandbyPulse>.Empty;
    /// <summary>On the primary, while no standby of the set confirms WAL and stays; otherwise null.</summary>
    public AbsenceTracker? Absence { get; init; }
    /// <summary>On a primary of a synchronous cluster: the connections with each member's name.</summary>
    public ImmutableSortedDictionary<NodeName, ConnectionTracker> Connections { get; init; } =
        ImmutableSortedDictionary<NodeName, ConnectionTracker>.Empty;
    /// <summary>
    /// The index of the check of this member's own name, and when this agent first saw it, in CLOCK_BOOTTIME
    /// milliseconds.
    /// </summary>
    public (long Index, long AtMs) Asked { get; init; }
    /// <summary>Since when this standby wants to leave the set because it is about to go, CLOCK_BOOTTIME milliseconds; null when it does not.</summary>
    public long? LeavingSinceMs { get; init; }
    /// <summary>What is waited for, for operators.</summary>
    public SyncProgress Progress { get; init; } = SyncProgress.None;

    /// <summary>Whether a new connection awaits its proof.</summary>
    internal bool IsChecking { get; init; }

    /// <summary>Whether something is about to change, so that PostgreSQL is looked at often.</summary>
    public bool IsChanging => Progress.IsMoving || IsChecking;

    /// <summary>Takes note of a decision: who waits to leave the set goes on saying so until what it left for is done.</summary>
    public SyncMemory After(Decision decision, NodeView view) =>
        decision.Rule == NodeRule.SyncLeave ? LeavingSinceMs is null ? this with { LeavingSinceMs = view.NowMs } : this
        : LeavingSinceMs is null || view.IsBusy || decision.Effects.Any(static effect => effect is RunAction) ? this
        : this with { LeavingSinceMs = null };

    /// <summary>Whether a change of the names was begun is not known: nobody may tell of its end, and what was proven may not be so any more.</summary>
    internal SyncMemory Interrupted() => Ordered is null ? this : this with { Ordered = null, Proof = null };

    /// <summary>Takes note of the end of a change of the names.</summary>
    public SyncMemory After(NamesSet ended) => !ReferenceEquals(ended.Order, Ordered) ? this : this with
    {
        Ordered = null,
        EndedMs = ended.EndedMs,
        Failure = ended.Failure ?? "",
        Unapplied = ended.Failure ?? (Failure.Length > 0 && ended.Order.Names == Applied ? Unapplied : ""),
        Applied = ended.Failure is null ? ended.Order.Names : Applied,
        Proof = ended.Failure is null && Ordered is { Names: { } names } ? new(names, ended.Position, Witnesses, OrderedUnder) : null,
    };
}

/// <summary>How far the synchronous set is, for operators.</summary>
/// <param name="Wanted">How many standbys are to have every commit; 0 when the mode is off.</param>
/// <param name="Confirmed">How many have.</param>
/// <param name="WaitingFor">What is done or waited for; empty when the set is as it is wanted.</param>
/// <param name="DegradedSinceMs">Since when fewer than wanted have every commit, CLOCK_BOOTTIME milliseconds; null when none is missing.</param>
/// <param name="BlockedSinceMs">Since when commits wait because no standby is there and strict mode forbids to go on, CLOCK_BOOTTIME milliseconds; null when
/// they do not.</param>
public sealed record SyncProgress(int Wanted, int Confirmed, string WaitingFor, long? DegradedSinceMs, long? BlockedSinceMs)
{
    /// <summary>Synchronous replication is not managed here.</summary>
    public static SyncProgress None { get; } = new(0, 0, "", null, null);

    /// <summary>Whether something is about to change, so that PostgreSQL is looked at often.</summary>
    public bool IsMoving { get; init; }
}
