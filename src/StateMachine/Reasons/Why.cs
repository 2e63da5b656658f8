using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Reasons;

/// <summary>
/// Everything that <see cref="StateMachine.Apply.ClusterStateMachine.Apply"/> gives as a reason. Codes are part of the replicated state and are never
/// changed or used for something else; sentences may be reworded.
/// </summary>
internal static class Why
{
    // First: the rows below add themselves while this class is initialized.
    private static readonly Dictionary<string, string> sentences = new(StringComparer.Ordinal);

    public static readonly With<CommandTag, string> Illegal = new("lifecycle.illegal",
        "The command {0} is not allowed in the cluster phase '{1}'. Run 'patroni-raft explain' to see the current state.");
    public static readonly With<CommandId, int> TooOld = new("proposal.too-old",
        "Proposal {0} is older than the last {1} proposals of its node, so its result is unknown. It was applied at most once.");
    public static readonly With<NodeName> UnknownMember = new("member.unknown", "{0} is not a member of the cluster.");
    public static readonly With<NodeName> UnknownPeer = new("peer.unknown",
        "{0} is not registered in the Raft group. 'patroni-raft raft members' lists the voters.");

    // Initialization
    public static readonly With<long> ClaimTtl = new("init.ttl", "The ttl of a bootstrap claim must be positive, not {0} ms.");
    public static readonly With<NodeName> ClaimantUnknown = new("init.claimant-unknown",
        "{0} cannot bootstrap the cluster: the node is not registered, is a witness, or has not reported yet.");
    public static readonly With<int, int> InitialMembersMissing = new("init.members-missing",
        "Only {0} of {1} initial members are registered. Start the other agents.");
    public static readonly With<NodeName> DataUnknown = new("init.data-unknown", "{0} has not reported whether it has data.");
    public static readonly With<NodeName, ulong> DataFound = new("init.data-found",
        "{0} already has data with system identifier {1}. The cluster must adopt this data instead of running initdb.");
    public static readonly With<NodeName, TimelineId, TimelineId, NodeName> NewerDataFound = new("init.newer-data",
        "{0} has timeline {1}, which is newer than timeline {2} of {3}. The cluster must adopt the data of {0}.");
    public static readonly With<long, NodeName, long, NodeName> OtherClaimant = new("init.other-claimant",
        "The current bootstrap claim is {0} of {1}, not {2} of {3}.");
    public static readonly With<long, long> OtherClaim = new("init.other-claim", "The current bootstrap claim is {0}, not {1}.");
    public static readonly With<long, long> ClaimRenewed = new("init.renewed",
        "The bootstrap claim was renewed at Raft log index {0}, after index {1}.");
    public static readonly With<long> ClaimNotRenewed = new("init.not-renewed", "not renewed for {0} ms");
    public static readonly Plain NoSystemIdentifier = new("init.no-system", "The system identifier is missing.");
    public static readonly Plain Adopted = new("init.adopted", "existing data directories were adopted");

