using Patroni.Raft.StateMachine.Apply;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Reasons;

/// <summary>
/// Everything that <see cref="ClusterStateMachine.Apply"/> gives as a reason. Codes are part of the replicated state and are never
/// changed or used for something else; sentences may be, see <see cref="Wording.Earlier"/>.
/// </summary>
internal static class Why
{
    // First: the rows below add themselves while this class is initialized.
    private static readonly Dictionary<string, string> sentences = new(StringComparer.Ordinal);

    public static readonly With<CommandTag, string> Illegal = new("lifecycle.illegal", "{0} is not possible while the cluster is {1}.");
    public static readonly With<CommandId, int> TooOld = new("proposal.too-old",
        "Proposal {0} is older than the {1} newest of its proposer; it was applied once or never.");
    public static readonly With<NodeName> UnknownMember = new("member.unknown", "{0} is not a member of the cluster.");
    public static readonly With<NodeName> UnknownPeer = new("peer.unknown", "{0} is not registered.");

    // Initialization
    public static readonly With<long> ClaimTtl = new("init.ttl", "A claim's ttl of {0} ms is not positive.");
    public static readonly With<NodeName> ClaimantUnknown = new("init.claimant-unknown", "{0} is not a registered node with PostgreSQL that has reported.");
    public static readonly With<int, int> InitialMembersMissing = new("init.members-missing", "{0} of {1} initial members are registered.");
    public static readonly With<NodeName> DataUnknown = new("init.data-unknown", "{0} has not reported whether it has data.");
    public static readonly With<NodeName, ulong> DataFound = new("init.data-found",
        "{0} has the data of system {1}; it must be adopted, not a new cluster created.");
    public static readonly With<NodeName, TimelineId, TimelineId, NodeName> NewerDataFound = new("init.newer-data",
        "{0} has timeline {1} of the same system, newer than {2} of {3}; {0} must adopt it.");
    public static readonly With<long, NodeName, long, NodeName> OtherClaimant = new("init.other-claimant", "The claim in force is {0} of {1}, not {2} of {3}.");
    public static readonly With<long, long> OtherClaim = new("init.other-claim", "The claim in force is {0}, not {1}.");
    public static readonly With<long, long> ClaimRenewed = new("init.renewed", "The claim was renewed at {0}, after {1}.");
    public static readonly With<long> ClaimNotRenewed = new("init.not-renewed", "not renewed for {0} ms");
    public static readonly Plain NoSystemIdentifier = new("init.no-system", "The system identifier is missing.");
    public static readonly Plain Adopted = new("init.adopted", "existing data directories were adopted");

