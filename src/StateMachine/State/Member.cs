using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>A node as the cluster knows it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Presence">Its place in <see cref="Lifecycle.MemberLifecycle"/>.</param>
/// <param name="Report">What it last said of itself.</param>
/// <param name="LastTouchIndex">Log index of its last report.</param>
/// <param name="LastTouch">The proposal of its last report: an older one that was delayed no longer counts.</param>
public sealed record Member(NodeName Name, MemberPresence Presence, MemberReport Report, long LastTouchIndex, CommandId LastTouch = default)
{
    /// <summary>A restart that an operator asked for at a time; null when none is scheduled.</summary>
    public ScheduledRestart? ScheduledRestart { get; init; }

    /// <summary>
    /// Where clients reach it through a pooler; null when there is none. Left out of snapshots then, which programs of lower feature levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ProxyUrl { get; init; }

    /// <summary>
    /// Whether no WAL is kept for it any more, because it has not reported for <c>member_slots_ttl</c>. Left out of snapshots where it is not so, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSlotReleased { get; init; }

    /// <summary>The order by which people work on it; null when there is none, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ModeOrder? Maintenance { get; init; }

    /// <summary>The order by which its PostgreSQL stays stopped; null when there is none, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ModeOrder? Fence { get; init; }

    /// <summary>The highest WAL position that it has reported as flushed; null when it has reported none, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public HighWaterMark? HighWater { get; init; }

    /// <summary>
    /// The incarnation of its data that was seen on a timeline which no election explains; null otherwise, and left out of snapshots then, as above. A later
    /// promotion can take the same timeline number at the same position, and PostgreSQL cannot tell the two apart.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Incarnation? PromotedByHand { get; init; }

    /// <summary>Whether it has reported <see cref="ProblemCodes.Restored"/>. Left out of snapshots where it is not so, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRestored { get; init; }

    /// <summary>The incarnation that it replaces while it has the turn to be re-cloned; null otherwise, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Incarnation? Reclones { get; init; }

    /// <summary>
    /// The primary's latest check of the connections with this member's name. Never set below feature level 10.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ConnectionCheck? Connection { get; init; }

    /// <summary>
    /// The WAL that this member lacked as a winner, until the next recorded promotion. Never set below feature level
    /// 10.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public WalGap? WalGap { get; init; }

    /// <summary>
    /// The incarnation that this member had when another member was promoted with diverged data. Never set below
    /// feature level 10.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Incarnation? DivergedData { get; init; }

    /// <summary>
    /// The applications' addresses that this member has ever reached, one in each line. Never set below feature level 10.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ReachedPaths { get; init; }

    /// <summary>
    /// Whether the member has been ready to confirm commits since an operator last took it out of service. It then counts
    /// for <c>synchronous_mode_strict: auto</c>. Never set below feature level 11.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCounted { get; init; }

    /// <summary>Whether an operator wants nobody to rely on it: neither clients nor commits.</summary>
    [JsonIgnore] public bool IsSetAside => Maintenance is not null || Fence is not null;

    /// <summary>The orders in force.</summary>
    [JsonIgnore]
    public ImmutableArray<(NodeMode Mode, ModeOrder Order)> Orders => (Maintenance, Fence) switch
    {
        (null, null) => [],
        ({ } service, null) => [(NodeMode.Maintenance, service)],
        (null, { } fence) => [(NodeMode.Fence, fence)],
        ({ } service, { } fence) => [(NodeMode.Maintenance, service), (NodeMode.Fence, fence)],
    };

    /// <summary>The order of one kind, or null.</summary>
    public ModeOrder? OrderOf(NodeMode mode) => mode == NodeMode.Fence ? Fence : Maintenance;

    internal Member With(NodeMode mode, ModeOrder? order) => mode == NodeMode.Fence ? this with { Fence = order } : this with { Maintenance = order };
}

/// <summary>States of the member lifecycle.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<MemberPresence>))]
public enum MemberPresence
{
    /// <summary>The cluster does not know it.</summary>
    Unknown,
    /// <summary>It reports.</summary>
    Alive,
    /// <summary>It stopped reporting.</summary>
    Silent,
}

