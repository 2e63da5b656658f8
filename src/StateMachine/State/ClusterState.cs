using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.State;

/// <summary>
/// Everything the cluster agreed on. Immutable; produced only by <see cref="StateMachine.Apply.ClusterStateMachine.Apply"/>, so that the same log
/// gives the same state, byte for byte, on every node.
/// </summary>
public sealed record ClusterState
{
    /// <summary>The state before the first command.</summary>
    public static ClusterState Empty { get; } = new();

    /// <summary>Feature level in force; commands above it are refused everywhere alike.</summary>
    public int FeatureLevel { get; init; } = 1;
    /// <summary>Generation of the Raft group; raised by <c>force-new-cluster</c>.</summary>
    public uint Generation { get; init; } = 1;
    /// <summary>Log index of the last applied command.</summary>
    public long AppliedIndex { get; init; }
    /// <summary>Where the cluster is in its lifecycle.</summary>
    public Leadership Leadership { get; init; } = new Uninitialized();
    /// <summary>Database system identifier of the cluster; 0 before initialization. The value of Patroni's <c>initialize</c> key.</summary>
    public ulong SystemIdentifier { get; init; }
    /// <summary>Dynamic configuration exactly as users wrote it.</summary>
    public ConfigDocument Config { get; init; } = new("{}", 0);
    /// <summary>Known nodes with PostgreSQL, by name.</summary>
    public ImmutableSortedDictionary<NodeName, Member> Members { get; init; } = ImmutableSortedDictionary<NodeName, Member>.Empty;
    /// <summary>Registered voters and non-voters, by name.</summary>
    public ImmutableSortedDictionary<NodeName, Peer> Peers { get; init; } = ImmutableSortedDictionary<NodeName, Peer>.Empty;
    /// <summary>A requested switchover or failover; none when nothing is requested.</summary>
    [JsonPropertyName("failover")] public HandoverRequest? Handover { get; init; }
    /// <summary>The synchronous set.</summary>
    public SyncState Sync { get; init; } = SyncState.None;
    /// <summary>Topology of failsafe mode: member name to API URL.</summary>
    public ImmutableSortedDictionary<NodeName, string> FailsafeTopology { get; init; } = ImmutableSortedDictionary<NodeName, string>.Empty;
    /// <summary>Log index of the last change of <see cref="FailsafeTopology"/>; 0 before the first.</summary>
    public long FailsafeVersion { get; init; }
    /// <summary>
    /// Slots that the cluster has made and needs no more: of removed members, and former entries of <c>slots</c>; the newest 100. What keeps WAL under such a
    /// name on any node is dropped. Null when there is none, and left out of snapshots then, which programs of lower feature levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<string>? FormerSlots { get; init; }
    /// <summary>
    /// Whom the cluster follows outside of it; null for nobody, which is the rule, and left out of snapshots then, which programs of lower feature levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Following? Following { get; init; }
    /// <summary>
    /// Permanent logical slots that a primary has had, as long as the configuration asks for them: one of these that is missing was lost, and is not made
    /// anew. Null when there is none, and left out of snapshots then, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<string>? Feeds { get; init; }
    /// <summary>
    /// The dynamic configurations of the past and the present one, oldest first: the newest <see cref="Limits.ConfigVersionCapacity"/>. Null
    /// before the first change, and left out of snapshots then, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<ConfigVersion>? ConfigVersions { get; init; }
    /// <summary>Clients that wait in their poolers for a switchover; null when none do, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ClientHold? HeldClients { get; init; }
    /// <summary>
    /// Promotions of clusters that were removed while this group stayed, oldest first, the newest 1,000: data directories outlive the removal, and the marks in
    /// them name these. Null when there is none, and left out of snapshots then, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<Promotion>? FormerLineage { get; init; }
    /// <summary>
    /// The election winners since the last recorded promotion, oldest first, and that promotion's own until its checkpoint. Only they explain a timeline above
    /// the recorded one. Null when there is none, and left out of snapshots then, as above.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<PendingPromotion>? PendingPromotions { get; init; }

