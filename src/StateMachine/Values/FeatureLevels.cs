namespace Patroni.Raft.StateMachine.Values;

/// <summary>The feature levels of the replicated state. A change of stored bytes takes effect only from its level.</summary>
public static class FeatureLevels
{
    /// <summary>Highest feature level this program understands; members report it, Apply never compares with it, or versions would disagree.</summary>
    public const int SupportedFeatureLevel = 11;

    /// <summary>The lowest feature level at which nodes act. Conditions on lower levels belong only in <c>Apply</c>, for stored logs.</summary>
    public const int OldestActiveLevel = 10;

    /// <summary>The release with <see cref="OldestActiveLevel"/>, from which a rolling upgrade starts.</summary>
    public const string PreviousRelease = "0.6.0";

    /// <summary>The feature level from which the log knows <see cref="Commands.ReportFenced"/>.</summary>
    public const int FencesReportedLevel = 2;

    /// <summary>The feature level from which timings that do not fit together are accepted and fitted, see <see cref="Configuration.LeaseTimings.Fit"/>.</summary>
    public const int TimingsFittedLevel = 3;

    /// <summary>
    /// The feature level from which timings shorter than can be kept are accepted and raised, and <c>standby_cluster</c>, which earlier versions accepted
    /// without following anybody, relaxes no check.
    /// </summary>
    public const int ShortTimingsRaisedLevel = 4;

    /// <summary>The feature level from which the log knows <see cref="StateMachine.Apply.ClusterStateMachine.TellProxy"/>.</summary>
    public const int ProxyToldLevel = 4;

    /// <summary>The feature level from which an election prefers the site of the former primary among equals.</summary>
    public const int SitesLevel = 4;

    /// <summary>The feature level from which the log keeps the synchronous set over elections, and the primary fills it.</summary>
    public const int SynchronousLevel = 5;

    /// <summary>
    /// The feature level from which the log knows <see cref="StateMachine.Apply.ClusterStateMachine.ReleaseMemberSlot"/>, which slots the cluster has made, and Patroni's short form of a permanent
    /// slot.
    /// </summary>
    public const int SlotsLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="Commands.PledgeDetached"/> and <c>synchronous_fast_failover</c>.</summary>
    public const int PledgesLevel = 5;

    /// <summary>The feature level from which the log refuses a fast failover under an extended lease.</summary>
    public const int ExtendedLeaseLevel = 9;

    /// <summary>The feature level from which the log knows <c>primary_recovery_timeout</c>.</summary>
    public const int RecoveryTimeoutLevel = 9;

    /// <summary>The feature level from which the log knows <c>cluster_stopped</c>.</summary>
    public const int ClusterStopLevel = 9;

    /// <summary>The feature level from which the log knows <c>auto_tune</c>.</summary>
    public const int TuningLevel = 9;

    /// <summary>The feature level from which the log knows <see cref="Commands.FollowRemote"/>, and <c>standby_cluster</c> has an effect.</summary>
    public const int StandbyClusterLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="Commands.SetNodeMode"/>.</summary>
    public const int ModesLevel = 5;

    /// <summary>The feature level from which the log knows who asked for a change, and keeps former configurations.</summary>
    public const int AuditLevel = 5;

    /// <summary>
    /// The feature level from which the log remembers the promotions of a removed cluster and which nodes people removed, lets an operator's newer word count
    /// while nobody leads, and tells what keeps happening to a member once an hour.
    /// </summary>
    public const int LongMemoryLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="StateMachine.Apply.ClusterStateMachine.HoldClients"/>.</summary>
    public const int ClientsHeldLevel = 5;

    /// <summary>The feature level from which the log knows <see cref="Commands.ReportBlocked"/>, and who entered and left the synchronous set, and why.</summary>
    public const int SyncReasonsLevel = 6;

    /// <summary>
    /// The feature level from which the log keeps high-water marks and pending promotions, and knows <see cref="Commands.ClaimReclone"/>.
    /// </summary>
    public const int DataSafetyLevel = 7;

