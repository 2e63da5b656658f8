using Patroni.Raft.StateMachine.Reasons;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// The codes of problems that are found outside of a node's decisions. Alerts select by code, so a code is never renamed. See docs/problems.md.
/// </summary>
public static class ProblemCodes
{
    /// <summary>The addresses of the <c>vip</c> section cannot be set or removed.</summary>
    public const string Address = "vip.failed";
    /// <summary>A possible primary has other addresses in its <c>vip</c> section than the leader.</summary>
    public const string AddressDiffers = "vip.differs";
    /// <summary>An advertised address cannot lead to its node.</summary>
    public const string WrongAddress = "address.wrong";
    /// <summary>Another voter does not answer this member on the port of its REST API.</summary>
    public const string ApiLink = "api.link";
    /// <summary>One address of the applications is broken, and another works.</summary>
    public const string BrokenPath = "path.broken";
    /// <summary>An address of the applications is broken, and no other works.</summary>
    public const string NoPath = "path.none";
    /// <summary>The members have never reached an address of the applications.</summary>
    public const string UnverifiedPath = "path.unverified";
    /// <summary>The configuration file or the Raft directory has changed, so the agent might not rejoin after a restart.</summary>
    public const string AgentFiles = "agent.start-files";
    /// <summary>systemd would not start the agent after a reboot or a crash.</summary>
    public const string AgentService = "agent.service";
    /// <summary>Pages on this member have failed their checksums.</summary>
    public const string DamagedPages = "data.checksums";
    /// <summary>Every login to one database fails on this member, because its files are damaged or missing.</summary>
    public const string BrokenDatabase = "data.broken-database";
    /// <summary>fsync is off, so a crash can corrupt the data.</summary>
    public const string Durability = "postgres.durability";
    /// <summary>full_page_writes is off, which is safe only on some file systems.</summary>
    public const string FullPageWrites = "postgres.full-page-writes";
    /// <summary>A file that the agent generates was edited by hand.</summary>
    public const string EditedFile = "config.edited";
    /// <summary>pg_hba.conf has changed since PostgreSQL loaded it.</summary>
    public const string NotLoaded = "config.not-loaded";
    /// <summary>The primary has no free connection for applications.</summary>
    public const string NoConnections = "primary.no-connections";
    /// <summary>A newer minor version of PostgreSQL is installed than the one that runs.</summary>
    public const string OldBinaries = "postgres.old-binaries";
    /// <summary>A database approaches transaction ID wraparound.</summary>
    public const string Wraparound = "postgres.wraparound";
    /// <summary>A member has stopped reporting.</summary>
    public const string Absent = "member.absent";
    /// <summary>Applications fail on the primary, and would work on a standby.</summary>
    public const string ImpairedPrimary = "primary.impaired";
    /// <summary>As the primary, this member would reject writes.</summary>
    public const string ReadOnly = "config.read-only";
    /// <summary>An extension or a locale that a database uses is not installed on this member.</summary>
    public const string Installation = "postgres.installation";
    /// <summary>The interface of the <c>vip</c> section is down, so clients could not reach the addresses on this node.</summary>
    public const string NoCarrier = "vip.no-carrier";
    /// <summary>The member archives WAL of a former primary in the background.</summary>
    public const string ArchiveBacklog = "archive.backlog";
    /// <summary>The archiver works, but complete WAL files have been waiting for long.</summary>
    public const string ArchiveDelayed = "archive.delayed";
    /// <summary>WAL that a point-in-time recovery needs could not be archived.</summary>
    public const string ArchiveGap = "archive.gap";
    /// <summary><c>archive_command</c> fails or hangs.</summary>
    public const string Archiving = "archive.failing";
    /// <summary><c>bootstrap.dcs</c> was edited after the bootstrap, which has no effect.</summary>
    public const string BootstrapEdited = "config.bootstrap-edited";
    /// <summary>The newest backup has pages with invalid checksums.</summary>
    public const string BackupChecksum = "backup.checksum";
    /// <summary>Old backups could not be deleted.</summary>
    public const string BackupExpiryFailed = "backup.expiry-failed";
    /// <summary>The last backup failed.</summary>
    public const string BackupFailed = "backup.failed";
    /// <summary>The newest backup or its WAL is incomplete.</summary>
    public const string BackupGap = "backup.gap";
    /// <summary>The newest backup lacks relation files.</summary>
    public const string BackupIncomplete = "backup.incomplete";
    /// <summary>The retention is exceeded, because the repository has backups of the original of a rebuilt cluster.</summary>
    public const string BackupInherited = "backup.inherited";
    /// <summary>Files of a stored backup were deleted or truncated.</summary>
    public const string BackupLost = "backup.lost";
    /// <summary>There is no backup since the setup, an upgrade or a restore.</summary>
    public const string BackupMissing = "backup.missing";
    /// <summary>The cluster takes no backups.</summary>
    public const string BackupNotSetUp = "backup.not-set-up";
    /// <summary>The last backup is too old.</summary>
    public const string BackupOverdue = "backup.overdue";
    /// <summary>Another cluster has written to the repository.</summary>
    public const string BackupSecondWriter = "backup.second-writer";
    /// <summary>Backups were turned off, and the operator has not confirmed that.</summary>
    public const string BackupStopped = "backup.stopped";
    /// <summary>A certificate ends soon, or a renewed one cannot be used.</summary>
    public const string Certificate = "certificate.trouble";
    /// <summary>The member's glibc or ICU has another version than the indexes were built with.</summary>
    public const string Collation = "collation.mismatch";
    /// <summary>A program that the agent runs, or a stop of PostgreSQL, makes no progress.</summary>
    public const string CommandStalled = "command.stalled";
    /// <summary>Commits wait for a synchronous standby in strict mode.</summary>
    public const string CommitsBlocked = "sync.blocked";
    /// <summary>Parts of the configuration are not in force.</summary>
    public const string Configuration = "config.not-applied";
    /// <summary>A disk is full, fails or hangs.</summary>
    public const string Disk = "disk.trouble";
    /// <summary>The volume of the data or the WAL is nearly or completely full, and works otherwise.</summary>
    public const string DiskLow = "disk.low";
    /// <summary>Another server or tool replicates under the name of a member.</summary>
    public const string ForeignConnection = "sync.foreign-connection";
    /// <summary>
    /// A connection confirms commits under the name of a member, and that member's agent has not shown that it is its
    /// own.
    /// </summary>
    public const string UncheckedConnection = "sync.unchecked-connection";
    /// <summary>A standby runs with a recovery target.</summary>
    public const string RecoveryTarget = "replication.recovery-target";
    /// <summary>A standby's <c>restore_command</c> can deliver an incomplete WAL segment.</summary>
    public const string PartialRestore = "archive.partial-restore";
    /// <summary>The node waits for its Raft group to form, or to be added to it.</summary>
    public const string GroupWait = "raft.waiting";
    /// <summary>A tablespace is inside the data directory, so clones and backups fail.</summary>
    public const string InnerTablespace = "data.inner-tablespace";
    /// <summary>The member's WAL differs from the cluster's on the same timeline.</summary>
    public const string Diverged = "data.diverged";
    /// <summary>WAL files of the running primary were deleted or damaged.</summary>
    public const string WalLost = "data.wal-lost";
    /// <summary>The agent has renamed a damaged WAL segment of the primary.</summary>
    public const string WalSetAside = "data.wal-set-aside";
    /// <summary>pg_resetwal has changed the member's data.</summary>
    public const string WalReset = "data.wal-reset";
    /// <summary>Another member uses the same storage for a tablespace or for WAL.</summary>
    public const string SharedLocation = "data.shared-location";
    /// <summary>A background job of the agent fails repeatedly.</summary>
    public const string JobFailed = "agent.job-failed";
    /// <summary>The cluster keeps its feature level for a node that has not been upgraded.</summary>
    public const string FeatureLevel = "agent.upgrade-pending";
    /// <summary>The lease file cannot be written.</summary>
    public const string LeaseFile = "lease.unwritable";
    /// <summary>The leader has stopped renewing its lease. The node that is asked adds this problem.</summary>
    public const string LeaseOverdue = "lease.overdue";
    /// <summary>Every new login to the running PostgreSQL ends in an internal error or a system error.</summary>
    public const string LoginsFail = "postgres.logins-fail";
    /// <summary>The agent's marker files in the data directory cannot be read.</summary>
    public const string Marks = "data.marks-unreadable";
    /// <summary>PostgreSQL has no guard process.</summary>
    public const string NoGuard = "guard.missing";
    /// <summary>The node knows no leader of the Raft group.</summary>
    public const string NoQuorum = "quorum.lost";
    /// <summary>A replica does not stream from a running upstream, for an unknown reason.</summary>
    public const string NotStreaming = "replication.not-streaming";
    /// <summary>Another systemd unit can stop PostgreSQL, or start a fenced primary.</summary>
    public const string OtherUnit = "postgres.other-unit";
    /// <summary>A value from ALTER SYSTEM would break writes, replication or archiving while this member is the primary.</summary>
    public const string Overridden = "config.overridden";
    /// <summary>PostgreSQL refuses the agent's connection.</summary>
    public const string RefusesAgent = "postgres.refuses-agent";
    /// <summary>A requested re-clone failed, and the old data was kept.</summary>
    public const string ReinitFailed = "reinit.failed";
    /// <summary>A standby leader receives nothing from the remote primary.</summary>
    public const string RemoteSilent = "standby.remote-silent";
    /// <summary><c>max_wal_senders</c> or <c>max_replication_slots</c> is too low for the number of members.</summary>
    public const string ReplicationCapacity = "replication.capacity";
    /// <summary>The <c>replicatefrom</c> tags form a cycle.</summary>
    public const string ReplicationCycle = "replication.cycle";
    /// <summary>A possible primary rejects the replication login of this member.</summary>
    public const string ReplicationLogin = "replication.login";
    /// <summary>The upstream refuses the replication connection.</summary>
    public const string ReplicationRefused = "replication.refused";
    /// <summary>The replica cannot use its slot on the upstream.</summary>
    public const string ReplicationSlot = "replication.slot";
    /// <summary>The data has less WAL than it had before.</summary>
    public const string Reverted = "data.reverted";
    /// <summary>The member cannot use the backup repository.</summary>
    public const string Repository = "archive.repository";
    /// <summary>pg_rewind is missing, or a possible primary rejects the rewind user of this member.</summary>
    public const string RewindUnusable = "rewind.unusable";
    /// <summary>Another voter does not answer this member on its Raft port.</summary>
    public const string RaftLink = "raft.link";
    /// <summary>Several voters run on one host.</summary>
    public const string SharedHost = "availability.shared-host";
    /// <summary>The loss of a site would stop writes.</summary>
    public const string SiteLoss = "availability.site-loss";
    /// <summary>A slot fills the disk, or a logical slot cannot be kept.</summary>
    public const string Slot = "slot.trouble";
    /// <summary>Slots cannot be created, advanced or dropped on this node.</summary>
    public const string SlotMaintenance = "slot.maintenance-failed";
    /// <summary>The primary runs but does not serve clients.</summary>
    public const string Stalled = "primary.stalled";
    /// <summary>A file that the next start of PostgreSQL needs is missing or unreadable.</summary>
    public const string StartFiles = "postgres.start-files";
    /// <summary>The primary has been starting or in crash recovery for a long time.</summary>
    public const string Starting = "primary.starting";
    /// <summary>A subscription commits without waiting for the synchronous standbys.</summary>
    public const string Subscription = "sync.subscription";
    /// <summary>The commits of a role or a database do not wait for a synchronous standby.</summary>
    public const string NotWaiting = "sync.not-waiting";
    /// <summary>A possible primary has other rules or settings than the leader.</summary>
    public const string SettingsDiffer = "config.differs";
    /// <summary>The operator's archive command replaces that of the backup repository.</summary>
    public const string OwnArchiver = "archive.replaced";
    /// <summary>Only some members show the managed certificate.</summary>
    public const string MixedCertificates = "certificate.mixed";
    /// <summary>A proxy lacks a member or a CA.</summary>
    public const string ProxyOutdated = "proxy.outdated";
    /// <summary>A <c>trust</c> rule of pg_hba.conf matches a proxy.</summary>
    public const string ProxyTrusted = "proxy.trusted";
    /// <summary>PgBouncer does not accept the agent as an administrator.</summary>
    public const string PoolerLogin = "pooler.login";
    /// <summary>The primary cannot apply a new <c>synchronous_standby_names</c>.</summary>
    public const string SynchronousNames = "sync.not-applied";
    /// <summary>A note that was recorded below feature level 7.</summary>
    public const string Unclassified = "unclassified";
    /// <summary>A file in the data directory is unreadable, so backups, clones and pg_rewind can fail.</summary>
    public const string UnreadableData = "data.unreadable";
    /// <summary>After a change of the major version, the member does not use the WAL archive yet.</summary>
    public const string UpgradeHook = "upgrade.hook";
    /// <summary>The data of the other major version cannot be deleted.</summary>
    public const string UpgradeCleanup = "upgrade.cleanup";
    /// <summary>The last verification of a backup failed.</summary>
    public const string VerifyFailed = "verify.failed";
    /// <summary>The last verification of a backup is too old.</summary>
    public const string VerifyOverdue = "verify.overdue";
    /// <summary>A change of <c>raft.voter</c> cannot take effect yet.</summary>
    public const string VotePending = "vote.pending";
    /// <summary>A wait that the node cannot end by itself takes too long.</summary>
    public const string WaitOverdue = "wait.overdue";
    /// <summary>A required watchdog cannot be used.</summary>
    public const string Watchdog = "watchdog.unusable";

    /// <summary>The last primary's data was restored to an earlier point and promoted, and not by the agent.</summary>
    public static string Restored => NodeRule.DataRestored.Id;

    /// <summary>The upstream has removed WAL that the replica needs, whether or not the replica accepts connections yet.</summary>
    public static string WalRemoved => NodeRule.FollowWalRemoved.Id;

    /// <summary>A <c>restore_command</c> has delivered nothing for a long time, and the member must wait for it.</summary>
    public static string RestoreHangs => NodeRule.RecoveryRestoreHangs.Id;
    /// <summary>A member of a standby cluster cannot follow the remote timeline.</summary>
    public static string RemoteDiverged => NodeRule.StandbyDiverged.Id;
    /// <summary><c>force-new-cluster</c> has replaced the node's Raft group.</summary>
    public static string Superseded => NodeRule.RaftSuperseded.Id;
}
