using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Commands;

/// <summary>A proposal as it stands in the log.</summary>
/// <param name="Id">Identity for deduplication.</param>
/// <param name="UnixMs">The proposer's wall clock in Unix milliseconds; shown, and compared only with times that people wrote.</param>
/// <param name="Command">What is asked.</param>
public sealed record CommandEnvelope(CommandId Id, long UnixMs, Command Command)
{
    /// <summary>
    /// Who asked for it; null for what nodes do by themselves. Only where the feature level is <see cref="ClusterStateMachine.AuditLevel"/> at least.
    /// </summary>
    public Requester? By { get; init; }
}

/// <summary>An imperative request to change the cluster state. Encoded by <see cref="CommandCodec"/>.</summary>
public abstract record Command;

/// <summary>Claim (or, with <paramref name="ClaimIndex"/>, keep) the right to create the PostgreSQL cluster.</summary>
/// <param name="Node">Who claims.</param>
/// <param name="ClaimIndex">0 for a new claim; the claim's index to renew it.</param>
/// <param name="HasData">Whether the claimant has a data directory to adopt.</param>
/// <param name="ExpectedPeers">How many voters the initial group has; all must be registered, and all data members reported.</param>
/// <param name="TtlMs">Milliseconds after which an unrenewed claim may be expired.</param>
public sealed record ClaimInitialization(NodeName Node, long ClaimIndex, bool HasData, int ExpectedPeers, long TtlMs) : Command;

/// <summary>Give the claim back: the bootstrap failed.</summary>
/// <param name="ClaimIndex">The claim.</param>
/// <param name="Reason">Why.</param>
public sealed record AbandonInitialization(long ClaimIndex, string Reason) : Command;

/// <summary>Expire a claim that was not renewed for its ttl on the Raft leader's clock.</summary>
/// <param name="ClaimIndex">The claim.</param>
/// <param name="LastRenewalIndex">Its last renewal as observed.</param>
public sealed record ExpireInitialization(long ClaimIndex, long LastRenewalIndex) : Command;

/// <summary>The PostgreSQL cluster exists: record its identity.</summary>
/// <param name="ClaimIndex">The claim this completes.</param>
/// <param name="Node">The claimant.</param>
/// <param name="SystemIdentifier">Database system identifier.</param>
/// <param name="GrantLeadership">Whether the claimant becomes leader at once (it created the cluster or holds a primary's data), or an election opens (all
/// that exists is standbys).</param>
/// <param name="ConfigJson">Initial dynamic configuration.</param>
public sealed record CompleteInitialization(long ClaimIndex, NodeName Node, ulong SystemIdentifier, bool GrantLeadership, string ConfigJson) : Command;

/// <summary>Stand for election.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who stands.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="EndOfWal">Proven end of its local WAL.</param>
/// <param name="ReplayLsn">
/// 0/0. Older programs said here how far it had replayed, which decides nothing: a standby that goes on replaying would stand anew at every look.
/// </param>
/// <param name="FailoverPriority">Its failover priority.</param>
/// <param name="History">Its timeline history, oldest first.</param>
public sealed record StandForElection(
    VacancyId Vacancy, NodeName Node, Incarnation Incarnation, TimelineId Timeline, Lsn<ProvenEnd> EndOfWal, Lsn<ReplayEnd> ReplayLsn,
    int FailoverPriority, ImmutableArray<TimelineFork> History) : Command
{
    /// <summary>What the agent knows about the past of the data. From feature level <see cref="ClusterStateMachine.DataSafetyLevel"/> on.</summary>
    public DataContinuity Continuity { get; init; }
}

/// <summary>Decline to stand.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who declines.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="Reason">Why.</param>
public sealed record DeclineElection(VacancyId Vacancy, NodeName Node, Incarnation Incarnation, string Reason) : Command;

/// <summary>Withdraw a stand or a refusal, before doing anything that would make it untrue.</summary>
/// <param name="Vacancy">The vacancy.</param>
/// <param name="Node">Who withdraws.</param>
/// <param name="Reason">Why.</param>
public sealed record WithdrawFromElection(VacancyId Vacancy, NodeName Node, string Reason) : Command;

/// <summary>Close the election for the members that answered so far.</summary>
/// <param name="Vacancy">The vacancy.</param>
public sealed record CloseElection(VacancyId Vacancy) : Command;

