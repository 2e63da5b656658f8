using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>The rule by which an election judged a node. No enumeration: a state may hold the rules of a later version.</summary>
/// <param name="Id">Stable id, as it stands in the replicated state and in <c>GET /events</c>.</param>
[JsonConverter(typeof(VerdictRuleConverter))]
public readonly record struct VerdictRule(string Id)
{
    /// <summary>It could win.</summary>
    public static readonly VerdictRule Eligible = new("election.eligible");
    /// <summary>It did not stand, and said why.</summary>
    public static readonly VerdictRule Declined = new("election.declined");
    /// <summary>The election is open to another node only.</summary>
    public static readonly VerdictRule Narrowed = new("election.narrowed");
    /// <summary>It lacks the shutdown checkpoint of the former primary.</summary>
    public static readonly VerdictRule ShutdownLsn = new("election.shutdown-lsn");
    /// <summary>Nobody is elected by itself in a pause.</summary>
    public static readonly VerdictRule Paused = new("election.paused");
    /// <summary>Its failover priority is 0 or less.</summary>
    public static readonly VerdictRule NoFailover = new("election.nofailover");
    /// <summary>An operator fenced it.</summary>
    public static readonly VerdictRule Fenced = new("election.fenced");
    /// <summary>It is outside of the failsafe topology.</summary>
    public static readonly VerdictRule Failsafe = new("election.failsafe");
    /// <summary>It may lack acknowledged commits; an operator can overrule this.</summary>
    public static readonly VerdictRule NotSynchronous = new("election.not-synchronous");

    /// <summary>Its data has less WAL than it had before.</summary>
    public static readonly VerdictRule Reverted = new("election.reverted");
    /// <summary>The last primary was restored by hand, and an operator has to name the next primary.</summary>
    public static readonly VerdictRule Restored = new("election.restored");
    /// <summary>Its WAL files lack records that it was elected with before.</summary>
    public static readonly VerdictRule WalGap = new("election.wal-gap");
    /// <summary>It runs with a recovery target.</summary>
    public static readonly VerdictRule RecoveryTarget = new("election.recovery-target");
    /// <summary>Too few of the synchronous set answered without being ahead of it.</summary>
    public static readonly VerdictRule NoQuorum = new("election.no-quorum");
    /// <summary>Its WAL does not grow out of the cluster's.</summary>
    public static readonly VerdictRule Lineage = new("election.lineage");
    /// <summary>It is further behind than <c>maximum_lag_on_failover</c>.</summary>
    public static readonly VerdictRule Lag = new("election.lag");
    /// <summary>Its promotion failed before, and another can lead.</summary>
    public static readonly VerdictRule Barred = new("election.barred");
    /// <summary>It is in maintenance, and another can lead.</summary>
    public static readonly VerdictRule Maintenance = new("election.maintenance");
    /// <summary>It has other collation libraries than the primary, and another member can lead with its WAL.</summary>
    public static readonly VerdictRule Collations = new("election.collations");
    /// <summary>It may not be promoted, and another member can lead with its WAL.</summary>
    public static readonly VerdictRule Source = new("election.source");
    /// <summary>Its PostgreSQL rejects the agent.</summary>
    public static readonly VerdictRule RejectsAgent = new("election.refuses-agent");

    /// <summary>The id.</summary>
    public override string ToString() => Id;
}

/// <summary>JSON form of <see cref="VerdictRule"/>.</summary>
public sealed class VerdictRuleConverter : TextValueConverter<VerdictRule>
{
    /// <inheritdoc/>
    protected override string Format(VerdictRule value) => value.Id;
    /// <inheritdoc/>
    protected override VerdictRule Parse(string text) => new(text);
}