    /// <summary>The feature level from which the log knows <c>primary_stall_timeout</c>, <see cref="StateMachine.State.VacancyReason.Stalled"/> and the standbys' probes.</summary>
    public const int StallsLevel = 7;

    /// <summary>The feature level from which a restore may branch off an earlier timeline than the cluster's.</summary>
    public const int AncestorRestoreLevel = 7;

    /// <summary>The feature level from which the log knows <see cref="Commands.IssueJoinToken"/>.</summary>
    public const int JoinTokensLevel = 7;

    /// <summary>The feature level from which the log keeps the unarchived WAL, and members announce a planned stop.</summary>
    public const int ArchiveLevel = 8;

    /// <summary>The feature level from which the log knows the section <c>backup</c>, and records backups.</summary>
    public const int BackupsLevel = 8;

    /// <summary>The feature level from which an election considers the WAL that is left to replay, and the WAL of members that cannot be elected.</summary>
    public const int ReplayLevel = 8;

    /// <summary>The feature level from which members report their glibc version, and an election prefers matching collations.</summary>
    public const int CollationLevel = 8;

    /// <summary>The feature level from which a member without the last promotion can be elected, and a restore by hand waits for the operator.</summary>
    public const int WayOutLevel = 8;

    /// <summary>The feature level from which the settings for sites exist, a witness has a site, and the Raft leader probes the links.</summary>
    public const int CrossSiteLevel = 8;

    /// <summary>The feature level from which the log knows <c>manage_synchronized_standby_slots</c>.</summary>
    public const int StandbySlotsLevel = 8;

    /// <summary>The feature level from which a member with a full disk keeps its WAL backlog, and an operator can discard unarchived WAL.</summary>
    public const int FullDiskLevel = 9;

    /// <summary>The feature level from which the log remembers damaged backups, also after a change of the repository's options.</summary>
    public const int BackupFindingsLevel = 10;

    /// <summary>The feature level from which the event of a configuration change lists the changed keys.</summary>
    public const int ConfigChangesLevel = 10;

    /// <summary>
    /// The feature level from which the primary checks who confirms commits, and a winner checks its WAL files.
    /// </summary>
    public const int EvidenceLevel = 10;

    /// <summary>The feature level from which members report the applications' addresses, and the log remembers which have worked.</summary>
    public const int ClientPathsLevel = 10;

    /// <summary>The feature level from which the log knows the settings of the default profile, and counts standbys for strict mode.</summary>
    public const int ProfileLevel = 11;

    /// <summary>
    /// The feature level that the primary must support to restart with restored data for an operation. The task has an
    /// older format, so the cluster itself can be at a lower level.
    /// </summary>
    public const int RestoreTaskLevel = 11;

    /// <summary>The feature level from which a renewal can park the lease, and says when the primary last served.</summary>
    public const int IdleLeaseLevel = 11;

    /// <summary>The feature level from which a verification records the WAL that it replayed, and clears only the findings that it refutes.</summary>
    public const int ReplayedWalLevel = 11;

    /// <summary>The feature level from which the state stores its evidence apart from the events.</summary>
    public const int StoredEvidenceLevel = 11;

    /// <summary>The feature level from which a restore to a position before a failover also ends the earlier timelines.</summary>
    public const int RestoredHistoryLevel = 11;

    /// <summary>The feature level from which logs and snapshots store the typed <see cref="State.MemberReport"/>.</summary>
    public const int TypedReportLevel = 11;

    /// <summary>
    /// The feature level from which a candidate that cannot be queried ranks last among equals, and a substitute
    /// replaces a member that has the needed WAL but may not lead.
    /// </summary>
    public const int FileAnswerLevel = 11;

    /// <summary>The feature level from which the manifest of a major upgrade is compressed, and its copy reports progress.</summary>
    public const int CompressedManifestLevel = 11;

    /// <summary>
    /// The feature level from which the first timeline of an upgraded standby does not count as a promotion, and the
    /// synchronous set of an upgrade obeys <c>synchronous_cross_site</c>.
    /// </summary>
    public const int UpgradedStandbyLevel = 11;
}
