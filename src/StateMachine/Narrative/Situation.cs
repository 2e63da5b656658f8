using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>A voter of the Raft group as whoever asks sees it.</summary>
/// <param name="Name">Its name, or its Raft address when it has none yet.</param>
/// <param name="Answers">Whether it answers now.</param>
/// <param name="SeesLeader">Whether it knows a leader of the Raft group.</param>
/// <param name="NotChecked">Why the voter could not be asked, if the cause is not its absence.</param>
public sealed record VoterHealth(string Name, bool Answers, bool SeesLeader, string? NotChecked = null);

/// <summary>Who leads now or why nobody does, and what keeps a failover from happening.</summary>
/// <param name="Kind">Which of the cases.</param>
/// <param name="Headline">One sentence.</param>
/// <param name="Reasons">Further sentences, most important first.</param>
public sealed record Situation(SituationKind Kind, string Headline, ImmutableArray<string> Reasons)
{
    /// <summary>How urgent the situation is. The displays choose their color by it.</summary>
    public ClusterHealth Health { get; init; } = ClusterHealth.Critical;

    /// <summary>The sentences that follow the headline, such as whether a failover would lose commits. Can be empty.</summary>
    public string Outlook { get; init; } = "";

    /// <summary>The failover that follows because the leader has stopped renewing its lease; null otherwise.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ExpectedFailover? Failover { get; init; }

    /// <summary>The commands that end a wait for the operator, with the smallest loss first; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<NextStep>? NextSteps { get; init; }
}

/// <summary>What the node that is asked knows in addition to the replicated state.</summary>
public sealed record SituationInputs
{
    /// <summary>The conditions as the node sees them; null for those that follow from the state alone.</summary>
    public ImmutableArray<Condition>? Conditions { get; init; }

    /// <summary>Whether failsafe mode may be keeping the primary.</summary>
    public bool MayBeFailsafe { get; init; }

    /// <summary>A position that the leader reached so long ago that every replica has reported since; 0/0 if unknown.</summary>
    public Lsn EarlierLeaderLsn { get; init; }
}

/// <summary>How urgent a <see cref="Situation"/> is.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ClusterHealth>))]
public enum ClusterHealth
{
    /// <summary>The leader serves, and a replica can take over.</summary>
    Healthy,
    /// <summary>The leader serves, but a member has a problem, or a failover is at risk.</summary>
    Degraded,
    /// <summary>Writes have stopped, or may stop soon.</summary>
    Critical,
}

/// <summary>Cases of <see cref="Situation"/>.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<SituationKind>))]
public enum SituationKind
{
    /// <summary>A primary leads.</summary>
    Led,
    /// <summary>A leader is elected and not promoted yet.</summary>
    BeingPromoted,
    /// <summary>The Raft group has no quorum: nothing can be decided.</summary>
    NoQuorum,
    /// <summary>An election is open and somebody is still awaited.</summary>
    ElectionOpen,
    /// <summary>An election is open and nobody who answered may lead.</summary>
    NobodyEligible,
    /// <summary>Leadership is vacant and the cluster is paused.</summary>
    Paused,
    /// <summary>A node initializes the cluster.</summary>
    Initializing,
    /// <summary>There is no PostgreSQL cluster yet.</summary>
    Uninitialized,
}