    // Elections: refused answers, then verdicts
    public static readonly With<VacancyId, VacancyId> OtherVacancy = new("election.other-vacancy",
        "The current leader election is {0}, not {1}.");
    public static readonly With<NodeName, CommandId, CommandId> AnswerOvertaken = new("election.overtaken",
        "{0} already responded with proposal {1}, so the older proposal {2} is ignored.");
    public static readonly With<NodeName, TimelineId, Lsn> PositionUnknown = new("election.position-unknown",
        "{0} cannot be a candidate, because its timeline ({1}) or its end of WAL ({2}) is unknown.");
    public static readonly With<NodeName, Incarnation, Incarnation> OtherData = new("election.other-data",
        "{0} is a candidate with data directory id {1}, but last reported id {2}.");
    public static readonly With<NodeName, ulong, ulong> OtherSystem = new("election.other-system",
        "{0} has system identifier {1}, but this cluster has {2}. Check postgresql.data_dir on {0}.");
    public static readonly With<Incarnation> DataReplaced = new("election.data-replaced",
        "its data directory was replaced (new id {0})");
    public static readonly Plain Won = new("election.won", "won");
    public static readonly With<TimelineId, TimelineId> TimelineBelowWinner = new("election.behind-timeline", "timeline {0} is below the winner's {1}");
    public static readonly With<long> BehindWinner = new("election.behind-wal", "{0} bytes behind the winner");
    public static readonly Plain FeedsNotReady = new("election.behind-feeds",
        "its logical replication slots are not ready for a failover, and the winner's slots are");
    public static readonly Plain ReplayBehind = new("election.behind-replay", "it has more WAL left to replay than the winner");
    public static readonly Plain NoCarrier = new("election.behind-carrier", "its interface for the virtual IP has no carrier");
    public static readonly Plain LessReady = new("election.behind-rehearsal", "its rehearsals have worse results than the winner's");
    // An older command line recognizes this reason by its sentence.
    public static readonly Plain OtherSite = new("election.behind-site", "it is not in the former primary's site, and the winner is");
    public static readonly With<int, int> PriorityBelowWinner = new("election.behind-priority", "failover_priority {0} is below the winner's {1}");
    public static readonly Plain OtherCollations = new("election.behind-collations", "it has a collation mismatch, and the winner has none");
    public static readonly With<NodeName> OtherLibraries = new("election.collations",
        "it has other collation libraries than the primary, and {0} can take over with all its WAL");
    public static readonly With<NodeName> OnlySource = new("election.source",
        "it may not be promoted, and {0} can take over with all its WAL");
    public static readonly Plain Unqueryable = new("election.behind-unqueryable", "its PostgreSQL cannot be queried, and the winner's can");
    public static readonly Plain RejectsAgent = new("election.refuses-agent", "its PostgreSQL rejects the agent");
    public static readonly Plain EqualToWinner = new("election.behind-name", "tied with the winner, whose name sorts first");
    public static readonly With<NodeName> OpenToAnother = new("election.narrowed",
        "the first round of this election is reserved for {0}");
    public static readonly With<Lsn, Lsn> ShutdownNotReached = new("election.shutdown-lsn",
        "its WAL ends at {0}, before the end of the shutdown checkpoint at {1}");
    public static readonly Plain Paused = new("election.paused",
        "the cluster is paused, so only 'patroni-raft failover --candidate NODE' can promote a member");
    public static readonly With<int> NoFailover = new("election.nofailover", "failover_priority is {0}");
    public static readonly With<Lsn, Lsn> WalGap = new("election.wal-gap",
        "its WAL files end at {0}, although it had received WAL up to {1}; a file in pg_wal was replaced, damaged or removed");
    public static readonly Plain RecoveryTarget = new("election.recovery-target",
        "it runs with a recovery target, and is restarted without the target only if no other member can be elected");
    public static readonly With<int, int> EvidenceLater = new("evidence.later",
        "The checks of connections and of WAL files need feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly Plain OutsideTopology = new("election.failsafe",
        "not a member of the last recorded failsafe topology, so the old primary could still be accepting writes");
    public static readonly With<NodeName> NotSynchronous = new("election.not-synchronous",
        "not a synchronous standby of {0}, so acknowledged commits may be missing");
    public static readonly With<int, int> NoQuorum = new("election.no-quorum",
        "quorum mode needs {1} other synchronous members to confirm that they have no newer WAL, and {0} confirmed");
    public static readonly With<TimelineId, TimelineId> TimelineBelowOther = new("election.timeline-below",
        "timeline {0} is older than timeline {1} of another candidate");
    public static readonly With<TimelineId, NodeName, TimelineId> PromotionMissing = new("election.promotion-missing",
        "its timeline {0} does not contain the promotion of {1} to timeline {2}");
    public static readonly With<NodeName> NewerTimelineAwaited = new("election.newer-timeline",
        "{0} has a newer timeline, and may be elected instead");
    public static readonly With<NodeName> RestoredByHand = new("election.restored",
        "the data of {0} was restored by hand, so an operator must choose the next primary");
    public static readonly With<NodeName> RestoreUndecided = new("config.restore-undecided",
        "The cluster stays paused, because the data of {0} was restored by hand. To keep the restore, run 'patroni-raft failover --candidate {0} "
            + "--accept-data-loss'. To undo the restore, run 'patroni-raft failover --candidate REPLICA'. 'patroni-raft explain' shows both choices.");
    public static readonly With<TimelineId, TimelineId> TimelineMissing = new("election.timeline-missing",
        "the history of its timeline {0} does not contain timeline {1}");
    public static readonly With<TimelineId, Lsn, NodeName> OtherFork = new("election.other-fork",
        "its timeline history diverges from the promotion of {2}, which forked from timeline {0} at {1}");
    public static readonly With<long, Lsn, long> TooFarBehind = new("election.lag",
        "replication lag of {0} bytes (the old leader was at {1}) exceeds maximum_lag_on_failover ({2})");
    public static readonly Plain Diverged = new("election.diverged",
        "its data was changed without an election, and differs from the cluster's; see the problem data.diverged");
    public static readonly Plain Reverted = new("election.reverted",
        "its data went back in time: the data directory has less WAL than before, as after a restore or a snapshot rollback");
    public static readonly With<TimelineId, Lsn> UnexplainedTimeline = new("election.unexplained-timeline",
        "no recorded election explains its timeline {0}, which forks at {1}: this server or its upstream was promoted manually");
    public static readonly Plain Fenced = new("election.fenced", "manually fenced by an operator");
    public static readonly Plain InMaintenance = new("election.maintenance",
        "in node maintenance, and another candidate is eligible");
    public static readonly Plain FailedBefore = new("election.barred", "its promotion already failed during this failover");