    // Elections: refused answers, then verdicts
    public static readonly With<VacancyId, VacancyId> OtherVacancy = new("election.other-vacancy", "The open vacancy is {0}, not {1}.");
    public static readonly With<NodeName, CommandId, CommandId> AnswerOvertaken = new("election.overtaken",
        "{0} answered by proposal {1} already, before {2} arrived.");
    public static readonly With<NodeName, TimelineId, Lsn> PositionUnknown = new("election.position-unknown",
        "{0} stands with timeline {1} and end of WAL {2}; both must be known.");
    public static readonly With<NodeName, Incarnation, Incarnation> OtherData = new("election.other-data", "{0} stands with data {1}, and last reported {2}.");
    public static readonly With<NodeName, ulong, ulong> OtherSystem = new("election.other-system", "{0} has data of system {1}; this cluster is {2}.");
    public static readonly With<Incarnation> DataReplaced = new("election.data-replaced", "its data directory was replaced; it is {0} now");
    public static readonly Plain Won = new("election.won", "won");
    public static readonly With<TimelineId, TimelineId> TimelineBelowWinner = new("election.behind-timeline", "timeline {0} is below the winner's {1}");
    public static readonly With<long> BehindWinner = new("election.behind-wal", "{0} bytes behind the winner");
    public static readonly Plain FeedsNotReady = new("election.behind-feeds", "change feeds would end with it, or lack changes, and go on with the winner");
    public static readonly Plain OtherSite = new("election.behind-site", "it is not in the former primary's site, and the winner is");
    public static readonly With<int, int> PriorityBelowWinner = new("election.behind-priority", "failover_priority {0} is below the winner's {1}");
    public static readonly Plain EqualToWinner = new("election.behind-name", "equal to the winner; the name decided");
    public static readonly With<NodeName> OpenToAnother = new("election.narrowed", "the election is open to {0} only, until it fails once");
    public static readonly With<Lsn, Lsn> ShutdownNotReached = new("election.shutdown-lsn",
        "its WAL ends at {0}, before the end of the shutdown checkpoint at {1}");
    public static readonly Plain Paused = new("election.paused", "automatic failover is paused; a failover to a named candidate is possible");
    public static readonly With<int> NoFailover = new("election.nofailover", "failover_priority is {0}");
    public static readonly Plain OutsideTopology = new("election.failsafe",
        "it is not in the topology of failsafe mode, which the former leader may still rely on");
    public static readonly With<NodeName> NotSynchronous = new("election.not-synchronous",
        "it is not in the synchronous set of {0}, and may miss acknowledged commits");
    public static readonly With<int, int> NoQuorum = new("election.no-quorum", "{0} of {1} needed synchronous nodes answered without being ahead");
    public static readonly With<TimelineId, TimelineId> TimelineBelowOther = new("election.timeline-below", "timeline {0} is below {1} of another candidate");
    public static readonly With<TimelineId, NodeName, TimelineId> PromotionMissing = new("election.promotion-missing",
        "its timeline {0} does not contain the promotion of {1} to timeline {2}");
    public static readonly With<TimelineId, TimelineId> TimelineMissing = new("election.timeline-missing",
        "the history of its timeline {0} does not contain timeline {1}");
    public static readonly With<TimelineId, Lsn, NodeName> OtherFork = new("election.other-fork",
        "its history does not leave timeline {0} at {1}, as the promotion of {2} did");
    public static readonly With<long, Lsn, long> TooFarBehind = new("election.lag", "{0} bytes behind the former leader's {1}; maximum_lag_on_failover is {2}");
    public static readonly Plain Reverted = new("election.reverted",
        "its data went back in time: it has less WAL than it had before, so it was restored, reverted or truncated");
    public static readonly With<TimelineId, Lsn> UnexplainedTimeline = new("election.unexplained-timeline",
        "no recorded election explains its timeline {0}, which forks at {1}: it was promoted by hand, or follows a server that was");
    public static readonly Plain Fenced = new("election.fenced", "an operator fenced it");
    public static readonly Plain InMaintenance = new("election.maintenance", "it is in maintenance, and another can lead");
    public static readonly Plain FailedBefore = new("election.barred", "its promotion failed in this series of vacancies");

    // The lease
    public static readonly With<Epoch, NodeName, Epoch> OtherHoldersEpoch = new("lease.other-holder", "The epoch in force is {0} of {1}, not {2}.");
    public static readonly With<Epoch, Epoch> OtherEpoch = new("lease.other-epoch", "The epoch in force is {0}, not {1}.");
    public static readonly With<NodeName, Epoch, NodeName> NotHolder = new("lease.not-holder", "{0} holds epoch {1}, not {2}.");
    public static readonly With<long> LeaseTtl = new("lease.ttl", "A lease of {0} ms is not positive.");
    public static readonly With<Epoch, uint> EarlierGeneration = new("lease.earlier-generation",
        "Epoch {0} is of an earlier generation of the group; it is not renewed in generation {1}.");
    public static readonly With<long, long> LeaseRenewed = new("lease.renewed", "The lease was renewed at {0}, after {1}.");
    public static readonly With<NodeName, CommandId, CommandId> RenewalOvertaken = new("lease.overtaken",
        "{0} renewed by proposal {1} already, before {2} arrived.");
    public static readonly With<NodeName, long> RestartedSinceRelease = new("lease.restarted",
        "{0} was restarted and renewed at {1} since it proposed the release.");
    public static readonly With<NodeName> Unbounded = new("lease.unbounded",
        "{0} was told in pause that it needs no renewals; only an operator may expire its lease.");
    public static readonly With<NodeName, long> Bounded = new("lease.bounded",
        "The lease of {0} is bounded and expires by itself after {1} ms; until then {0} may write.");
    public static readonly With<NodeName> HolderReports = new("lease.holder-reports",
        "{0} reports, and may write; resume the cluster, or switch over to a named candidate.");
    public static readonly With<NodeName> ExpiredByOperator = new("lease.expired-by-operator", "an operator expired the lease of {0}");
    public static readonly With<NodeName, long> NotRenewed = new("lease.not-renewed", "{0} did not renew its lease for {1} ms");

