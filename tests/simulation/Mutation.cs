namespace Patroni.Raft.Simulation;

/// <summary>
/// A safety rule broken on purpose, in the simulated agent, log or instance around the product's code and never in it: the oracle must find each.
/// </summary>
internal enum Mutation
{
    None,

    // The lease.
    /// <summary>The deadline forgets the drift margin.</summary>
    NoDriftMargin,
    /// <summary>Fencing starts at the deadline, not the kill budget before it.</summary>
    NoKillBudget,
    /// <summary>The clock is captured when the renewal is seen accepted, not before it is proposed.</summary>
    CaptureAfterAccept,
    /// <summary>A retry of a renewal under the same id brings a new capture.</summary>
    RetryWithNewCapture,
    /// <summary>An expiry counts although the lease was renewed since the observation.</summary>
    ExpireWithoutIndexCheck,
    /// <summary>An expiry counts for whatever leadership is in force.</summary>
    ExpireWithoutEpochCheck,
    /// <summary>An expiry counts although the lease has no end.</summary>
    UnboundedLeaseExpired,
    /// <summary>A new generation of the group does not get a new number.</summary>
    EpochsReused,
    /// <summary>A running primary is adopted, and writes until the log says whether it leads, however long that takes.</summary>
    AdoptedWithoutDeadline,
    /// <summary>/primary is answered by the role alone, whatever the deadline.</summary>
    PrimaryAnsweredPastDeadline,
    /// <summary>Nobody asks the wall clock whether CLOCK_BOOTTIME stood still with the machine.</summary>
    ClocksNotCompared,

    // Fencing.
    /// <summary>The guard is off and only the agent is killed.</summary>
    AgentKilledWithoutGuard,
    /// <summary>The guard is off and only the agent is stopped for a while.</summary>
    AgentStoppedWithoutGuard,
    /// <summary>A guard that died is not replaced.</summary>
    GuardNotRestored,
    /// <summary>A primary that has lost its guard, and gets no other, goes on.</summary>
    UnguardedLeads,
    /// <summary>The guard is armed after a promotion was observed, not before it is ordered.</summary>
    ArmedByObservation,
    /// <summary>What is found as primary without a provable lease is armed only once the state is current.</summary>
    ArmedOnlyWhenCurrent,
    /// <summary>Processes without a postmaster are taken for an empty scan.</summary>
    OrphansUnseen,
    /// <summary>Leadership is given away after one scan, which may miss what a dying postmaster has just started.</summary>
    ReleasedAfterOneScan,
    /// <summary>A release is proposed while the instance still stops.</summary>
    ReleaseBeforeStopped,

    // Elections.
    /// <summary>A restarted standby stands with its replay position before recovery read all of its WAL.</summary>
    StandWithUnknownEnd,
    /// <summary>What a node stood with changes before the election closes, without a withdrawal.</summary>
    StandNotFrozen,
    /// <summary>A stand of an earlier vacancy counts in the open one: its node, which believes to have stood with what it has now, waits for ever.</summary>
    StaleStandCounted,
    /// <summary>A candidate whose history lacks a recorded promotion may win.</summary>
    LineageCheckOff,
    /// <summary>Who stood before an operator fenced it may still win.</summary>
    FenceNotAsked,
    /// <summary>The mark of a promotion that was never recorded is ignored.</summary>
    MarkCheckOff,
    /// <summary>The mark of the recorded promotion to which a replica was pointed is ignored.</summary>
    FollowMarkOff,
    /// <summary>
    /// pg_rewind runs before the new primary's first checkpoint, finds nothing to do, and is believed: alone the break does no harm, because PostgreSQL does
    /// not stream across the fork and a running standby is judged again.
    /// </summary>
    RewindBeforeCheckpoint,
    /// <summary>pg_rewind is run again on a directory that it may have finished, where its own recovery makes it useless.</summary>
    RewindRunTwice,

    // Failsafe mode.
    /// <summary>A node stands, and expires, although it promised not to.</summary>
    PromiseNotKept,
    /// <summary>A promise does not outlive the agent.</summary>
    PromiseNotDurable,
    /// <summary>
    /// A node promises although it stands for election already, and that one stand counts in whatever vacancy it arrives, and whatever the lineage. Alone the
    /// break does no harm: a holder lives by promises beyond its lease only if everybody who can win promised before the lease expired, so that none of them
    /// can have stood in the vacancy that followed; only a node that lags behind stands in an earlier one, whose stands are stale and lack the holder's
    /// promotion.
    /// </summary>
    PromiseWhileStanding,
    /// <summary>A node outside of the topology may win.</summary>
    TopologyNotEnforced,
    /// <summary>The holder asks the members of the topology it knows, not of those that may be in force.</summary>
    PendingTopologyNotAsked,

    // The best copy of the data.
    /// <summary>The WAL on disk is not compared with the high-water mark.</summary>
    RevertUnnoticed,
    /// <summary>Every timeline above the recorded one counts as an election winner's.</summary>
    HandPromotionElected,
    /// <summary>A directory is deleted where it may only be set aside.</summary>
    RemovedWithoutEvidence,
    /// <summary>A failed pg_rewind removes the directory whatever the settings say.</summary>
    RemovedWithoutPermission,
    /// <summary>A member removes its data while another one is being re-cloned.</summary>
    RecloneTurnIgnored,
    /// <summary>No WAL record is taken to be longer than 64 KiB.</summary>
    RecordLengthGuessed,
    /// <summary><c>explain</c> does not learn that the winner's data was reverted or had forked.</summary>
    RevertUnexplained,
    /// <summary>The answers of most members are enough.</summary>
    MajorityPromises,
    /// <summary>The deadline by promises counts from the answers, not from before the question.</summary>
    CaptureAfterPromises,

