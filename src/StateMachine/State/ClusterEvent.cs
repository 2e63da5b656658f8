using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>A significant event in the replicated history.</summary>
/// <param name="Id">Number of the event, from 1, without gaps.</param>
/// <param name="Index">Log index of the command that caused it.</param>
/// <param name="UnixMs">Wall clock of the proposer, Unix milliseconds.</param>
/// <param name="Rule">Stable id of the rule that produced it.</param>
/// <param name="Event">What happened.</param>
public sealed record EventRecord(long Id, long Index, long UnixMs, string Rule, ClusterEvent Event)
{
    /// <summary>Who asked for it; null for what nodes decided by themselves, and left out then, for programs of lower feature levels.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Requester? By { get; init; }
}

/// <summary>Something that happened, in the past tense.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "type")]
[JsonDerivedType(typeof(InitializationClaimed), "initialization_claimed")]
[JsonDerivedType(typeof(InitializationAbandoned), "initialization_abandoned")]
[JsonDerivedType(typeof(InitializationCompleted), "initialization_completed")]
[JsonDerivedType(typeof(VacancyOpened), "vacancy_opened")]
[JsonDerivedType(typeof(NodeStood), "node_stood")]
[JsonDerivedType(typeof(NodeDeclined), "node_declined")]
[JsonDerivedType(typeof(NodeWithdrew), "node_withdrew")]
[JsonDerivedType(typeof(ElectionFruitless), "election_fruitless")]
[JsonDerivedType(typeof(LeaderElected), "leader_elected")]
[JsonDerivedType(typeof(LeaseBoundChanged), "lease_bound_changed")]
[JsonDerivedType(typeof(LeaderPromoted), "leader_promoted")]
[JsonDerivedType(typeof(LeaderCheckpointed), "leader_checkpointed")]
[JsonDerivedType(typeof(MemberJoined), "member_joined")]
[JsonDerivedType(typeof(MemberChanged), "member_changed")]
[JsonDerivedType(typeof(MemberWentSilent), "member_went_silent")]
[JsonDerivedType(typeof(ConfigChanged), "config_changed")]
[JsonDerivedType(typeof(HandoverRequested), "failover_requested")]
[JsonDerivedType(typeof(HandoverCleared), "failover_cleared")]
[JsonDerivedType(typeof(RestartScheduled), "restart_scheduled")]
[JsonDerivedType(typeof(RestartCleared), "restart_cleared")]
[JsonDerivedType(typeof(SyncStateChanged), "sync_state_changed")]
[JsonDerivedType(typeof(FailsafeTopologyChanged), "failsafe_topology_changed")]
[JsonDerivedType(typeof(PeerRegistered), "peer_registered")]
[JsonDerivedType(typeof(PeerRemoved), "peer_removed")]
[JsonDerivedType(typeof(FeatureLevelRaised), "feature_level_raised")]
[JsonDerivedType(typeof(GenerationRaised), "generation_raised")]
[JsonDerivedType(typeof(ClusterWiped), "cluster_wiped")]
[JsonDerivedType(typeof(GuardFenced), "guard_fenced")]
[JsonDerivedType(typeof(WalDiscarded), "wal_discarded")]
[JsonDerivedType(typeof(WalGapFound), "wal_gap_found")]
[JsonDerivedType(typeof(MemberSlotReleased), "member_slot_released")]
[JsonDerivedType(typeof(SlotEnded), "slot_ended")]
[JsonDerivedType(typeof(StandbyPledged), "standby_pledged")]
[JsonDerivedType(typeof(PledgesWithdrawn), "pledges_withdrawn")]
[JsonDerivedType(typeof(FollowingBegan), "following_began")]
[JsonDerivedType(typeof(FollowingEnded), "following_ended")]
[JsonDerivedType(typeof(StandbyLeaderFollowed), "standby_leader_followed")]
[JsonDerivedType(typeof(NodeModeSet), "node_mode_set")]
[JsonDerivedType(typeof(NodeModeEnded), "node_mode_ended")]
[JsonDerivedType(typeof(RequestNoted), "request_noted")]
[JsonDerivedType(typeof(ClientsHeld), "clients_held")]
[JsonDerivedType(typeof(ClientsResumed), "clients_resumed")]
[JsonDerivedType(typeof(CommitsBlocked), "commits_blocked")]
[JsonDerivedType(typeof(CommitsUnblocked), "commits_unblocked")]
[JsonDerivedType(typeof(OperationStarted), "operation_started")]
[JsonDerivedType(typeof(OperationAdvanced), "operation_advanced")]
[JsonDerivedType(typeof(OperationEnded), "operation_ended")]
[JsonDerivedType(typeof(UpgradeCommitted), "upgrade_committed")]
[JsonDerivedType(typeof(UpgradeRolledBack), "upgrade_rolled_back")]
[JsonDerivedType(typeof(UpgradeFinished), "upgrade_finished")]
[JsonDerivedType(typeof(JoinTokenIssued), "join_token_issued")]
[JsonDerivedType(typeof(JoinTokenUsed), "join_token_used")]
[JsonDerivedType(typeof(ProxyChanged), "proxy_changed")]
[JsonDerivedType(typeof(BackupEnded), "backup_ended")]
[JsonDerivedType(typeof(SubscriptionAltered), "subscription_altered")]
public abstract record ClusterEvent;

