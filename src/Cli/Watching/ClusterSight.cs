using System.Collections.Immutable;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Cli.Watching;

/// <summary>What one look at a cluster found.</summary>
/// <param name="View">The members.</param>
/// <param name="State">The replicated state.</param>
/// <param name="Explained">The answer of <c>GET /explain</c>: who leads or why nobody does, and who could take over.</param>
/// <param name="Events">The newest events, oldest first.</param>
/// <param name="Voters">What the nodes say of themselves; empty before they were asked.</param>
/// <param name="Lease">The lease as it runs by the watcher's own clock; null while nobody leads.</param>
/// <param name="Lags">Positions of the last minutes, oldest first.</param>
/// <param name="ToldBy">The node that answered.</param>
internal sealed record ClusterSight(
    ClusterView View, ClusterState State, ExplainResponse Explained, ImmutableArray<EventRecord> Events, ImmutableArray<SurveyedVoter> Voters,
    LeaseSight? Lease, ImmutableArray<LagSample> Lags, Uri ToldBy)
{
    /// <summary>The current leader, or the reasons why there is none.</summary>
    public SituationInfo Now => Explained.Now ?? new();

    /// <summary>What the node of this name says of itself; null when it does not answer.</summary>
    public AgentStatus? StatusOf(string name) => Voters.FirstOrDefault(voter => voter.Name == name)?.Status;

    /// <summary>
    /// Whether the node of this name answers; null where that cannot be told, because nobody but the node that told all this can be reached from here, as
    /// through a tunnel, or because this command may not ask the node.
    /// </summary>
    public bool? Answers(string name) =>
        StatusOf(name) is not null ? true
        : Voters.Any(voter => voter.Name == name && voter.Runs) ? null
        : Voters.Any(voter => voter.Runs && voter.Api != ToldBy) ? false
        : null;
}

/// <summary>A lease, counted from the moment at which its renewal was seen, as every node does it: no two clocks are compared.</summary>
/// <param name="Epoch">Of which leadership.</param>
/// <param name="RenewalIndex">Log index of the renewal.</param>
/// <param name="TtlMs">How long it lasts from there.</param>
/// <param name="IsUnbounded">Whether it lasts without renewals, as in pause.</param>
/// <param name="SeenMs">When the renewal was seen, by the watcher's monotonic clock.</param>
internal sealed record LeaseSight(Epoch Epoch, long RenewalIndex, long TtlMs, bool IsUnbounded, long SeenMs)
{
    /// <summary>What is left of it; negative when it is over.</summary>
    public long LeftMs(long nowMs) => TtlMs - (nowMs - SeenMs);

    /// <summary>The lease of a new look: the same as before unless it was renewed.</summary>
    public static LeaseSight? Of(LeaderLease? lease, LeaseSight? before, long nowMs) => lease is null ? null
        : before is not null && before.Epoch == lease.Epoch && before.RenewalIndex == lease.LastRenewalIndex && before.IsUnbounded == lease.Unbounded ? before
        : new(lease.Epoch, lease.LastRenewalIndex, lease.TtlMs, lease.Unbounded, nowMs);
}

/// <summary>How far behind everybody was at one moment.</summary>
/// <param name="Bytes">WAL not replayed yet, by member; who did not report then is not in it.</param>
internal sealed record LagSample(ImmutableSortedDictionary<string, long> Bytes)
{
    /// <summary>Time between two samples.</summary>
    public const int IntervalSeconds = 5;

    /// <summary>The samples of <c>GET /ui/trend</c>.</summary>
    public static ImmutableArray<LagSample> Read(TrendResponse trend) =>
        [.. trend.Samples.Select(static sample => new LagSample(sample.Lag.ToImmutableSortedDictionary(StringComparer.Ordinal)))];
}