/// <summary>Renew the lease.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="TtlMs">The ttl to be in force from now on, in milliseconds.</param>
/// <param name="Unbounded">Whether the lease needs no renewals from now on (pause).</param>
/// <param name="KnownLsn">The primary's write position; of a holder that writes nothing, how far the cluster's WAL is known to go.</param>
/// <param name="Slots">Positions of replication slots, sorted by name.</param>
public sealed record RenewLeader(
    Epoch Epoch, NodeName Node, long TtlMs, bool Unbounded, Lsn KnownLsn, ImmutableArray<SlotPosition> Slots) : Command
{
    /// <summary>Equal when the positions are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(RenewLeader? other) =>
        other is not null && Epoch == other.Epoch && Node == other.Node && TtlMs == other.TtlMs && Unbounded == other.Unbounded && KnownLsn == other.KnownLsn
        && LastRenewalIndex == other.LastRenewalIndex && Slots.AsSpan().SequenceEqual(other.Slots.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();

    /// <summary>
    /// The last renewal as the holder saw it; 0 for any. A renewal that an earlier life of the agent left on its way names an older one, and must
    /// not put its ttl, or its lack of a bound, in the place of what the present life relies on.
    /// </summary>
    public long LastRenewalIndex { get; init; }
}

/// <summary>Give leadership up after a verified stop.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Reason">Why.</param>
/// <param name="Detail">The reason in words.</param>
/// <param name="ShutdownLsn">Location of the shutdown checkpoint; 0/0 when there was none.</param>
/// <param name="Candidate">Who may take over first, or null.</param>
public sealed record ReleaseLeader(
    Epoch Epoch, NodeName Node, VacancyReason Reason, string Detail, Lsn<CheckpointStart> ShutdownLsn, NodeName? Candidate) : Command;

/// <summary>Expire a lease that was not renewed for its ttl on the Raft leader's clock.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="LastRenewalIndex">Its last renewal as observed.</param>
/// <param name="Force">An operator's explicit order to expire an unbounded lease whose holder does not report any more.</param>
/// <param name="By">The Raft leader that noticed it, for the record; null when nobody says.</param>
public sealed record ExpireLeader(Epoch Epoch, long LastRenewalIndex, bool Force, NodeName? By = null) : Command;

/// <summary>The holder's PostgreSQL is primary now.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Timeline">The timeline it writes.</param>
/// <param name="ParentTimeline">The timeline it came from; 0 for a new or adopted cluster.</param>
/// <param name="ForkLsn">Where it branched off.</param>
public sealed record ReportPromoted(Epoch Epoch, NodeName Node, TimelineId Timeline, TimelineId ParentTimeline, Lsn ForkLsn) : Command;

/// <summary>The holder's PostgreSQL, the cluster's own primary, has stopped cleanly: the cluster follows a primary outside of it from now on.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="RequestIndex">The wish that it fulfils, <see cref="Following.RequestIndex"/>.</param>
/// <param name="Timeline">The timeline that it wrote.</param>
/// <param name="ShutdownLsn">Where its shutdown checkpoint begins.</param>
public sealed record FollowRemote(Epoch Epoch, NodeName Node, long RequestIndex, TimelineId Timeline, Lsn<CheckpointStart> ShutdownLsn) : Command;

/// <summary>The holder's PostgreSQL leads the standby cluster: it is a standby, and the others follow it.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="Timeline">Its timeline, made elsewhere.</param>
/// <param name="History">Where the timelines before were left, oldest first, bounded to the newest.</param>
public sealed record ReportStandbyLeader(Epoch Epoch, NodeName Node, TimelineId Timeline, ImmutableArray<TimelineFork> History) : Command;

/// <summary>The first checkpoint after the promotion is on disk.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The holder.</param>
/// <param name="CheckpointLsn">Its location.</param>
public sealed record ReportCheckpointed(Epoch Epoch, NodeName Node, Lsn<CheckpointStart> CheckpointLsn) : Command;

/// <summary>Report a node's status.</summary>
/// <param name="Node">Who reports.</param>
/// <param name="Report">The status.</param>
public sealed record TouchMember(NodeName Node, MemberReport Report) : Command;

/// <summary>Note that a node stopped reporting.</summary>
/// <param name="Node">The node.</param>
/// <param name="LastTouchIndex">Its last report as observed.</param>
public sealed record ExpireMember(NodeName Node, long LastTouchIndex) : Command;

/// <summary>Merge into the dynamic configuration (RFC 7396; null removes).</summary>
/// <param name="PatchJson">The patch.</param>
/// <param name="ExpectedVersion">Version seen, or 0 for any.</param>
public sealed record PatchConfig(string PatchJson, long ExpectedVersion) : Command;

/// <summary>Replace the dynamic configuration.</summary>
/// <param name="ConfigJson">The new configuration.</param>
/// <param name="ExpectedVersion">Version seen, or 0 for any.</param>
public sealed record ReplaceConfig(string ConfigJson, long ExpectedVersion) : Command;

/// <summary>Request a switchover or failover.</summary>
/// <param name="Kind">Which of the two.</param>
/// <param name="Leader">The leader it is meant for, or null.</param>
/// <param name="Candidate">The node to promote, or null.</param>
/// <param name="ScheduledAtUnixMs">When, in Unix milliseconds; null for at once.</param>
/// <param name="ScheduledAtText">The time as written; null for at once.</param>
public sealed record RequestHandover(
    HandoverKind Kind, NodeName? Leader, NodeName? Candidate, long? ScheduledAtUnixMs, string? ScheduledAtText) : Command
{
    /// <summary>
    /// Whether a failover may go to a node that misses acknowledged commits (not in the synchronous set). From feature level
    /// <see cref="ClusterStateMachine.SynchronousLevel"/> on.
    /// </summary>
    public bool AcceptsDataLoss { get; init; }
}

/// <summary>Drop a requested switchover or failover.</summary>
/// <param name="RequestIndex">The request, or 0 for whichever is pending.</param>
/// <param name="Reason">Why.</param>
public sealed record ClearHandover(long RequestIndex, string Reason) : Command;

/// <summary>Schedule a restart of a member's PostgreSQL.</summary>
/// <param name="Node">The member.</param>
/// <param name="AtUnixMs">When, in Unix milliseconds.</param>
/// <param name="AtText">The time as written.</param>
/// <param name="Conditions">What must hold then.</param>
/// <param name="TimeoutMs">How long PostgreSQL may take to start, in milliseconds; null for the configured time.</param>
/// <param name="PostmasterStartUnixUs">Start of the postmaster that is to be restarted, in Unix microseconds; 0 when it is not known.</param>
public sealed record ScheduleRestart(
    NodeName Node, long AtUnixMs, string AtText, RestartConditions Conditions, long? TimeoutMs, long PostmasterStartUnixUs) : Command;

/// <summary>Drop a member's scheduled restart.</summary>
/// <param name="Node">The member.</param>
/// <param name="RequestIndex">The request, or 0 for whichever is scheduled.</param>
/// <param name="Reason">Why.</param>
public sealed record ClearRestart(NodeName Node, long RequestIndex, string Reason) : Command;

/// <summary>Change the synchronous set.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="ExpectedVersion">Version seen.</param>
/// <param name="Leader">The primary, or null to turn it off.</param>
/// <param name="Standbys">Synchronous standbys, sorted by name.</param>
/// <param name="Quorum">Quorum number.</param>
public sealed record SetSyncState(Epoch Epoch, long ExpectedVersion, NodeName? Leader, ImmutableArray<SyncMember> Standbys, int Quorum) : Command
{
    /// <summary>Why standbys leave the set, for its history. From feature level <see cref="ClusterStateMachine.SyncReasonsLevel"/> on.</summary>
    public ImmutableArray<SyncDeparture> Departures { get; init; } = [];

    /// <summary>Equal when the set is: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(SetSyncState? other) => other is not null && Epoch == other.Epoch && ExpectedVersion == other.ExpectedVersion && Leader == other.Leader
        && Quorum == other.Quorum && Standbys.AsSpan().SequenceEqual(other.Standbys.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => ((int)ExpectedVersion * 31) + Standbys.Length;
}

/// <summary>
/// Commits wait because no standby is there and strict mode forbids to go on; or they do so no more. From feature level
/// <see cref="ClusterStateMachine.SyncReasonsLevel"/> on.
/// </summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="IsBlocked">Whether they wait.</param>
public sealed record ReportBlocked(Epoch Epoch, bool IsBlocked) : Command
{
    /// <summary>
    /// How long they have waited when it is told, in milliseconds: after a change of the primary they do so for a moment. Apply counts with it.
    /// </summary>
    public const long AfterMs = 5_000;
}

/// <summary>Record earlier switches of timeline of an adopted cluster.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Entries">Rows, oldest first.</param>
public sealed record AppendHistory(Epoch Epoch, ImmutableArray<HistoryEntry> Entries) : Command
{
    /// <summary>Equal when the rows are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(AppendHistory? other) => other is not null && Epoch == other.Epoch && Entries.AsSpan().SequenceEqual(other.Entries.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();
}

/// <summary>Record the topology of failsafe mode.</summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="ExpectedVersion">Version seen: of all changes that name one version at most one is ever accepted, so the holder knows which may be in
/// force.</param>
/// <param name="Topology">Member names and API URLs; empty turns failsafe mode off.</param>
public sealed record SetFailsafeTopology(Epoch Epoch, long ExpectedVersion, ImmutableSortedDictionary<NodeName, string> Topology) : Command
{
    /// <summary>Equal when the members are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(SetFailsafeTopology? other) =>
        other is not null && Epoch == other.Epoch && ExpectedVersion == other.ExpectedVersion && Topology.SequenceEqual(other.Topology);

    /// <inheritdoc/>
    public override int GetHashCode() => Epoch.GetHashCode();
}

/// <summary>
/// The node's guard fenced its PostgreSQL; told by the next agent that finds the guard's report. From feature level
/// <see cref="ClusterStateMachine.FencesReportedLevel"/> on.
/// </summary>
/// <param name="Node">Whose.</param>
/// <param name="Fence">What it did.</param>
public sealed record ReportFenced(NodeName Node, FenceFacts Fence) : Command;

/// <summary>
/// Where clients reach a member through a pooler; told when that changes. From feature level <see cref="ClusterStateMachine.ProxyToldLevel"/> on.
/// </summary>
/// <param name="Node">The member.</param>
/// <param name="Url">The pooler's URL; empty when there is none.</param>
public sealed record TellProxy(NodeName Node, string Url) : Command;

/// <summary>
/// Keep no more WAL for a member that has not reported for <c>member_slots_ttl</c>: its slot is dropped on every node, until it reports again. From feature
/// level
/// <see cref="ClusterStateMachine.SlotsLevel"/> on.
/// </summary>
/// <param name="Node">The member.</param>
/// <param name="LastTouchIndex">Its last report as observed.</param>
public sealed record ReleaseMemberSlot(NodeName Node, long LastTouchIndex) : Command;

/// <summary>
/// Record what became of a replication slot, because somebody may miss the WAL that it kept. Nothing depends on it. From feature level
/// <see cref="ClusterStateMachine.SlotsLevel"/> on.
/// </summary>
/// <param name="Node">The node whose slot it is.</param>
/// <param name="Slot">Its name.</param>
/// <param name="Fate">What became of it.</param>
public sealed record ReportSlot(NodeName Node, string Slot, SlotFate Fate) : Command;

/// <summary>
/// A synchronous standby that finds the primary gone has disconnected from it, and does not connect again before this is withdrawn; or it withdraws that. From
/// feature level
/// <see cref="ClusterStateMachine.PledgesLevel"/> on.
/// </summary>
/// <param name="Epoch">The leadership.</param>
/// <param name="Node">The standby.</param>
/// <param name="Incarnation">The life of its data directory.</param>
/// <param name="LastSignIndex">The last sign of life of the primary as observed (<see cref="LeaderLease.LastSignIndex"/>).</param>
/// <param name="IsWithdrawn">Whether the primary is there after all.</param>
public sealed record PledgeDetached(Epoch Epoch, NodeName Node, Incarnation Incarnation, long LastSignIndex, bool IsWithdrawn) : Command;

/// <summary>
/// Take a node into maintenance, or fence it; given anew the later order counts. Who ordered it and why comes with the envelope. From feature level
/// <see cref="ClusterStateMachine.ModesLevel"/> on.
/// </summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="UntilUnixMs">When it ends by itself, in Unix milliseconds; null for never.</param>
public sealed record SetNodeMode(NodeName Node, NodeMode Mode, long? UntilUnixMs) : Command;

/// <summary>End maintenance or a fence of a node.</summary>
/// <param name="Node">The node.</param>
/// <param name="Mode">Which of the two.</param>
/// <param name="RequestIndex">The order, or 0 for whichever is in force.</param>
/// <param name="IsExpiry">Whether its time is over, by the wall clock of the Raft leader that proposes it; else an operator takes it back.</param>
public sealed record EndNodeMode(NodeName Node, NodeMode Mode, long RequestIndex, bool IsExpiry) : Command;

/// <summary>
/// Record an operator's request that leaves no trace in the log by itself, as a restart does. Nothing depends on it. From feature level
/// <see cref="ClusterStateMachine.AuditLevel"/> on.
/// </summary>
/// <param name="Node">The node that was asked.</param>
/// <param name="Request">Method and path, without the query.</param>
/// <param name="Status">HTTP status of the answer.</param>
public sealed record NoteRequest(NodeName Node, string Request, int Status) : Command;

/// <summary>
/// Clients are about to wait in their poolers, because the primary stops for a switchover. From feature level
/// <see cref="ClusterStateMachine.ClientsHeldLevel"/> on.
/// </summary>
/// <param name="Node">The primary.</param>
/// <param name="RequestIndex">The switchover.</param>
/// <param name="Poolers">The poolers, host:port.</param>
/// <param name="Routes">Where they connect to, host:port.</param>
public sealed record HoldClients(NodeName Node, long RequestIndex, ImmutableArray<string> Poolers, ImmutableArray<string> Routes) : Command
{
    /// <summary>Equal when poolers and routes are: an equal proposal that is under way is not made twice.</summary>
    public bool Equals(HoldClients? other) => other is not null && Node == other.Node && RequestIndex == other.RequestIndex
        && Poolers.AsSpan().SequenceEqual(other.Poolers.AsSpan()) && Routes.AsSpan().SequenceEqual(other.Routes.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => (int)RequestIndex;
}

/// <summary>A pooler lets its clients go on.</summary>
/// <param name="Node">Who told it to.</param>
/// <param name="HoldIndex">The order that made them wait, <see cref="ClientHold.Index"/>.</param>
/// <param name="Pooler">The pooler.</param>
public sealed record ReportResumed(NodeName Node, long HoldIndex, string Pooler) : Command;

/// <summary>
/// Claim the turn to remove a data directory and clone it again. One member at a time has the turn. From feature level
/// <see cref="ClusterStateMachine.DataSafetyLevel"/> on.
/// </summary>
/// <param name="Node">The member.</param>
/// <param name="Incarnation">The incarnation that it will remove.</param>
public sealed record ClaimReclone(NodeName Node, Incarnation Incarnation) : Command;

/// <summary>
/// Record the WAL that a member gave up in a rewind or a re-clone. From feature level <see cref="ClusterStateMachine.DataSafetyLevel"/> on.
/// </summary>
/// <param name="Node">The member.</param>
/// <param name="Wal">What it found and saved.</param>
public sealed record ReportDiscardedWal(NodeName Node, DiscardedWal Wal) : Command;

/// <summary>Register a voter.</summary>
/// <param name="Peer">The voter.</param>
public sealed record RegisterPeer(Peer Peer) : Command
{
    /// <summary>
    /// Whether <see cref="Peer.IsNonVoter"/> is recorded too. Only the Raft leader sets it, so that a node's own delayed
    /// registration cannot undo a change of its vote. From feature level <see cref="Decisions.NonVoterRules.Level"/> on.
    /// </summary>
    public bool SetsVote { get; init; }
}

/// <summary>Forget a voter and its member record.</summary>
/// <param name="Node">Its name.</param>
public sealed record RemovePeer(NodeName Node) : Command
{
    /// <summary>
    /// The vacancy in which an operator said that no PostgreSQL of the removed nodes runs any more, which <see cref="ClusterStateMachine.WhyNotRemoved"/> may
    /// ask for; null when nobody did. Of another vacancy it says nothing. From feature level <see cref="ClusterStateMachine.LongMemoryLevel"/> on.
    /// </summary>
    public VacancyId? Stopped { get; init; }
}

/// <summary>Raise the feature level.</summary>
/// <param name="Level">The new level.</param>
public sealed record RaiseFeatureLevel(int Level) : Command;

/// <summary>Raise the generation after <c>force-new-cluster</c>.</summary>
/// <param name="Generation">The new generation.</param>
/// <param name="Reason">What was done, for the record.</param>
public sealed record RaiseGeneration(uint Generation, string Reason) : Command;

/// <summary>Forget the PostgreSQL cluster (patronictl remove): everything but the voters.</summary>
/// <param name="Reason">Why.</param>
public sealed record WipeCluster(string Reason) : Command;