    // The lease
    public static readonly With<Epoch, NodeName, Epoch> OtherHoldersEpoch = new("lease.other-holder",
        "The current lease has epoch {0} and belongs to {1}. The request was for epoch {2}.");
    public static readonly With<Epoch, Epoch> OtherEpoch = new("lease.other-epoch",
        "The current lease has epoch {0}. The request was for epoch {1}.");
    public static readonly With<NodeName, Epoch, NodeName> NotHolder = new("lease.not-holder",
        "The lease of epoch {1} belongs to {0}, not to {2}.");
    public static readonly With<long> LeaseTtl = new("lease.ttl", "The ttl of a lease must be positive, not {0} ms.");
    public static readonly With<Epoch, uint> EarlierGeneration = new("lease.earlier-generation",
        "The lease of epoch {0} cannot be renewed, because the Raft group was re-created (generation {1}).");
    public static readonly With<long, long> LeaseRenewed = new("lease.renewed",
        "The lease was renewed at Raft log index {0}, after index {1}.");
    public static readonly With<NodeName, CommandId, CommandId> RenewalOvertaken = new("lease.overtaken",
        "{0} already renewed its lease with proposal {1}, so the older proposal {2} is ignored.");
    public static readonly With<NodeName, long> RestartedSinceRelease = new("lease.restarted",
        "The release of the lease is out of date: the agent of {0} restarted and renewed the lease at Raft log index {1}.");
    public static readonly With<NodeName> Unbounded = new("lease.unbounded",
        "The lease of {0} became non-expiring in a cluster pause. Only 'patroni-raft raft expire {0}' can revoke the lease.");
    public static readonly With<NodeName, long> Bounded = new("lease.bounded",
        "The lease of {0} cannot be revoked, because {0} may still accept writes. The lease expires {1} ms after its last renewal.");
    public static readonly With<NodeName> HolderReports = new("lease.holder-reports",
        "{0} is still reporting and may accept writes. Resume the cluster, or run 'patroni-raft switchover --candidate NODE'.");
    public static readonly With<NodeName> ExpiredByOperator = new("lease.expired-by-operator", "an operator expired the lease of {0}");
    public static readonly With<NodeName, long> NotRenewed = new("lease.not-renewed", "{0} did not renew its lease for {1} ms");
    public static readonly With<NodeName> NotReturned = new("lease.not-returned", "{0} did not return after start-cluster");
    public static readonly With<NodeName> Parked = new("lease.parked", "{0} keeps its lease while the cluster is stopped.");
    public static readonly With<int, int> IdleRenewalsLater = new("lease.later",
        "This form of a renewal needs feature level {1}, and the cluster has level {0}. Upgrade every agent first.");