    // Promotions and the history of timelines
    public static readonly With<NodeName, Epoch> MayNotWriteYet = new("promotion.not-renewed",
        "{0} has not renewed since it acquired epoch {1}; it must not be writable.");
    public static readonly Plain NoTimeline = new("promotion.no-timeline", "The timeline is missing.");
    public static readonly With<TimelineId, TimelineId, Lsn> ImpossibleFork = new("promotion.impossible-fork",
        "Timeline {0} cannot have left timeline {1} at {2}.");
    public static readonly With<TimelineId, TimelineId, NodeName> TimelineBelow = new("promotion.timeline-below",
        "Timeline {0} is below {1}, to which {2} was promoted.");
    public static readonly With<TimelineId, NodeName, TimelineId, Lsn> TimelineTaken = new("promotion.timeline-taken",
        "Timeline {0} belongs to the promotion of {1} from {2} at {3} already.");
    public static readonly With<TimelineId, TimelineId, NodeName, TimelineId> OtherBranch = new("promotion.other-branch",
        "Timeline {0} left timeline {1} and does not contain the promotion of {2} to timeline {3}.");
    public static readonly With<Lsn, Lsn> CheckpointTooOld = new("promotion.old-checkpoint", "The checkpoint at {0} is older than the promotion at {1}.");
    public static readonly With<TimelineId, NodeName, TimelineId> HistorySettled = new("history.settled",
        "Timeline {0} precedes the promotion of {1} to timeline {2}; that history is settled.");
    public static readonly With<TimelineId, TimelineId> HistoryOrder = new("history.order", "Timeline {0} does not follow {1} in the history.");
    public static readonly With<TimelineId> HistoryNamesNobody = new("history.no-leader", "The history's row of timeline {0} names no leader.");

    public static readonly With<NodeName> FollowsAnother = new("standby.follows", "The cluster follows a primary outside of it; {0} must not be writable.");
    public static readonly Plain NobodyToFollow = new("standby.nobody", "The cluster is not to follow a primary outside of it, or does so already.");
    public static readonly With<TimelineId, Lsn, TimelineId> NoEnd = new("standby.no-end",
        "Timeline {0} with a shutdown checkpoint at {1} is not the end of the primary on timeline {2}.");

    // Handovers and restarts
    public static readonly With<int, int> LossNeedsFailover = new("handover.loss",
        "Only a failover can accept the loss of commits, from feature level {0} on; it is {1}.");
    public static readonly With<NodeName> UnknownCandidate = new("handover.unknown-candidate", "candidate {0} is not a member of the cluster.");
    public static readonly Plain FailoverNeedsCandidate = new("handover.needs-candidate", "A failover needs a candidate and cannot be scheduled.");
    public static readonly Plain PausedNeedsCandidate = new("handover.paused", "Switchover is possible only to a specific candidate in a paused state.");
    public static readonly Plain NoLeader = new("handover.no-leader", "The cluster has no leader to switch over from.");
    public static readonly With<NodeName, NodeName> OtherLeader = new("handover.other-leader", "The leader is {0}, not {1}.");
    public static readonly With<NodeName> LeadsAlready = new("handover.leads-already", "{0} is the leader already.");
    public static readonly With<string, long> HandoverUnderWay = new("handover.under-way", "A {0} requested at {1} is under way.");
    public static readonly Plain NoHandover = new("handover.none", "No switchover or failover is requested.");
    public static readonly With<long, long> OtherHandover = new("handover.other-request", "The pending request is {0}, not {1}.");
    public static readonly With<NodeName> CandidateElected = new("handover.elected", "{0} was elected");
    public static readonly With<NodeName> NodeRemoved = new("handover.node-removed", "{0} was removed");
    public static readonly With<int, int> HoldsLater = new("level.clients", "The feature level is {0}; clients are held back from {1} on.");
    public static readonly With<NodeName> NotPrimary = new("clients.not-primary", "{0} is not the primary.");
    public static readonly With<long> NoSwitchover = new("clients.no-switchover", "No switchover requested at {0} is under way.");
    public static readonly With<int, int> PoolersNamed = new("clients.poolers", "{0} poolers are named; from 1 to {1} can be.");
    public static readonly With<string, long> NotHeld = new("clients.not-held", "{0} does not hold clients back by the order {1}.");
    public static readonly With<string> VersionUnreadable = new("restart.version", "Invalid PostgreSQL version: {0}");
    public static readonly With<string> VersionFormat = new("restart.version-format", "Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: {0}");
    public static readonly With<NodeName, string> RestartScheduled = new("restart.scheduled", "A restart of {0} is scheduled for {1} already.");
    public static readonly With<NodeName> NoRestart = new("restart.none", "No restart of {0} is scheduled.");
    public static readonly With<long, long> OtherRestart = new("restart.other-request", "The scheduled restart is {0}, not {1}.");