/// <summary>What a node says of itself.</summary>
public sealed record MemberReport
{
    /// <summary>URL of its REST API's status document, for example <c>http://10.0.0.1:8008/patroni</c>.</summary>
    public string ApiUrl { get; init; } = "";
    /// <summary>Host clients and standbys connect to.</summary>
    public string Host { get; init; } = "";
    /// <summary>Port clients and standbys connect to.</summary>
    public int Port { get; init; }
    /// <summary>Life of the data directory; none when there is no data.</summary>
    public Incarnation Incarnation { get; init; }
    /// <summary>Database system identifier of the data directory; 0 when there is no data.</summary>
    public ulong SystemIdentifier { get; init; }
    /// <summary>State of PostgreSQL.</summary>
    public PostgresState State { get; init; }
    /// <summary>Role of PostgreSQL.</summary>
    public PostgresRole Role { get; init; }
    /// <summary>Timeline it runs on; that of its control file when it does not run, and unknown without data.</summary>
    public TimelineId Timeline { get; init; }
    /// <summary>Write position of a primary.</summary>
    public Lsn<WriteEnd> WriteLsn { get; init; }
    /// <summary>Received position of a standby; 0/0 when nothing was received since its start.</summary>
    public Lsn<FlushEnd> ReceiveLsn { get; init; }
    /// <summary>Replayed position of a standby.</summary>
    public Lsn<ReplayEnd> ReplayLsn { get; init; }
    /// <summary>Everything that a standby has: what it received, or replayed from an archive.</summary>
    [JsonIgnore] public Lsn ReachedLsn => Lsn.Reached(ReceiveLsn, ReplayLsn);
    /// <summary><c>streaming</c>, <c>in archive recovery</c>, or empty.</summary>
    public string ReplicationState { get; init; } = "";
    /// <summary>Version of the agent.</summary>
    public string AgentVersion { get; init; } = "";
    /// <summary>server_version_num of PostgreSQL, 0 when unknown.</summary>
    public int ServerVersion { get; init; }
    /// <summary>The <c>tags</c> section as one line of JSON, keys sorted; <c>{}</c> when empty.</summary>
    public string TagsJson { get; init; } = "{}";
    /// <summary>
    /// Reasons of a pending restart as one line of JSON (<c>{"max_connections":{"old_value":"50","new_value":"60"}}</c>); empty when none is pending.
    /// </summary>
    public string PendingRestartJson { get; init; } = "";
    /// <summary>What long work on the data runs and how far it is, for example <c>cloning from node1: 45 %</c>; empty when none does.</summary>
    [JsonPropertyName("progress")] public string ActionProgress { get; init; } = "";
    /// <summary>What the node waits for or complains about, for operators; empty when all is well.</summary>
    public string Note { get; init; } = "";
    /// <summary>Everything that is wrong with the node, of which the note tells the most important. Never recorded below feature level 7.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ProblemList Problems { get; init; }
    /// <summary>What is wrong with a disk of the node; empty when all is well. It takes no leadership meanwhile.</summary>
    public string DiskTrouble { get; init; } = "";
    /// <summary>Whether a watchdog is required and cannot be used, or PostgreSQL has had no guard for half a ttl: it will not be promoted.</summary>
    public bool WatchdogFailed { get; init; }
    /// <summary>Highest feature level this node supports.</summary>
    public int FeatureLevel { get; init; } = 1;
    /// <summary>How the running agent brought the present life of the data about; unknown when an earlier run of it did.</summary>
    public DataOrigin Origin { get; init; }

    /// <summary>How far PostgreSQL has flushed WAL of the recorded timelines; null when that is not known, and always below feature level 7.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public WalPosition? Flushed { get; init; }

    /// <summary>Whether the data has less WAL than the member is known to have had. Never set below feature level 7.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsReverted { get; init; }

    /// <summary>Whether new connections from this member to the leader's PostgreSQL fail. Never set below feature level 7.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool CannotReachLeader { get; init; }