    /// <summary>The newest operations, oldest first. Null before the first, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<Operation>? Operations { get; init; }

    /// <summary>The latest committed major upgrade. Null before the first, and left out of snapshots then, as above.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public MajorUpgrade? Upgrade { get; init; }

    /// <summary>The join tokens, oldest first; null before the first one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<IssuedToken>? JoinTokens { get; init; }

    /// <summary>The unarchived WAL; null unless <c>archive_mode</c> is <c>on</c>, and below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ArchiveState? Archive { get; init; }

    /// <summary>The recent backups; null without a backup tool, and below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public BackupState? Backups { get; init; }

    /// <summary>The hosts on which <c>proxy setup</c> has run; null if there is none, and below feature level 9.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableArray<ProxyHost>? Proxies { get; init; }

    /// <summary>The problems of the witnesses; null if there is none, and below feature level 9.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ImmutableSortedDictionary<NodeName, ProblemList>? WitnessProblems { get; init; }

    /// <summary>Whether an operator moved the leader to a site other than <c>preferred_site</c>. Never set below feature level 8.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsPlacedByOperator { get; init; }

    /// <summary>Null below feature level 11. Rules read <see cref="Evidence"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ClusterEvidence? StoredEvidence { get; init; }

    /// <summary>Switches of timeline, oldest first, bounded by <c>max_timelines_history</c> when it is set.</summary>
    public ImmutableArray<HistoryEntry> History { get; init; } = [];
    /// <summary>Every promotion recorded, oldest first, the newest 1,000.</summary>
    public ImmutableArray<Promotion> Lineage { get; init; } = [];
    /// <summary>Significant events, oldest first, the newest 1,000. They are for operators; rules read <see cref="Evidence"/>.</summary>
    public ImmutableArray<EventRecord> Events { get; init; } = [];
    /// <summary>Number of significant events ever recorded; the id of the newest.</summary>
    public long EventCount { get; init; }
    /// <summary>Outcomes of recent proposals, by proposer, for deduplication.</summary>
    public ImmutableSortedDictionary<ulong, ProposerWindow> Proposers { get; init; } = ImmutableSortedDictionary<ulong, ProposerWindow>.Empty;

    /// <summary>The lease, when somebody holds leadership.</summary>
    [JsonIgnore] public LeaderLease? Lease => Leadership.HeldLease;

    /// <summary>The holder of leadership, or null.</summary>
    [JsonIgnore] public NodeName? Leader => Leadership.HeldLease?.Holder;

    /// <summary>Whether the leader of a stopped cluster has not renewed its lease since <c>start-cluster</c>.</summary>
    [JsonIgnore] public bool AwaitsParkedLeader => Lease is { IsParked: true } && !Settings.ClusterStopped;

    /// <summary>The running operation, or null.</summary>
    [JsonIgnore] public Operation? Operation => Operations is [.., { Status: OperationStatus.Running } running] ? running : null;

    /// <summary>Whether the running operation keeps the primary stopped, or is about to.</summary>
    [JsonIgnore] public bool HoldsPrimary => Operation?.Step.Tasks.Any(static task => task.HoldsPrimary) == true;

    /// <summary>Whether the running operation replaces the data of the present standby leader.</summary>
    [JsonIgnore]
    public bool RebuildsLeader =>
        IsStandbyCluster && Leader is { } leader && Operation is { Kind: Operation.Rebuild } running
        && running.Step.TaskOf(leader) is { Kind: TaskKind.Reclone };

    /// <summary>The open election, or null.</summary>
    [JsonIgnore] public Vacancy? Vacancy => (Leadership as Vacant)?.Vacancy;

    /// <summary>The member that has the turn to remove its data and be cloned again, or null.</summary>
    [JsonIgnore] public Member? Recloning => Members.Values.FirstOrDefault(static member => member.Reclones is not null);

    /// <summary>Whether nodes may act at this feature level.</summary>
    [JsonIgnore] public bool HasActiveLevel => FeatureLevel >= FeatureLevels.OldestActiveLevel;

