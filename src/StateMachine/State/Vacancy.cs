using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>An open election.</summary>
/// <param name="Id">Identity of the vacancy.</param>
/// <param name="Reason">Why leadership fell vacant.</param>
/// <param name="Why">The reason with its numbers.</param>
/// <param name="FormerHolder">Who led before, and whose answer is therefore not waited for; nobody after adoption.</param>
/// <param name="Candidate">The only node that may win until the first fruitless close; nobody when the election is open to all.</param>
/// <param name="RequiredLsn">Shutdown checkpoint of the former primary, which a named candidate must have reached.</param>
/// <param name="LastLeaderLsn">How far the cluster's WAL was known to go when leadership ended, for the lag limit.</param>
/// <param name="Stands">Who stood, by name.</param>
/// <param name="Declines">Who declined, by name.</param>
/// <param name="Barred">Nodes whose promotion or start failed in this series of vacancies; they win only when nobody else can.</param>
/// <param name="LastAnswerIndex">Log index of the last stand, refusal or withdrawal; 0 when there was none.</param>
/// <param name="LastFruitlessIndex">Log index of the last close that found no winner; 0 when there was none.</param>
public sealed record Vacancy(
    VacancyId Id,
    VacancyReason Reason,
    [property: JsonPropertyName("detail")] Grounds Why,
    NodeName? FormerHolder,
    NodeName? Candidate,
    Lsn<CheckpointStart> RequiredLsn,
    Lsn LastLeaderLsn,
    ImmutableSortedDictionary<NodeName, Stand> Stands,
    ImmutableSortedDictionary<NodeName, Decline> Declines,
    ImmutableSortedSet<NodeName> Barred,
    long LastAnswerIndex,
    long LastFruitlessIndex)
{
    /// <summary>The reason in words.</summary>
    [JsonIgnore] public string Detail => Why.Sentence;

    /// <summary>The leadership that ended; none after adoption.</summary>
    public Epoch FormerEpoch { get; init; }

    /// <summary>
    /// The lease that may still run at a former holder; null when none does, and left out of snapshots then, which programs of lower feature levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RunningLease? Former { get; init; }

    /// <summary>Whether the former holder gave leadership up itself, after a verified stop: nothing of its instance is left that could write.</summary>
    [JsonIgnore] public bool IsReleased => Reason is not (VacancyReason.LeaseExpired or VacancyReason.Adopted or VacancyReason.StandbysDetached);

    /// <summary>The proposal of each node's newest stand, refusal or withdrawal: an older one that was delayed no longer counts.</summary>
    public ImmutableSortedDictionary<NodeName, CommandId> NewestAnswers { get; init; } = ImmutableSortedDictionary<NodeName, CommandId>.Empty;

    /// <summary>Whether a node has entered the election or has declined.</summary>
    internal bool HasAnswered(NodeName node) => Stands.ContainsKey(node) || Declines.ContainsKey(node);
}

/// <summary>A node's candidature: everything the election compares.</summary>
/// <param name="Id">The proposal; the winner's clock capture belongs to it.</param>
/// <param name="Node">Who stands.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Proven end of its local WAL.</param>
/// <param name="ReplayLsn">How far it had replayed; 0/0 if PostgreSQL could not be queried.</param>
/// <param name="FailoverPriority">Its <c>failover_priority</c>; 0 or less never wins.</param>
/// <param name="History">Its timeline history: every earlier timeline and where it was left, oldest first, bounded to the newest.</param>
/// <param name="Index">Log index of the stand.</param>
public sealed record Stand(
    CommandId Id,
    NodeName Node,
    Incarnation Incarnation,
    TimelineId Timeline,
    Lsn<ProvenEnd> EndOfWal,
    Lsn<ReplayEnd> ReplayLsn,
    int FailoverPriority,
    ImmutableArray<TimelineFork> History,
    long Index)
{
    /// <summary>What its agent knows about the past of the data. Left out of snapshots for continuous data, for lower feature levels.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public DataContinuity Continuity { get; init; }

    /// <summary>
    /// Whether a member that has missed the last promotion has found no record of a later timeline, in its files or in
    /// the WAL archive. <see cref="Timeline"/> cannot show that, because it is the timeline of the replay position.
    /// From feature level <see cref="FeatureLevels.EvidenceLevel"/> on.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasNoLaterWal { get; init; }

    /// <summary>Whether PostgreSQL could not be queried, so that the position comes from the WAL files.</summary>
    internal bool IsFromFiles => !ReplayLsn.IsValid;

    /// <summary>Its history, up to the end of its WAL.</summary>
    internal TimelineHistory Timelines => TimelineHistory.Truncated(Timeline, History) with { End = EndOfWal };
}

/// <summary>A node's refusal to stand.</summary>
/// <param name="Node">Who declines.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Reason">Why, in words.</param>
/// <param name="Index">Log index of the refusal.</param>
public sealed record Decline(NodeName Node, Incarnation Incarnation, string Reason, long Index);

/// <summary>Why leadership fell vacant.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<VacancyReason>))]
public enum VacancyReason
{
    /// <summary>Existing data directories were adopted.</summary>
    Adopted,
    /// <summary>The holder's lease ran out.</summary>
    LeaseExpired,
    /// <summary>A switchover was requested.</summary>
    Switchover,
    /// <summary>A manual failover was requested.</summary>
    Failover,
    /// <summary>The holder shut down cleanly.</summary>
    Shutdown,
    /// <summary>The holder could not be promoted.</summary>
    PromotionFailed,
    /// <summary>The holder's PostgreSQL could not be started or crashed for good.</summary>
    StartFailed,
    /// <summary>A disk of the holder is full, fails or hangs.</summary>
    DiskTrouble,
    /// <summary>So many synchronous standbys have disconnected from the holder that it can acknowledge nothing any more. Its lease may still run.</summary>
    StandbysDetached,
    /// <summary>An operator fenced the holder, and it stopped cleanly.</summary>
    Fenced,
    /// <summary>The holder's data has less WAL than it had before: it was restored, reverted or truncated. From feature level 7 on.</summary>
    DataReverted,
    /// <summary>The holder's PostgreSQL ran but did not serve clients. From feature level 7 on.</summary>
    Stalled,
}