    /// <summary>
    /// In a standby cluster: whether this member gets no answer from the remote primary. Other members try it only while the standby leader reports this.
    /// Never set below feature level 7.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool CannotReachRemote { get; init; }
    /// <summary>Whether the primary prepares or performs a planned stop. Never set below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool PreparesStop { get; init; }
    /// <summary>
    /// Whether the standby has yet to suspend its <c>restore_command</c> for a planned stop of the primary. Never set below feature level 8.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool UsesArchive { get; init; }
    /// <summary>
    /// The version of glibc, if a database sorts by it and PostgreSQL is too old to record it (before 15). Never set below feature level 8.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? LibcVersion { get; init; }
    /// <summary>Whether the operator has replaced the managed certificate of PostgreSQL, or turned TLS off. Never set below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasOwnCertificate { get; init; }
    /// <summary>Whether the member refuses connections without TLS. Never set below feature level 9.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RequiresTls { get; init; }
    /// <summary>The checks that have no result, each with its cause. Never set below feature level 9.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ProblemList NotChecked { get; init; }

    /// <summary>
    /// Risks that an operator may have chosen. They are conditions of the cluster, and do not make the member unhealthy.
    /// Never set below feature level 9.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ProblemList Advisories { get; init; }
}

/// <summary>How a data directory came to hold what it holds.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<DataOrigin>))]
public enum DataOrigin
{
    /// <summary>The agent found it there.</summary>
    Unknown,
    /// <summary>It created the database cluster.</summary>
    Initialized,
    /// <summary>It was cloned from another node.</summary>
    Cloned,
    /// <summary>pg_rewind brought it back into the leader's history.</summary>
    Rewound,
}

/// <summary>A node of the Raft group.</summary>
/// <param name="Name">Its name.</param>
/// <param name="RaftAddress">host:port of its Raft endpoint.</param>
/// <param name="ApiUrl">Base URL of its REST API, for forwarding.</param>
/// <param name="Kind">Whether it has a PostgreSQL.</param>
public sealed record Peer(NodeName Name, string RaftAddress, string ApiUrl, PeerKind Kind)
{
    /// <summary>
    /// Whether the node follows the Raft log without a vote. It is set before the node loses its vote, and cleared after
    /// the node has gained one. Never set below feature level 7.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsNonVoter { get; init; }

    /// <summary>The site of a witness. A member reports its site with its tags. Never set below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Site { get; init; }
}

/// <summary>Kinds of voters.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PeerKind>))]
public enum PeerKind
{
    /// <summary>A voter with a PostgreSQL.</summary>
    Data,
    /// <summary>A voter without PostgreSQL.</summary>
    Witness,
}

/// <summary>States of PostgreSQL, as Patroni names them.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PostgresState>))]
public enum PostgresState
{
    /// <summary>Not known yet, or no data directory.</summary>
    Uninitialized,
    /// <summary><c>initializing new cluster</c></summary>
    Initializing,
    /// <summary><c>initdb failed</c></summary>
    InitdbFailed,
    /// <summary><c>running custom bootstrap script</c></summary>
    CustomBootstrap,
    /// <summary><c>custom bootstrap failed</c></summary>
    CustomBootstrapFailed,
    /// <summary><c>creating replica</c></summary>
    CreatingReplica,
    /// <summary><c>running</c></summary>
    Running,
    /// <summary><c>starting</c></summary>
    Starting,
    /// <summary><c>starting after custom bootstrap</c></summary>
    BootstrapStarting,
    /// <summary><c>start failed</c></summary>
    StartFailed,
    /// <summary><c>restarting</c></summary>
    Restarting,
    /// <summary><c>restart failed</c></summary>
    RestartFailed,
    /// <summary><c>stopping</c></summary>
    Stopping,
    /// <summary><c>stopped</c></summary>
    Stopped,
    /// <summary><c>stop failed</c></summary>
    StopFailed,
    /// <summary><c>crashed</c></summary>
    Crashed,
}

/// <summary>Roles of PostgreSQL.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PostgresRole>))]
public enum PostgresRole
{
    /// <summary>Not known, or no data directory.</summary>
    Uninitialized,
    /// <summary>A standby.</summary>
    Replica,
    /// <summary>Writable.</summary>
    Primary,
    /// <summary>Leader of a standby cluster.</summary>
    StandbyLeader,
}