    /// <summary>The newest recorded promotion, or null.</summary>
    [JsonIgnore] public Promotion? LatestPromotion => Lineage.IsEmpty ? null : Lineage[^1];

    /// <summary>The log index of that promotion, or of the major upgrade that has emptied the lineage; otherwise 0.</summary>
    internal long PromotionIndex => LatestPromotion?.Index ?? Upgrade?.Id ?? 0;

    /// <summary>The facts of the past on which rules decide, at any feature level.</summary>
    [JsonIgnore] public ClusterEvidence Evidence => StoredEvidence ?? Level10Adapter.EvidenceIn(Events);

    /// <summary>Whether the cluster follows a primary outside of it now: nothing of it may be writable.</summary>
    [JsonIgnore] public bool IsStandbyCluster => Following is { HasBegun: true };

    /// <summary>
    /// The configuration that holds, as a typed view; parsed once per version. Until a primary that is to be demoted has stopped it is the one of a cluster
    /// that follows nobody: commits wait for the same standbys, and consumers keep their slots.
    /// </summary>
    [JsonIgnore] public DynamicConfiguration Settings => Following is { HasBegun: false } ? Config.OwnSettings : Config.Settings;

    /// <summary>Whether a promotion under that epoch was ever recorded, of this cluster or of one that was removed.</summary>
    /// <param name="epoch">The leadership.</param>
    /// <param name="above">Only promotions to a timeline above this one count.</param>
    public bool RecordsPromotion(Epoch epoch, TimelineId above = default)
    {
        foreach (Promotion promotion in Lineage)
            if (promotion.Epoch == epoch && promotion.Timeline > above) return true;
        foreach (Promotion promotion in FormerLineage ?? [])
            if (promotion.Epoch == epoch && promotion.Timeline > above) return true;
        return false;
    }

    /// <summary>
    /// Whether <see cref="Evidence"/> has every leader change since an epoch began. If not, a rule must assume that a
    /// missing change endangers the data.
    /// </summary>
    public bool KnowsChangesAfter(Epoch epoch)
    {
        if (Evidence.ForgottenUpTo == 0) return true;
        // Only the oldest changes are forgotten. The first that remains tells in which epoch the complete part begins.
        foreach (LeaderChange change in Evidence.Changes)
        {
            Epoch? first = change switch
            {
                WonElection won => won.Epoch,
                OpenedVacancy { FormerEpoch.IsKnown: true } vacancy => vacancy.FormerEpoch,
                LeftRemote left => Lineage.LastOrDefault(promotion => promotion.Epoch < left.Epoch)?.Epoch ?? left.Epoch,
                _ => null,
            };
            if (first is not null) return first <= epoch;
        }
        return Lease?.Epoch <= epoch;
    }

    /// <summary>
    /// The cluster's timeline history. <see cref="Lineage"/> takes precedence over <see cref="History"/>. A winner may
    /// have added switch points of the recorded timeline and of later ones, before its promotion is recorded.
    /// </summary>
    internal TimelineHistory Timelines
    {
        get
        {
            IEnumerable<TimelineFork> forks = Lineage.Select(static promotion => new TimelineFork(promotion.ParentTimeline, promotion.ForkLsn))
                .Concat(History.Select(static entry => new TimelineFork(entry.Timeline, entry.SwitchLsn)));
            TimelineId newest = LatestPromotion?.Timeline ?? default;
            TimelineHistory history = new(newest, [.. forks.DistinctBy(static fork => fork.Timeline).OrderBy(static fork => fork.Timeline)])
            { TruncatedAt = History.FirstOrDefault()?.Timeline ?? newest };
            return AtLevel(Lineage.IsEmpty ? history with { End = null } : history);
        }
    }

    /// <summary>
    /// A history as this feature level compares it. Nodes must compare like <c>Apply</c>, because a member checks its
    /// WAL files only if its answer in an election counts as a vote.
    /// </summary>
    internal TimelineHistory AtLevel(TimelineHistory history) =>
        history with { IsLiteral = FeatureLevel < FeatureLevels.RestoredHistoryLevel };