/// <summary>A node claimed the right to create the cluster.</summary>
/// <param name="Node">Who.</param>
/// <param name="HasData">Whether it adopts existing data.</param>
public sealed record InitializationClaimed(NodeName Node, bool HasData) : ClusterEvent;
/// <summary>A claim ended without a cluster.</summary>
/// <param name="Node">Whose.</param>
/// <param name="Expired">Whether it expired rather than being given back.</param>
/// <param name="Why">Why.</param>
public sealed record InitializationAbandoned(NodeName Node, bool Expired, [property: JsonPropertyName("reason")] Grounds Why) : ClusterEvent
{
    /// <summary>Why, in words.</summary>
    [JsonIgnore] public string Reason => Why.Sentence;
}
/// <summary>The cluster exists.</summary>
/// <param name="Node">Who created or adopted it.</param>
/// <param name="SystemIdentifier">Its identity.</param>
public sealed record InitializationCompleted(NodeName Node, ulong SystemIdentifier) : ClusterEvent;
/// <summary>Leadership fell vacant and an election opened.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Reason">Why.</param>
/// <param name="Why">The same with its numbers.</param>
/// <param name="FormerHolder">Who led.</param>
/// <param name="FormerEpoch">Its epoch.</param>
/// <param name="LastLeaderLsn">The last known write position of the last primary, which a winner that was never promoted is not.</param>
/// <param name="ShutdownLsn">Its shutdown checkpoint, or 0/0.</param>
/// <param name="Candidate">Who may take over first.</param>
public sealed record VacancyOpened(
    VacancyId Vacancy, VacancyReason Reason, [property: JsonPropertyName("detail")] Grounds Why, NodeName? FormerHolder, Epoch FormerEpoch, Lsn LastLeaderLsn,
    Lsn<CheckpointStart> ShutdownLsn,
    NodeName? Candidate) : ClusterEvent
{
    /// <summary>Why, in words.</summary>
    [JsonIgnore] public string Detail => Why.Sentence;
    /// <summary>Who noticed it: the holder that released, the Raft leader that saw the lease run out; null when nobody says.</summary>
    public NodeName? NoticedBy { get; init; }
    /// <summary>When the former holder proposed its last renewal, by its own wall clock in Unix milliseconds; 0 when there was none.</summary>
    public long LastRenewalUnixMs { get; init; }
    /// <summary>The ttl that was in force, in milliseconds; 0 when nobody held a lease.</summary>
    public long TtlMs { get; init; }
    /// <summary>The synchronous set at that moment: who may hold every acknowledged commit.</summary>
    public SyncState Sync { get; init; } = SyncState.None;
    /// <summary>Whether the cluster was paused, so that nobody stands by himself.</summary>
    public bool Paused { get; init; }
    /// <inheritdoc cref="LeaderLease.Outage"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public PrimaryOutage? Outage { get; init; }
}
/// <summary>A node stood for election.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Its end of WAL.</param>
/// <param name="FailoverPriority">Its priority.</param>
public sealed record NodeStood(VacancyId Vacancy, NodeName Node, TimelineId Timeline, Lsn<ProvenEnd> EndOfWal, int FailoverPriority) : ClusterEvent;
/// <summary>A node declined to stand.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who.</param>
/// <param name="Reason">Why.</param>
public sealed record NodeDeclined(VacancyId Vacancy, NodeName Node, string Reason) : ClusterEvent;
/// <summary>A node withdrew.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who.</param>
/// <param name="Why">Why.</param>
public sealed record NodeWithdrew(VacancyId Vacancy, NodeName Node, [property: JsonPropertyName("reason")] Grounds Why) : ClusterEvent
{
    /// <summary>Why, in words.</summary>
    [JsonIgnore] public string Reason => Why.Sentence;
}
/// <summary>A close found nobody fit to lead.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Refusals">Everybody and why not.</param>
/// <param name="NarrowingLapsed">The candidate to whom the election was narrowed until now.</param>
public sealed record ElectionFruitless(VacancyId Vacancy, ImmutableArray<CandidateVerdict> Refusals, NodeName? NarrowingLapsed) : ClusterEvent
{
    /// <summary>Registered nodes with data that had not answered, by name.</summary>
    public ImmutableArray<NodeName> Unanswered { get; init; } = [];
}
/// <summary>A leader was elected.</summary>
/// <param name="Vacancy">The vacancy; zero when the creator of the cluster became leader.</param>
/// <param name="Winner">Who.</param>
/// <param name="Epoch">The new epoch.</param>
/// <param name="Candidates">Everybody who answered, with numbers and verdicts, best first.</param>
public sealed record LeaderElected(VacancyId Vacancy, NodeName Winner, Epoch Epoch, ImmutableArray<CandidateVerdict> Candidates) : ClusterEvent
{
    /// <summary>Whether it leads a standby cluster, so that nobody is promoted. Left out where it is not so, for programs of lower feature levels.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Follows { get; init; }