    // The synchronous set.
    /// <summary>
    /// A standby joins the set before it has what was flushed when commits began to wait for it. The check of
    /// connections, which covers most of that, is off too.
    /// </summary>
    SyncAddBeforeFlush,
    /// <summary>PostgreSQL stops waiting for a standby before the log knows that it left the set.</summary>
    SyncRemovalReversed,
    /// <summary>The position that a new standby must have is taken before commits wait for it.</summary>
    SyncPositionBeforeReload,
    /// <summary>Commits are believed to wait as soon as PostgreSQL shows the new names.</summary>
    SyncStateBelieved,
    /// <summary>A member of the set counts in an election with other data than those with which it entered it.</summary>
    OtherDataCounted,
    /// <summary>An election forgets the set: whoever stands may follow a winner that dies before its promotion.</summary>
    SetResetAtElection,
    /// <summary>A substitute leads the synchronous set from its election on, before it has fetched the WAL.</summary>
    SubstituteTrustedEarly,

    // A second site.
    /// <summary>A timeline that the remote primary made is judged like one that a member was promoted to.</summary>
    RemoteTimelineDoubted,
    /// <summary>Who is elected in a standby cluster is promoted.</summary>
    StandbyLeaderPromoted,
    /// <summary>The cluster is promoted before it has come to the end of the demoted one.</summary>
    TokenNotAwaited,
    // Replication slots.
    /// <summary>What a former source keeps of a replica's feedback stays.</summary>
    VacuumHeld,
    /// <summary>The slot of who needs it no more is not dropped.</summary>
    FormerSlotsKept,
    /// <summary>Nobody counts for how long a member is away.</summary>
    AbsentMembersKept,
    /// <summary>A standby moves its copies to the end of its own WAL, and not to where their consumers are.</summary>
    SlotsMovedToEnd,
    /// <summary>The cluster drops slots that <c>ignore_slots</c> names.</summary>
    IgnoredSlotsDropped,
    /// <summary>Before version 17: what the primary keeps of its catalogs for its own slot is taken for what it keeps for a standby.</summary>
    FeedbackNotAwaited,
    /// <summary>Before version 17: copies of logical slots are moved to the end of the WAL, and not to where the consumer is.</summary>
    CopiesMovedToEnd,
    /// <summary>Consumers of changes wait for no standby.</summary>
    FeedsNotHeldUp,

    // A primary that does not serve.
    /// <summary>Nobody opens new connections to the primary.</summary>
    PortNotProbed,
    /// <summary>The primary drops its synchronous standbys although nobody reaches it.</summary>
    SynchronousSetNotHeld,
    /// <summary>A primary that its standbys cannot reach is replaced although it commits for clients.</summary>
    ServedClientsIgnored,
    /// <summary>A stopped WAL sender is no stall.</summary>
    StuckSenderIgnored,
    /// <summary>A primary whose new connections all fail is kept.</summary>
    FailingLoginsIgnored,
    /// <summary>A hung postmaster is left alone if no standby can be elected.</summary>
    OnlyCopyNotRestarted,
    /// <summary>A primary that was fenced for lack of a quorum stays down.</summary>
    NoReadOnlyRestart,
    /// <summary>A standby leader keeps its lease although only the other members reach the remote primary.</summary>
    CutOffStandbyLeaderKept,
    /// <summary>A standby leader keeps its lease although its PostgreSQL hangs.</summary>
    HungStandbyLeaderKept,
    /// <summary>In strict mode, the winner is promoted without the WAL that the only other standby has.</summary>
    CatchUpSkipped,
    /// <summary>No member archives the WAL that a former primary has left.</summary>
    BacklogAbandoned,
    /// <summary>The slots of standbys pass the unarchived WAL.</summary>
    StandbysRetainNothing,
    /// <summary>A slow <c>restore_command</c> is bypassed without the operator's consent.</summary>
    ArchiveSkipped,
    /// <summary>A shutdown is killed after a minute, although it makes progress.</summary>
    ShutdownLimited,
    /// <summary>A member that has lost the lease continues its backup.</summary>
    FormerPrimaryBacksUp,
    /// <summary>A restarted agent does not end the run of its predecessor.</summary>
    AbandonedBackupKeptOpen,
    /// <summary>Every connection with a member's name counts as the member's own.</summary>
    ConnectionsTrusted,
    /// <summary>
    /// A standby is repointed by its replay position. The check of connections, which covers a part of that, is off
    /// too.
    /// </summary>
    UnreplayedWalIgnored,
    /// <summary>A winner is promoted without a look at its WAL files.</summary>
    WalFilesTrusted,
    /// <summary>A standby with a recovery target is elected and promoted like any other.</summary>
    RecoveryTargetIgnored,
    /// <summary>A standby with a gap is restarted without a comparison with the upstream's segment.</summary>
    UpstreamSegmentTrusted,
    /// <summary>A standby connects to a primary that reports lost WAL.</summary>
    LostWalStreamed,
    /// <summary>A primary that has lost WAL is stopped like any other.</summary>
    LostWalStopped,
}