    /// <summary>Where the cluster's history left a timeline; null if the Raft log does not know.</summary>
    public Lsn? SwitchPointOf(TimelineId timeline) => Timelines.SwitchPointOf(timeline);

    /// <summary>The last primary, while an operator has to choose between its restored data and the other members' data; otherwise null.</summary>
    [JsonIgnore]
    public Member? Restored =>
        Leadership is not Elected && LatestPromotion is { } latest && Members.GetValueOrDefault(latest.Node) is { IsRestored: true } member
            ? member
            : null;

    /// <summary>Whether the running operation keeps clients and synchronous commits away from a replica.</summary>
    public bool IsDrained(NodeName node) => Operation?.Step is { Drains: true } step && step.Node == node && Leader != node;

    /// <summary>Whether a switchover, or an operation's restart or stop of the primary, is requested under that Raft log index.</summary>
    public bool InterruptsPrimary(long requestIndex) => Handover?.RequestIndex == requestIndex || (Operation?.Id == requestIndex && HoldsPrimary)
        || Operation?.Step.Tasks.Any(task => task is { Kind: TaskKind.RestartLeader, IsOpen: true } && task.Index == requestIndex) == true;

    /// <summary>Whether a member last reported data that an unfinished rebuild has yet to replace.</summary>
    public bool AwaitsRebuild(NodeName node) =>
        Following?.Discarded is { } old && Members.TryGetValue(node, out Member? member) && old.Contains(new(node, member.Report.Incarnation));

    /// <summary>Whether a node is registered as a non-voter.</summary>
    public bool IsNonVoter(NodeName node) => Peers.TryGetValue(node, out Peer? peer) && peer.IsNonVoter;

    /// <summary>Whether the history tells of the fence of that time.</summary>
    public bool RecordsFence(NodeName node, long atUnixMs)
    {
        for (int i = Events.Length - 1; i >= 0; i--)
            if (Events[i].Event is GuardFenced known && known.Node == node && known.Fence.AtUnixMs == atUnixMs) return true;
        return false;
    }
}

/// <summary>Dynamic configuration and its version.</summary>
/// <param name="Json">One line of JSON, exactly what users wrote after merging.</param>
/// <param name="Version">Log index of the last change; 0 before the first.</param>
public sealed record ConfigDocument(string Json, long Version)
{
    private DynamicConfiguration? settings, own;

    /// <summary>Typed view with defaults filled in.</summary>
    [JsonIgnore] public DynamicConfiguration Settings => settings ??= DynamicConfiguration.ReadAccepted(Json);

    /// <summary>The same without the section <c>standby_cluster</c>.</summary>
    [JsonIgnore]
    public DynamicConfiguration OwnSettings =>
        own ??= DynamicConfiguration.ReadAccepted(DynamicConfiguration.Patch(Json, """{"standby_cluster":null}""") ?? Json);
}

/// <summary>A dynamic configuration that was in force, or is.</summary>
/// <param name="Version">Log index of the change that led to it.</param>
/// <param name="UnixMs">When, in Unix milliseconds by the proposer's clock; 0 when it is not known.</param>
/// <param name="Json">The whole configuration, without passwords.</param>
public sealed record ConfigVersion(long Version, long UnixMs, string Json)
{
    /// <summary>Who changed it; null when nobody said.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Requester? By { get; init; }
}

/// <summary>A requested switchover or failover; Patroni's <c>failover</c> key.</summary>
/// <param name="Kind">Which of the two.</param>
/// <param name="Leader">The leader that the request names, or null.</param>
/// <param name="Candidate">The node to promote, or null for the best.</param>
/// <param name="ScheduledAtUnixMs">When, in Unix milliseconds; null for at once.</param>
/// <param name="ScheduledAtText">The time as the operator wrote it (ISO 8601 with offset); null for at once.</param>
/// <param name="RequestIndex">Log index of the request; its identity.</param>
public sealed record HandoverRequest(
    HandoverKind Kind, NodeName? Leader, NodeName? Candidate, long? ScheduledAtUnixMs, string? ScheduledAtText, long RequestIndex)
{
    /// <summary>
    /// Whether a node outside of the synchronous set may lead, with what it has. Left out of snapshots when it is not so, which programs of lower feature
    /// levels read.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool AcceptsDataLoss { get; init; }

    /// <summary>Whether the time has come.</summary>
    /// <param name="unixNowMs">Wall clock in Unix milliseconds.</param>
    public bool IsDue(long unixNowMs) => ScheduledAtUnixMs is not { } at || unixNowMs >= at;
}