    /// <summary>What the winner's agent knew about the past of its data. Left out for continuous data, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public DataContinuity Continuity { get; init; }

    /// <summary>Where the winner's WAL leaves the last recorded timeline, if it does. Null otherwise, and left out then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Lsn? ForkLsn { get; init; }

    /// <summary>The last recorded timeline, if the winner lacks it. <see cref="ForkLsn"/> is then the end of the common WAL. Left out otherwise.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public TimelineId? AbandonedTimeline { get; init; }

    /// <summary>The candidate from which the winner tries to fetch more WAL before its promotion. Left out if there is none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public NodeName? WalSource { get; init; }

    /// <summary>The best candidate, if the winner was elected as its substitute.</summary>
    [JsonIgnore]
    internal NodeName? Replaced =>
        Candidates.FirstOrDefault(static verdict => verdict.Rule == VerdictRule.Collations || verdict.Rule == VerdictRule.Source)?.Node;

    /// <summary>Whether the winner checks its WAL files before its promotion. Left out if it does not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool ChecksWal { get; init; }

    /// <summary>
    /// The other members of the synchronous set that have shown that they have no acknowledged commit which the winner lacks.
    /// Left out in asynchronous mode, below feature level 10, and if the winner abandons a timeline without such evidence.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<NodeName>? ConfirmedBy { get; init; }