    // Members and voters
    public static readonly With<NodeName> NoDataNode = new("member.no-data-node", "{0} is not registered as a node with PostgreSQL.");
    public static readonly With<NodeName, CommandId, CommandId> ReportOvertaken = new("member.overtaken",
        "{0} reported by proposal {1} already, before {2} arrived.");
    public static readonly With<NodeName, long, long> ReportedSince = new("member.reported", "{0} reported at {1}, after {2}.");
    public static readonly With<NodeName, string> IsAlready = new("member.is-already", "{0} is {1} already.");
    public static readonly With<NodeName, string> Is = new("member.is", "{0} is {1}.");
    public static readonly With<int, int> FencesLater = new("level.fences", "The feature level is {0}; fences are recorded from {1} on.");
    public static readonly With<int, int> ProxiesLater = new("level.proxies", "The feature level is {0}; addresses of poolers are recorded from {1} on.");
    public static readonly With<int, int> SlotsLater = new("level.slots", "The feature level is {0}; slots are released and recorded from {1} on.");
    public static readonly With<NodeName, int> LevelUnsupported = new("level.unsupported", "{0} supports feature level {1} only.");
    public static readonly With<int, long> NoFence = new("fence.none", "A fence of {0} processes in {1} ms is none.");
    public static readonly With<int, int> ModesLater = new("level.modes",
        "The feature level is {0}; nodes are fenced and taken into maintenance from {1} on: upgrade every node first.");
    public static readonly With<int, int> AuditLater = new("level.audit", "The feature level is {0}; requests are recorded from {1} on.");
    public static readonly With<int, int> RemovalsLater = new("level.removals",
        "The feature level is {0}; that PostgreSQL is stopped can be said from {1} on: upgrade every node first.");
    public static readonly With<string> ModeIsPast = new("mode.past", "{0} is over already.");
    public static readonly With<NodeName> MaintenanceOfLeader = new("mode.leader",
        "{0} is the leader: hand leadership over first (patroni-raft switchover), then take it into maintenance.");
    public static readonly With<NodeName> FenceInPause = new("mode.paused",
        "{0} is the leader and the cluster is paused, so that nobody would take over: resume it, or switch over to a named candidate first.");
    public static readonly With<NodeName, string> ModeNotOver = new("mode.not-over", "The {1} of {0} is not over yet.");
    public static readonly With<NodeName> NotFenced = new("mode.not-fenced", "{0} is not fenced.");
    public static readonly With<NodeName> NoMaintenance = new("mode.no-maintenance", "{0} is not in maintenance.");
    public static readonly With<long, long> OtherMode = new("mode.other-request", "The order in force is {0}, not {1}.");
    public static readonly With<NodeName> SlotIsKept = new("slot.kept", "WAL is kept for {0} as long as it is fenced or in maintenance.");
    public static readonly Plain PeerIncomplete = new("peer.incomplete", "A voter needs a name and a Raft address.");
    public static readonly With<NodeName, string, string> NameTaken = new("peer.name-taken",
        "The name {0} belongs to the node at {1}; {2} needs another name, or remove the former first.");
    public static readonly With<NodeName, string, string> OtherKind = new("peer.other-kind", "{0} is registered as {1}; remove it before it returns as {2}.");
    public static readonly With<string, NodeName> AddressTaken = new("peer.address-taken", "The Raft address {0} belongs to {1}.");
    public static readonly With<NodeName> PeerLeads = new("peer.leads", "{0} is the leader; switch over before it is removed.");
    public static readonly With<string, NodeName> PeerMayWrite = new("peer.may-write",
        "By failsafe mode PostgreSQL of {0} may still take writes without a quorum, and another node may lead as soon as {1} is removed: there would be two "
            + "primaries. Make sure that it is stopped there, and say so with --postgres-is-stopped.");
    public static readonly With<NodeName, long> PeerInitializes = new("peer.initializes",
        "{0} initializes the cluster; it can be removed when its claim {1} ended.");
    public static readonly With<uint> GenerationReached = new("cluster.generation", "The generation is {0} already.");