    // Promotions and the history of timelines
    public static readonly With<NodeName, Epoch> MayNotWriteYet = new("promotion.not-renewed",
        "{0} must renew its lease (epoch {1}) before PostgreSQL may accept writes.");
    public static readonly Plain NoTimeline = new("promotion.no-timeline", "The timeline is missing.");
    public static readonly With<TimelineId, TimelineId, Lsn> ImpossibleFork = new("promotion.impossible-fork",
        "The promotion was not recorded: timeline {0} cannot have forked from timeline {1} at {2}.");
    public static readonly With<TimelineId, TimelineId, NodeName> TimelineBelow = new("promotion.timeline-below",
        "Timeline {0} is below {1}, to which {2} was promoted.");
    public static readonly With<TimelineId, NodeName, TimelineId, Lsn> TimelineTaken = new("promotion.timeline-taken",
        "Timeline {0} belongs to the promotion of {1} from {2} at {3} already.");
    public static readonly With<TimelineId, TimelineId, NodeName, TimelineId> OtherBranch = new("promotion.other-branch",
        "Timeline {0} forked from timeline {1} and does not contain the promotion of {2} to timeline {3}.");
    public static readonly With<Lsn, Lsn> CheckpointTooOld = new("promotion.old-checkpoint", "The checkpoint at {0} is older than the promotion at {1}.");
    public static readonly With<TimelineId, NodeName, TimelineId> HistorySettled = new("history.settled",
        "The timeline history of timeline {0} cannot change, because {1} was already promoted to timeline {2}.");
    public static readonly With<TimelineId, TimelineId> HistoryOrder = new("history.order",
        "Timeline {0} cannot follow timeline {1} in the timeline history.");
    public static readonly With<TimelineId> HistoryNamesNobody = new("history.no-leader",
        "The timeline history entry for timeline {0} names no leader.");

    public static readonly With<NodeName> FollowsAnother = new("standby.follows",
        "This is a standby cluster, so {0} must not accept writes.");
    public static readonly Plain NobodyToFollow = new("standby.nobody",
        "The request is out of date, because the cluster has changed between primary cluster and standby cluster.");
    public static readonly With<TimelineId, Lsn, TimelineId> NoEnd = new("standby.no-end",
        "The shutdown checkpoint at {1} on timeline {0} is not the end of the primary's WAL on timeline {2}.");