    /// <summary>Registered nodes with data that had not answered, by name.</summary>
    public ImmutableArray<NodeName> Unanswered { get; init; } = [];
}
/// <summary>A lease became bounded or unbounded.</summary>
/// <param name="Holder">Whose.</param>
/// <param name="Epoch">Its epoch.</param>
/// <param name="Unbounded">Whether it needs no renewals now.</param>
public sealed record LeaseBoundChanged(NodeName Holder, Epoch Epoch, bool Unbounded) : ClusterEvent;
/// <summary>The leader's PostgreSQL became primary.</summary>
/// <param name="Promotion">The record.</param>
public sealed record LeaderPromoted(Promotion Promotion) : ClusterEvent;

/// <summary>The cluster's own primary has stopped, and the cluster follows one outside of it.</summary>
/// <param name="Node">The former primary, which leads on.</param>
/// <param name="Epoch">Under which epoch.</param>
/// <param name="Timeline">The timeline that it wrote.</param>
/// <param name="ShutdownLsn">Where its shutdown checkpoint begins: whoever has more has everything.</param>
public sealed record FollowingBegan(NodeName Node, Epoch Epoch, TimelineId Timeline, Lsn<CheckpointStart> ShutdownLsn) : ClusterEvent;

/// <summary>The cluster follows nobody outside of it any more.</summary>
/// <param name="Leader">Who is to be promoted.</param>
/// <param name="Epoch">Under which epoch.</param>
public sealed record FollowingEnded(NodeName Leader, Epoch Epoch) : ClusterEvent;

/// <summary>The leader's PostgreSQL leads the standby cluster.</summary>
/// <param name="Promotion">The record; the timeline was made elsewhere.</param>
public sealed record StandbyLeaderFollowed(Promotion Promotion) : ClusterEvent;

/// <summary>Clients are made to wait in their poolers, because the primary stops for a switchover.</summary>
/// <param name="Node">The primary.</param>
/// <param name="Poolers">The poolers.</param>
public sealed record ClientsHeld(NodeName Node, ImmutableArray<string> Poolers) : ClusterEvent;

/// <summary>The last pooler lets its clients go on.</summary>
/// <param name="Node">Who told it to.</param>
public sealed record ClientsResumed(NodeName Node) : ClusterEvent;