    // Settings and sets
    public static readonly Plain PatchIsNoObject = new("config.no-object", "The patch is not a JSON object.");
    public static readonly WithAll ConfigurationInvalid = new("config.invalid", "The configuration is invalid: {*}.");
    public static readonly With<long, long> OtherConfiguration = new("config.other-version", "The configuration is at version {0}, not {1}.");
    public static readonly With<long, long> OtherSyncVersion = new("sync.other-version", "The synchronous set is at version {0}, not {1}.");
    public static readonly With<NodeName, long> RestartedSinceSet = new("sync.restarted", "{0} was restarted and renewed at {1} since it proposed the set.");
    public static readonly With<NodeName, NodeName> SetOfAnother = new("sync.other-leader", "The synchronous set belongs to {0}, not {1}.");
    public static readonly With<NodeName> HoldersDataUnknown = new("sync.data-unknown", "{0} has not reported its data directory.");
    public static readonly Plain SetWithoutLeader = new("sync.no-leader", "A synchronous set without a leader has no standbys and no quorum.");
    public static readonly With<int, int> QuorumDoesNotFit = new("sync.quorum", "Quorum {0} does not fit {1} standbys.");
    public static readonly With<NodeName> LeaderAsStandby = new("sync.leader-as-standby", "The leader {0} cannot be its own standby.");
    public static readonly With<NodeName> StandbyWithoutData = new("sync.no-data", "The synchronous standby {0} has no data.");
    public static readonly With<NodeName> StandbysNotSorted = new("sync.not-sorted", "The synchronous standbys are not sorted by name, or {0} is named twice.");
    public static readonly With<NodeName, NodeName> SetIsPledged = new("sync.pledged",
        "{0} has disconnected because it finds {1} gone; the synchronous set stays until {1} renews or another leads.");
    public static readonly With<int, int> BlocksLater = new("level.blocks", "The feature level is {0}; commits that wait are reported from {1} on.");
    public static readonly With<int, int> DataSafetyLater = new("level.data-safety", "The feature level is {0}; this command needs feature level {1}.");
    public static readonly With<NodeName> AnotherReclones = new("member.reclone-turn", "{0} is being re-cloned, and only one member at a time may be.");
    public static readonly With<int, int> PledgesLater = new("level.pledges", "The feature level is {0}; standbys pledge to have disconnected from {1} on.");
    public static readonly With<NodeName, long, long> SignOfLife = new("pledge.sign-of-life", "{0} gave a sign of life at {1}, after {2}.");
    public static readonly Plain PledgesOff = new("pledge.off", "A failover that does not wait for the lease is off, or not possible now.");
    public static readonly With<NodeName, NodeName> PledgeOutsideSet = new("pledge.outside-set", "{0} is no synchronous standby of {1}.");
    public static readonly With<NodeName> RestartedSincePledge = new("pledge.restarted", "{0} was restarted and reported since it pledged.");
    public static readonly With<NodeName, int, int> StandbysDetached = new("pledge.complete",
        "{0} can acknowledge nothing any more: {1} of its {2} synchronous standbys find it gone and have disconnected");
    public static readonly With<NodeName, Epoch> HolderNotRenewed = new("failsafe.not-renewed", "{0} has not renewed since it acquired epoch {1}.");
    public static readonly With<NodeName, long> RestartedSinceTopology = new("failsafe.restarted",
        "{0} was restarted and renewed at {1} since it proposed the topology.");
    public static readonly With<long, long> OtherTopology = new("failsafe.other-version", "The topology of failsafe mode is at version {0}, not {1}.");
    public static readonly With<NodeName> TopologyWithoutHolder = new("failsafe.no-holder", "The topology of failsafe mode lacks the holder {0}.");

    /// <summary>The sentence of every code.</summary>
    public static IReadOnlyDictionary<string, string> Sentences => sentences;

    internal static void Add(string code, string sentence) => sentences.Add(code, sentence);
}