    // Handovers and restarts
    public static readonly With<int, int> LossNeedsFailover = new("handover.loss",
        "--accept-data-loss applies only to a failover and needs feature level {0}. The cluster is at level {1}.");
    public static readonly With<NodeName> UnknownCandidate = new("handover.unknown-candidate", "candidate {0} is not a member of the cluster.");
    public static readonly Plain FailoverNeedsCandidate = new("handover.needs-candidate", "A failover needs a candidate and cannot be scheduled.");
    public static readonly Plain PausedNeedsCandidate = new("handover.paused", "Switchover is possible only to a specific candidate in a paused state.");
    public static readonly Plain NoLeader = new("handover.no-leader", "The cluster has no leader to switch over from.");
    public static readonly With<NodeName, NodeName> OtherLeader = new("handover.other-leader", "The leader is {0}, not {1}.");
    public static readonly With<NodeName> LeadsAlready = new("handover.leads-already", "{0} is the leader already.");
    public static readonly With<string, long> HandoverUnderWay = new("handover.under-way",
        "A {0} is already in progress (request {1}). Wait for the result, or run 'patroni-raft explain'.");
    public static readonly Plain NoHandover = new("handover.none", "No switchover or failover is requested.");
    public static readonly With<long, long> OtherHandover = new("handover.other-request", "The pending request is {0}, not {1}.");
    public static readonly With<NodeName> CandidateElected = new("handover.elected", "{0} was elected");
    public static readonly With<NodeName> NodeRemoved = new("handover.node-removed", "{0} was removed");
    public static readonly With<int, int> HoldsLater = new("level.clients",
        "Pausing a pooler needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<NodeName> NotPrimary = new("clients.not-primary", "{0} is not the primary.");
    public static readonly With<long> NoSwitchover = new("clients.no-switchover",
        "The switchover with request id {0} is not in progress.");
    public static readonly With<int, int> PoolersNamed = new("clients.poolers",
        "The request names {0} poolers. The allowed number is 1 to {1}.");
    public static readonly With<string, long> NotHeld = new("clients.not-held", "The pooler {0} is not paused for request {1}.");
    public static readonly With<string> VersionUnreadable = new("restart.version", "Invalid PostgreSQL version: {0}");
    public static readonly With<string> VersionFormat = new("restart.version-format", "Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: {0}");
    public static readonly With<NodeName, string> RestartScheduled = new("restart.scheduled", "A restart of {0} is scheduled for {1} already.");
    public static readonly With<NodeName> NoRestart = new("restart.none", "No restart of {0} is scheduled.");
    public static readonly With<long, long> OtherRestart = new("restart.other-request",
        "The scheduled restart has request id {0}, not {1}.");

    // Members and voters
    public static readonly With<NodeName> NoDataNode = new("member.no-data-node", "{0} is not registered as a node with PostgreSQL.");
    public static readonly With<NodeName, CommandId, CommandId> ReportOvertaken = new("member.overtaken",
        "{0} already reported with proposal {1}, so the older proposal {2} is ignored.");
    public static readonly With<NodeName, long, long> ReportedSince = new("member.reported",
        "{0} reported at Raft log index {1}, after index {2}.");
    public static readonly With<NodeName, string> IsAlready = new("member.is-already", "{0} is already recorded as '{1}'.");
    public static readonly With<NodeName, string> Is = new("member.is", "{0} is recorded as '{1}'.");
    public static readonly With<int, int> FencesLater = new("level.fences",
        "Recording automatic fencing needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> ProxiesLater = new("level.proxies",
        "Recording pooler addresses needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> SlotsLater = new("level.slots",
        "Releasing replication slots needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<NodeName, int> LevelUnsupported = new("level.unsupported",
        "{0} supports only feature level {1}. Upgrade the agent on {0}.");
    public static readonly With<int, long> NoFence = new("fence.none",
        "The fencing report is invalid: {0} processes killed in {1} ms.");
    public static readonly With<int, int> ModesLater = new("level.modes",
        "A manual fence or node maintenance needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> AuditLater = new("level.audit",
        "Recording API requests needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> RemovalsLater = new("level.removals",
        "--postgres-is-stopped needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<string> ModeIsPast = new("mode.past", "The end time {0} is in the past. Specify a later time.");
    public static readonly With<NodeName> MaintenanceOfLeader = new("mode.leader",
        "{0} is the leader and cannot enter node maintenance. Run 'patroni-raft switchover' first.");
    public static readonly With<NodeName> FenceInPause = new("mode.paused",
        "{0} is the leader and the cluster is paused, so no replica would take over. Resume the cluster, or run 'patroni-raft "
            + "switchover --candidate NODE' first.");
    public static readonly With<NodeName, string> ModeNotOver = new("mode.not-over", "The {1} of {0} has not expired yet.");
    public static readonly With<NodeName> NotFenced = new("mode.not-fenced", "{0} is not fenced.");
    public static readonly With<NodeName> NoMaintenance = new("mode.no-maintenance", "{0} is not in maintenance.");
    public static readonly With<long, long> OtherMode = new("mode.other-request",
        "The current manual fence or node maintenance has request id {0}, not {1}.");
    public static readonly With<NodeName> SlotIsKept = new("slot.kept",
        "The replication slot for {0} is kept during a manual fence or node maintenance.");
    public static readonly Plain PeerIncomplete = new("peer.incomplete", "A voter needs a name and a Raft address.");
    public static readonly With<NodeName, string, string> NameTaken = new("peer.name-taken",
        "The name {0} belongs to the node at {1}. Give the node at {2} another name, or first remove the old node with 'patroni-raft "
            + "raft remove'.");
    public static readonly With<NodeName, string, string> OtherKind = new("peer.other-kind",
        "{0} is registered as a {1} node. Remove {0} with 'patroni-raft raft remove {0}' before adding it as a {2} node.");
    public static readonly With<string, NodeName> AddressTaken = new("peer.address-taken", "The Raft address {0} belongs to {1}.");
    public static readonly With<NodeName> PeerLeads = new("peer.leads",
        "{0} is the leader and cannot be removed. Run 'patroni-raft switchover' first.");
    public static readonly With<string, NodeName> PeerMayWrite = new("peer.may-write",
        "Removing {1} could cause split brain: in failsafe mode, PostgreSQL on {0} may still accept writes without a quorum. Make sure"
            + " that PostgreSQL is stopped there, then repeat the command with --postgres-is-stopped.");
    public static readonly With<NodeName, long> PeerInitializes = new("peer.initializes",
        "{0} is bootstrapping the cluster (claim {1}). Remove {0} after the bootstrap has finished or expired.");
    public static readonly With<uint> GenerationReached = new("cluster.generation", "The Raft group is already at generation {0}.");
    public static readonly With<int> LevelReached = new("cluster.level-reached", "The cluster is already at feature level {0}.");

    // Settings and sets
    public static readonly Plain PatchIsNoObject = new("config.no-object", "The patch is not a JSON object.");
    public static readonly WithAll ConfigurationInvalid = new("config.invalid", "The configuration is invalid: {*}.");
    public static readonly With<long, long> OtherConfiguration = new("config.other-version", "The configuration is at version {0}, not {1}.");
    public static readonly With<long, long> OtherSyncVersion = new("sync.other-version", "The synchronous set is at version {0}, not {1}.");
    public static readonly With<NodeName, long> RestartedSinceSet = new("sync.restarted",
        "The proposed synchronous set is out of date: the agent of {0} restarted and renewed its lease at Raft log index {1}.");
    public static readonly With<NodeName, NodeName> SetOfAnother = new("sync.other-leader", "The synchronous set belongs to {0}, not {1}.");
    public static readonly With<NodeName> HoldersDataUnknown = new("sync.data-unknown", "{0} has not reported its data directory.");
    public static readonly Plain SetWithoutLeader = new("sync.no-leader",
        "A synchronous set without a leader cannot have standbys or a quorum.");
    public static readonly With<int, int> QuorumDoesNotFit = new("sync.quorum",
        "A quorum of {0} is invalid for {1} synchronous standbys.");
    public static readonly With<NodeName> LeaderAsStandby = new("sync.leader-as-standby", "The leader {0} cannot be its own standby.");
    public static readonly With<NodeName> StandbyWithoutData = new("sync.no-data", "The synchronous standby {0} has no data.");
    public static readonly With<NodeName> StandbysNotSorted = new("sync.not-sorted", "Internal error: the proposed synchronous standbys are not sorted by name, or {0} is named twice.");
    public static readonly With<NodeName, NodeName> SetIsPledged = new("sync.pledged",
        "{0} could not reach {1} and has disconnected. The synchronous set cannot change until {1} renews its lease or a new leader is"
            + " elected.");
    public static readonly With<int, int> BlocksLater = new("level.blocks",
        "Reporting commits blocked by synchronous_mode_strict needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> DataSafetyLater = new("level.data-safety",
        "This command needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<int, int> NonVotersLater = new("level.non-voters",
        "raft.voter: false needs feature level {1}, but the cluster is at level {0}. The level rises when the cluster has a leader and every agent is upgraded.");
    public static readonly With<NodeName> WitnessVotes = new("peer.witness-votes",
        "{0} is a witness and must vote. Remove raft.voter from its configuration.");
    public static readonly With<NodeName> LeaderVotes = new("peer.leader-votes",
        "{0} is the leader, and keeps its vote until a switchover. Run 'patroni-raft switchover'.");
    public static readonly With<NodeName> VoteNeedsLeader = new("peer.vote-needs-leader",
        "{0} keeps its vote until the cluster has a leader.");
    public static readonly With<NodeName> AnotherReclones = new("member.reclone-turn",
        "{0} is being re-cloned. The next automatic re-clone starts when {0} is running again.");
    public static readonly With<int, int> PledgesLater = new("level.pledges",
        "A failover before the lease expires needs feature level {1}, but the cluster is at level {0}. Upgrade every agent first.");
    public static readonly With<NodeName, long, long> SignOfLife = new("pledge.sign-of-life",
        "{0} sent a heartbeat at Raft log index {1}, after index {2}.");
    public static readonly Plain PledgesOff = new("pledge.off",
        "A failover before the lease expires is disabled or currently not possible.");
    public static readonly With<NodeName, NodeName> PledgeOutsideSet = new("pledge.outside-set",
        "{0} is not a synchronous standby of {1}.");
    public static readonly With<NodeName> RestartedSincePledge = new("pledge.restarted",
        "The detach confirmation of {0} is out of date, because its agent has restarted.");
    public static readonly With<NodeName, int, int> StandbysDetached = new("pledge.complete",
        "{1} of {2} synchronous standbys lost contact with {0} and disconnected, so {0} could no longer acknowledge commits");
    public static readonly With<NodeName, Epoch> HolderNotRenewed = new("failsafe.not-renewed",
        "{0} has not renewed its lease since its election (epoch {1}).");
    public static readonly With<NodeName, long> RestartedSinceTopology = new("failsafe.restarted",
        "The proposed failsafe topology is out of date: the agent of {0} restarted and renewed its lease at Raft log index {1}.");
    public static readonly With<long, long> OtherTopology = new("failsafe.other-version",
        "The failsafe topology is at version {0}, not {1}.");
    public static readonly With<NodeName> TopologyWithoutHolder = new("failsafe.no-holder",
        "The failsafe topology must include the leader {0}.");

    // Operations
    public static readonly With<int, int> OperationsLater = new("operation.later",
        "Operations need feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly With<long, string> OperationRuns = new("operation.running",
        "Operation {0} ({1}) is running or scheduled. See 'patroni-raft operation show {0}'. Wait for the operation, or cancel it with 'patroni-raft operation cancel {0}'.");
    public static readonly Plain NoOperation = new("operation.none", "No operation is running.");
    public static readonly With<long, long, long> OtherOperation = new("operation.other-version", "Operation {0} is at version {1}, not {2}.");
    public static readonly With<int> OperationTooLarge = new("operation.too-large", "The parameters of an operation may have at most {0} characters.");
    public static readonly Plain OperationNotEnded = new("operation.not-ended", "An operation cannot end with the status 'running'.");
    public static readonly With<NodeName, long> NoTask = new("operation.no-task", "The task {1} of {0} is over, or its state is already recorded.");
    public static readonly With<long> NoOpenUpgrade = new("upgrade.not-open", "The upgrade of operation {0} is not in a state that allows this step.");

    // WAL archive
    public static readonly With<int, int> ArchiveLater = new("archive.later",
        "Tracking the WAL archive needs feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly With<long, long> OtherArchiveVersion = new("archive.other-version",
        "The record of unarchived WAL is at version {0}, not {1}. Try again.");

    // Backups
    public static readonly Plain NoBackupTool = new("backup.no-tool", "The cluster takes no backups. Run 'patroni-raft backup setup', or set backup.command.");
    public static readonly Plain OtherBackupRun = new("backup.other-run", "The record of backups has changed meanwhile. Try again.");

    // Proxies and witnesses
    public static readonly With<int, int> ProxyHostsLater = new("proxy.hosts-later",
        "Proxies need feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly With<int, int> WitnessReportsLater = new("witness.later",
        "The report of a witness needs feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly With<int, int> TypedReportsLater = new("report.later",
        "This form of a member's report needs feature level {1}, and the cluster has level {0}. Upgrade every agent first.");

    // Subscriptions
    public static readonly With<int, int> SubscriptionsLater = new("subscription.later",
        "The report of a subscription needs feature level {1}, and the cluster has level {0}. Upgrade every agent first.");

    // Join tokens
    public static readonly With<int, int> TokensLater = new("token.later",
        "Join tokens need feature level {1}, and the cluster has level {0}. Upgrade every agent first.");
    public static readonly With<int, int> TokenLimits = new("token.limits", "A join token is valid for at most {0} days, and for 1 to {1} nodes.");
    public static readonly Plain TokenUnknown = new("token.unknown",
        "The cluster does not know this token, which may have expired. Run 'patroni-raft token' on a member for a new one.");
    public static readonly With<string> TokenExpired = new("token.expired",
        "The token expired at {0}. Run 'patroni-raft token' on a member for a new one.");
    public static readonly With<int> TokenUsedUp = new("token.used-up",
        "The token is used up (uses allowed: {0}). Run 'patroni-raft token' on a member for a new one.");

    /// <summary>The sentence of every code.</summary>
    public static IReadOnlyDictionary<string, string> Sentences => sentences;

    internal static void Add(string code, string sentence) => sentences.Add(code, sentence);
}