/// <summary>The first checkpoint after promotion is on disk.</summary>
/// <param name="Node">Whose.</param>
/// <param name="Epoch">Its epoch.</param>
/// <param name="CheckpointLsn">Where.</param>
public sealed record LeaderCheckpointed(NodeName Node, Epoch Epoch, Lsn<CheckpointStart> CheckpointLsn) : ClusterEvent;
/// <summary>A node reported for the first time or again after silence.</summary>
/// <param name="Node">Who.</param>
/// <param name="AfterSilence">Whether it had gone silent.</param>
public sealed record MemberJoined(NodeName Node, bool AfterSilence) : ClusterEvent;
/// <summary>A node's role, state, timeline, replication or data changed.</summary>
/// <param name="Node">Who.</param>
/// <param name="State">State now.</param>
/// <param name="Role">Role now.</param>
/// <param name="Timeline">Timeline now.</param>
/// <param name="Note">What it waits for.</param>
public sealed record MemberChanged(NodeName Node, PostgresState State, PostgresRole Role, TimelineId Timeline, string Note) : ClusterEvent
{
    /// <summary><c>streaming</c>, <c>in archive recovery</c>, or empty.</summary>
    public string Replication { get; init; } = "";
    /// <summary>Life of its data directory now.</summary>
    public Incarnation Incarnation { get; init; }
    /// <summary>How that life came about.</summary>
    public DataOrigin Origin { get; init; }
}
/// <summary>A node stopped reporting.</summary>
/// <param name="Node">Who.</param>
public sealed record MemberWentSilent(NodeName Node) : ClusterEvent;
/// <summary>A member did not report for so long that no WAL is kept for it any more.</summary>
/// <param name="Node">Who.</param>
/// <param name="KeptMs">For how long it was kept: <c>member_slots_ttl</c>, in milliseconds.</param>
public sealed record MemberSlotReleased(NodeName Node, long KeptMs) : ClusterEvent;
/// <summary>A replication slot does not keep any more what it kept.</summary>
/// <param name="Node">On which node.</param>
/// <param name="Slot">Its name.</param>
/// <param name="Fate">What became of it.</param>
public sealed record SlotEnded(NodeName Node, string Slot, SlotFate Fate) : ClusterEvent;
/// <summary>A synchronous standby finds the primary gone and has disconnected from it.</summary>
/// <param name="Node">Who.</param>
/// <param name="Holder">The primary.</param>
/// <param name="Epoch">Its epoch.</param>
/// <param name="Pledged">How many have now.</param>
/// <param name="Needed">How many must, so that the primary can acknowledge nothing any more.</param>
public sealed record StandbyPledged(NodeName Node, NodeName Holder, Epoch Epoch, int Pledged, int Needed) : ClusterEvent;
/// <summary>The primary is there after all: whoever had disconnected follows it again.</summary>
/// <param name="Node">Who says so: the primary itself, or a standby that reaches it.</param>
/// <param name="Epoch">The primary's epoch.</param>
public sealed record PledgesWithdrawn(NodeName Node, Epoch Epoch) : ClusterEvent;
/// <summary>The dynamic configuration changed.</summary>
/// <param name="Version">Its version now.</param>
/// <param name="Json">The change (patch or whole).</param>
public sealed record ConfigChanged(long Version, string Json) : ClusterEvent
{
    /// <summary>One line for each changed key, with its new value. Left out below feature level 10.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<string>? Changes { get; init; }
}
/// <summary>A switchover or failover was requested.</summary>
/// <param name="Request">The request.</param>
public sealed record HandoverRequested(HandoverRequest Request) : ClusterEvent;
/// <summary>A request was dropped or fulfilled.</summary>
/// <param name="RequestIndex">Which.</param>
/// <param name="Why">Why.</param>
public sealed record HandoverCleared(long RequestIndex, [property: JsonPropertyName("reason")] Grounds Why) : ClusterEvent
{
    /// <summary>Why, in words.</summary>
    [JsonIgnore] public string Reason => Why.Sentence;
}
/// <summary>A restart of a member was scheduled.</summary>
/// <param name="Node">The member.</param>
/// <param name="Restart">The request.</param>
public sealed record RestartScheduled(NodeName Node, ScheduledRestart Restart) : ClusterEvent;
/// <summary>A scheduled restart was dropped or done.</summary>
/// <param name="Node">The member.</param>
/// <param name="RequestIndex">Which.</param>
/// <param name="Reason">Why.</param>
public sealed record RestartCleared(NodeName Node, long RequestIndex, string Reason) : ClusterEvent;
/// <summary>The synchronous set changed.</summary>
/// <param name="Sync">The set now.</param>
public sealed record SyncStateChanged(SyncState Sync) : ClusterEvent
{
    /// <summary>Who entered it; null when nobody did, and below feature level <see cref="FeatureLevels.SyncReasonsLevel"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] public ImmutableArray<NodeName>? Entered { get; init; }
    /// <summary>Who left it, and why; null as for <see cref="Entered"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] public ImmutableArray<SyncDeparture>? Left { get; init; }
}
/// <summary>Nobody can write: commits wait for a synchronous standby, none is there, and strict mode forbids to go on.</summary>
/// <param name="Node">The primary.</param>
/// <param name="SinceUnixMs">Since when, Unix milliseconds.</param>
public sealed record CommitsBlocked(NodeName Node, long SinceUnixMs) : ClusterEvent;
/// <summary>Commits that waited for want of a synchronous standby go on.</summary>
/// <param name="Node">The primary.</param>
/// <param name="SinceUnixMs">Since when they had waited, Unix milliseconds.</param>
/// <param name="WaitedMs">For how long, in milliseconds.</param>
public sealed record CommitsUnblocked(NodeName Node, long SinceUnixMs, long WaitedMs) : ClusterEvent;
/// <summary>The topology of failsafe mode changed.</summary>
/// <param name="Members">Its members.</param>
public sealed record FailsafeTopologyChanged(ImmutableArray<NodeName> Members) : ClusterEvent;
/// <summary>A voter was registered.</summary>
/// <param name="Peer">The voter.</param>
public sealed record PeerRegistered(Peer Peer) : ClusterEvent;
/// <summary>A voter was forgotten.</summary>
/// <param name="Node">Its name.</param>
public sealed record PeerRemoved(NodeName Node) : ClusterEvent;
/// <summary>The feature level rose.</summary>
/// <param name="Level">To what.</param>
public sealed record FeatureLevelRaised(int Level) : ClusterEvent;
/// <summary>The generation rose: an operator forced a new group.</summary>
/// <param name="Generation">To what.</param>
/// <param name="Reason">What was done.</param>
public sealed record GenerationRaised(uint Generation, string Reason) : ClusterEvent;
/// <summary>The PostgreSQL cluster was forgotten.</summary>
/// <param name="Reason">Why.</param>
public sealed record ClusterWiped(string Reason) : ClusterEvent;

