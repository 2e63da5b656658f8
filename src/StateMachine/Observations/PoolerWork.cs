using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.StateMachine.Observations;

/// <summary>What a node has done with the poolers that it knows.</summary>
public sealed record PoolerWork
{
    /// <summary>Nothing.</summary>
    public static PoolerWork None { get; } = new();

    /// <summary>The switchover for which a checkpoint was written and the poolers were asked, <see cref="HandoverRequest.RequestIndex"/>.</summary>
    public long PreparedFor { get; init; }
    /// <summary>The poolers that answered.</summary>
    public ImmutableArray<string> Ready { get; init; } = [];
    /// <summary>Where they connect to, as far as this node can look there.</summary>
    public ImmutableArray<string> Routes { get; init; } = [];
    /// <summary>
    /// The order that was carried out last, <see cref="ClientHold.Index"/>: no client of these poolers does anything any more, unless there is a problem.
    /// </summary>
    public long PausedFor { get; init; }
    /// <summary>Why there can be no switchover without errors; empty when nothing is in the way.</summary>
    public string Problem { get; init; } = "";
    /// <summary>The order after which clients went on.</summary>
    public long ResumedFor { get; init; }
    /// <summary>The poolers whose clients did.</summary>
    public ImmutableArray<string> Resumed { get; init; } = [];

    /// <summary>Whether this node has seen to it that the clients of a pooler go on.</summary>
    public bool HasResumed(ClientHold hold, string pooler) => ResumedFor == hold.Index && Resumed.Contains(pooler);

    /// <summary>Takes note of a pooler whose clients go on.</summary>
    public PoolerWork After(ClientHold hold, string pooler) =>
        this with { ResumedFor = hold.Index, Resumed = ResumedFor != hold.Index ? [pooler] : Resumed.Contains(pooler) ? Resumed : Resumed.Add(pooler) };
}