/// <summary>Kinds of requests to move leadership.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HandoverKind>))]
public enum HandoverKind
{
    /// <summary>From a healthy leader.</summary>
    Switchover,
    /// <summary>To a named candidate, with or without a leader.</summary>
    Failover,
}

/// <summary>The synchronous set: who may hold every acknowledged commit.</summary>
/// <param name="Leader">The primary this set belongs to; null when synchronous mode is off.</param>
/// <param name="Standbys">Synchronous standbys with the life of their data directory, sorted by name.</param>
/// <param name="Quorum">How many further nodes an election needs in quorum mode; 0 otherwise.</param>
/// <param name="Version">Log index of the last change.</param>
public sealed record SyncState(NodeName? Leader, ImmutableArray<SyncMember> Standbys, int Quorum, long Version)
{
    /// <summary>Synchronous mode is off.</summary>
    public static SyncState None { get; } = new(null, [], 0, 0);

    /// <summary>The life of the leader's data directory: the leader's name with other data holds nothing.</summary>
    public Incarnation LeaderIncarnation { get; init; }

    /// <summary>Whether a node with this life of its data may hold every acknowledged commit: the leader, or a standby of the set.</summary>
    public bool Covers(NodeName node, Incarnation incarnation) =>
        (node == Leader && incarnation == LeaderIncarnation) || Contains(node, incarnation);

    /// <summary>The standbys under another leader. The present leader has every acknowledged commit, and joins them.</summary>
    internal ImmutableArray<SyncMember> StandbysUnder(NodeName leader) =>
    [
        .. Standbys.Where(member => member.Node != leader).Append(new(Leader!.Value, LeaderIncarnation))
            .OrderBy(static member => member.Node),
    ];

    /// <summary>Names under which every commit keeps the promise of this set. Without a promise, they block commits.</summary>
    public SyncNames CoveringNames() => Standbys.Length > Quorum
        ? new([.. Standbys.Select(static member => member.Node)], Standbys.Length - Quorum)
        : SyncNames.Blocked;

    /// <summary>Whether a node with this life of its data is a standby of the set.</summary>
    public bool Contains(NodeName node, Incarnation incarnation)
    {
        foreach (SyncMember member in Standbys)
            if (member.Node == node && member.Incarnation == incarnation) return true;
        return false;
    }
}

/// <summary>A member of the synchronous set.</summary>
/// <param name="Node">Its name.</param>
/// <param name="Incarnation">The life of its data directory that was synchronous.</param>
public sealed record SyncMember(NodeName Node, Incarnation Incarnation);

/// <summary>A switch of timeline; a row of <c>GET /history</c>.</summary>
/// <param name="Timeline">The timeline that was left.</param>
/// <param name="SwitchLsn">Where it was left.</param>
/// <param name="Reason">PostgreSQL's reason from the history file.</param>
/// <param name="UnixMs">When, in Unix milliseconds by the proposer's clock.</param>
/// <param name="NewLeader">Who was promoted.</param>
public sealed record HistoryEntry(TimelineId Timeline, Lsn SwitchLsn, string Reason, long UnixMs, NodeName NewLeader);

/// <summary>A proposer's recent outcomes.</summary>
/// <param name="LastIndex">Log index of its newest command; the longest unused proposer is dropped first.</param>
/// <param name="Highest">Its highest sequence seen.</param>
/// <param name="Outcomes">Outcomes by sequence, the newest ones.</param>
public sealed record ProposerWindow(long LastIndex, ulong Highest, ImmutableSortedDictionary<ulong, Outcome> Outcomes);