/// <summary>One node's showing in an election.</summary>
/// <param name="Node">Who.</param>
/// <param name="Eligible">Whether it could win.</param>
/// <param name="Rule">The rule that refused it, or that ranked it.</param>
/// <param name="Why">Why, with numbers.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Its end of WAL.</param>
/// <param name="FailoverPriority">Its priority.</param>
public sealed record CandidateVerdict(
    NodeName Node, bool Eligible, VerdictRule Rule, [property: JsonPropertyName("reason")] Grounds Why, TimelineId Timeline, Lsn<ProvenEnd> EndOfWal,
    int FailoverPriority)
{
    /// <summary>Why, in words.</summary>
    [JsonIgnore] public string Reason => Why.Sentence;
}

/// <summary>A guard killed its PostgreSQL, because the lease was over and nobody renewed it.</summary>
/// <param name="Node">Whose.</param>
/// <param name="Fence">What it did. It was done before the event was recorded: by the next agent that found the guard's report.</param>
public sealed record GuardFenced(NodeName Node, FenceFacts Fence) : ClusterEvent;

/// <summary>A member gave up WAL that is not in the leader's history, in a rewind or a re-clone.</summary>
/// <param name="Node">The member.</param>
/// <param name="Wal">What it found and saved.</param>
public sealed record WalDiscarded(NodeName Node, DiscardedWal Wal) : ClusterEvent;

/// <summary>The winner of an election lacks WAL that it was elected with. From feature level 10 on.</summary>
/// <param name="Node">The winner.</param>
/// <param name="Gap">The missing WAL.</param>
public sealed record WalGapFound(NodeName Node, WalGap Gap) : ClusterEvent;

/// <summary>The agent set <c>synchronous_commit = on</c> for a subscription. From feature level 11 on.</summary>
/// <param name="Node">The primary.</param>
/// <param name="Database">The subscription's database.</param>
/// <param name="Subscription">The subscription.</param>
public sealed record SubscriptionAltered(NodeName Node, string Database, string Subscription) : ClusterEvent;

/// <summary>An operator took a node into maintenance, or fenced it.</summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="Order">The order.</param>
public sealed record NodeModeSet(NodeName Node, NodeMode Mode, ModeOrder Order) : ClusterEvent;

/// <summary>Maintenance or a fence of a node ended.</summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="Expired">Whether its time was over rather than that an operator took it back.</param>
public sealed record NodeModeEnded(NodeName Node, NodeMode Mode, bool Expired) : ClusterEvent;

/// <summary>An operator asked a node for something that is done outside of the log.</summary>
/// <param name="Node">The node.</param>
/// <param name="Request">Method and path.</param>
/// <param name="Status">HTTP status of the answer.</param>
public sealed record RequestNoted(NodeName Node, string Request, int Status) : ClusterEvent;
