using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Every event as one English sentence in the past tense without a full stop, with the numbers that it carries.</summary>
public static class EventSentences
{
    /// <summary>The sentence.</summary>
    /// <exception cref="InvalidOperationException">The event is of a kind without a sentence; a test walks all kinds.</exception>
    public static string Of(ClusterEvent happened) => happened switch
    {
        InitializationClaimed e => $"{e.Node} started to bootstrap the cluster{(e.HasData ? " from its existing data" : "")}",
        InitializationAbandoned e => $"the bootstrap on {e.Node} {(e.Expired ? "timed out" : "was abandoned")}: {e.Reason}",
        InitializationCompleted e => $"{e.Node} initialized the cluster with system identifier {e.SystemIdentifier}",
        VacancyOpened e => Opened(e),
        NodeStood e => $"{e.Node} became a candidate: timeline {e.Timeline}, WAL up to {e.EndOfWal}, failover_priority {e.FailoverPriority}",
        NodeDeclined e => $"{e.Node} declined to be a candidate: {e.Reason}",
        NodeWithdrew e => $"{e.Node} withdrew from the leader election: {e.Reason}",
        ElectionFruitless e => Fruitless(e),
        LeaderElected { Vacancy.Index: 0 } e => $"{e.Winner} became leader of the new cluster (epoch {e.Epoch})",
        LeaderElected e => $"{e.Winner} was elected leader (epoch {e.Epoch}): {WinningRule.Of(e.Winner, e.Candidates).Sentence}",
        LeaseBoundChanged e => e.Unbounded
            ? $"the lease of {e.Holder} became non-expiring, because the cluster was paused or stopped"
            : $"the lease of {e.Holder} returned to its normal ttl",
        LeaderPromoted { Promotion: var p } => p.ParentTimeline.IsKnown
            ? $"{p.Node} became primary on timeline {p.Timeline}, which forked from timeline {p.ParentTimeline} at {p.ForkLsn}"
            : $"{p.Node} became primary on timeline {p.Timeline}",
        LeaderCheckpointed e => $"{e.Node} wrote its first checkpoint as primary, at {e.CheckpointLsn}, and became usable as a source for pg_rewind",
        FollowingBegan e =>
            $"{e.Node} was demoted, and the cluster became a standby cluster; its own WAL ended on timeline {e.Timeline} with the shutdown checkpoint "
                + $"at {e.ShutdownLsn}",
        FollowingEnded e => $"the promotion of the standby cluster started on {e.Leader} (epoch {e.Epoch})",
        StandbyLeaderFollowed { Promotion: var p } => $"{p.Node} became standby leader on timeline {p.Timeline}",
        UpgradeCommitted e => $"the upgrade from PostgreSQL {e.From} to {e.To} was committed, with the new system identifier {e.SystemIdentifier}"
            + (e.Reserve is { } reserve ? $"; {reserve} is the reserve" : ""),
        UpgradeRolledBack e => $"the cluster was rolled back to PostgreSQL {e.Major}, and continues with the data of {e.Reserve}",
        UpgradeFinished e => $"the upgrade was finished on PostgreSQL {e.Major}; the members delete the data of the other version",
        ClientsHeld e => $"{e.Node} began to pause clients in {(e.Poolers.Length == 1 ? "the pooler" : "the poolers")} "
            + $"{string.Join(", ", e.Poolers)} before stopping PostgreSQL",
        ClientsResumed e => $"{e.Node} resumed the paused pooler clients",
        MemberJoined e => e.AfterSilence ? $"{e.Node} resumed reporting" : $"{e.Node} reported for the first time",
        MemberChanged e => Changed(e),
        MemberWentSilent e => $"{e.Node} stopped reporting",
        MemberSlotReleased e =>
            $"the replication slot for {e.Node} was released, because {e.Node} did not report for {SettingHints.Seconds(e.KeptMs)} s (member_slots_ttl)",
        SlotEnded e => $"replication slot {e.Slot} of {e.Node} {FateOf(e.Fate)}",
        StandbyPledged e =>
            $"{e.Node} lost contact with {e.Holder} and disconnected ({e.Pledged} of {e.Needed} synchronous standbys needed for a fast failover)",
        PledgesWithdrawn e => $"the fast failover was cancelled: {e.Node} reported that the primary (epoch {e.Epoch}) was still running",
        ConfigChanged e => $"the dynamic configuration was changed to version {e.Version}: " + e.Changes switch
        {
            null => e.Json,
            [] => "no value differs",
            { } changes => string.Join("; ", changes),
        },
        HandoverRequested { Request: var r } => Requested(r),
        HandoverCleared e => $"the switchover or failover request was closed: {e.Reason}",
        RestartScheduled e => $"a restart of {e.Node} was scheduled for {e.Restart.AtText}",
        RestartCleared e => $"the scheduled restart of {e.Node} was cleared: {e.Reason}",
        OperationStarted e => $"operation {e.Operation} ({e.Kind}) started with the step {e.Step}{(e.Node is { } node ? $" on {node}" : "")}",
        OperationAdvanced e => $"operation {e.Operation} ({e.Kind}) began the step {e.Step}{(e.Node is { } node ? $" on {node}" : "")}",
        OperationEnded e => $"operation {e.Operation} ({e.Kind}) {(e.Status == OperationStatus.Cancelled ? "was " : "")}{e.Status.ToString().ToLowerInvariant()}: "
            + e.Reason.TrimEnd('.'),
        SyncStateChanged e => SetChanged(e),
        CommitsBlocked e => $"commits on {e.Node} became blocked at {TimeText.Utc(e.SinceUnixMs)}, because no synchronous standby was available; "
            + $"to unblock commits, start a standby or run '{StrictRules.ContinueAlone}'",
        CommitsUnblocked e => $"commits on {e.Node} resumed after waiting {Seconds(e.WaitedMs)} for a synchronous standby",
        FailsafeTopologyChanged e => $"the failsafe topology was changed to: {Names(e.Members)}",
        PeerRegistered { Peer: var p } =>
            $"{p.Name} at {p.RaftAddress} was registered as a {(p.Kind == PeerKind.Witness ? "witness" : p.IsNonVoter ? "non-voter" : "node with PostgreSQL")}",
        PeerRemoved e => $"{e.Node} was removed from the cluster",
        FeatureLevelRaised e => $"the feature level was raised to {e.Level}",
        GenerationRaised e => $"an operator re-created the Raft group (generation {e.Generation}): {e.Reason}",
        GuardFenced { Fence: var f } e =>
            $"automatic fencing on {e.Node} killed {f.Killed} PostgreSQL processes (epoch {f.Epoch}): {f.Reason}; all were signalled within "
            + $"{Seconds(f.SignalledMs)}, "
            + (f.Left > 0 ? $"{f.Left} had not exited after {Seconds(f.ElapsedMs)}" : $"all had exited after {Seconds(f.ElapsedMs)}"),
        WalDiscarded e => Discarded(e.Node, e.Wal),
        SubscriptionAltered e => $"{e.Node} set synchronous_commit = on for the subscription {e.Subscription} "
            + $"in database {e.Database} (manage_subscriptions)",
        WalGapFound e =>
            $"{e.Node} was elected with WAL up to {e.Gap.Elected.End.Lsn}, but its complete records ended at {e.Gap.Found}"
            + (e.Gap.Elected.IsPromised ? $", so {e.Node} did not become the primary" : ""),
        NodeModeSet { Mode: NodeMode.Fence } e => e.Order.After($"{e.Node} was manually fenced"),
        NodeModeSet e => e.Order.After($"{e.Node} was put into node maintenance"),
        NodeModeEnded e => $"the {(e.Mode == NodeMode.Fence ? "manual fence" : "node maintenance")} of {e.Node} {(e.Expired ? "expired" : "ended")}",
        JoinTokenIssued e => $"a join token for {e.Uses} {(e.Uses == 1 ? "node" : "nodes")} was issued, valid until {TimeText.Utc(e.ExpiresUnixMs)}",
        ProxyChanged e => $"the proxy at {e.Address} was {(e.Removed ? "removed" : "configured")}",
        JoinTokenUsed e => $"{e.Node} used a join token; uses left: {e.UsesLeft}",
        BackupEnded e => $"the {e.Run.Describe()}",
        RequestNoted e => $"{e.Node} received {e.Request} and responded with HTTP {e.Status}",
        ClusterWiped e => $"the cluster was removed: {e.Reason}",
        _ => throw new InvalidOperationException($"{happened.GetType().Name} has no sentence."),
    };

    /// <summary>Names with commas, or "none".</summary>
    internal static string Names(IEnumerable<NodeName> names)
    {
        string text = string.Join(", ", names);
        return text.Length == 0 ? "none" : text;
    }

    /// <summary>Milliseconds as seconds with three digits: <c>5.011 s</c>.</summary>
    internal static string Seconds(long ms) => (ms / 1000m).ToString("0.000", CultureInfo.InvariantCulture) + " s";

    private static string Discarded(NodeName node, DiscardedWal wal)
    {
        static string Time(long unixMs) => TimeText.UtcWithMilliseconds(unixMs);
        string commits = wal.Commits switch
        {
            < 0 => "an unknown number of commit records",
            0 => "no commit record",
            1 => $"1 commit record, from {Time(wal.FirstCommitUnixMs)}",
            _ => $"{wal.Commits} commit records, from {Time(wal.FirstCommitUnixMs)} to {Time(wal.LastCommitUnixMs)}",
        };
        return $"{node} discarded its WAL{(wal.ForkLsn.IsValid ? $" after {wal.ForkLsn} on timeline {wal.Timeline}" : "")}, which held {commits}"
            + (wal.Problem.Length > 0 ? $"; {wal.Problem}" : "")
            + (wal.Command.Length > 0 ? $"; on {node}, `{wal.Command}` shows the saved records" : "");
    }

    private static string SetChanged(SyncStateChanged e)
    {
        if (e.Sync.Leader is not { } leader) return "synchronous mode ended";
        string quorum = e.Sync.Quorum > 0 ? $", quorum {e.Sync.Quorum}" : "";
        string set = e.Sync.Standbys.IsEmpty ? $"{leader} was left without a synchronous standby, so no replica was eligible for automatic failover"
            : $"the synchronous standbys of {leader} were set to {Names(e.Sync.Standbys.Select(static m => m.Node))}{quorum}";
        // With a quorum the set only promises that enough of its members have every commit.
        string has = e.Sync.Quorum == 0 ? " with every acknowledged commit" : "";
        return string.Join("; ", [set, .. (e.Left ?? []).Select(static left => $"{left.Node} left the set: {ReasonOf(left.Reason)}"),
            .. (e.Entered ?? []).Select(node => $"{node} entered the set{has}")]);
    }

    private static string ReasonOf(SyncReason reason) => reason switch
    {
        SyncReason.Replaced => "another standby was preferred, or fewer standbys were needed",
        SyncReason.Disconnected => "not streaming from the primary",
        SyncReason.Stalled => "stopped acknowledging WAL",
        SyncReason.Lagging => "replication lag exceeded maximum_lag_on_syncnode",
        SyncReason.NoSync => "about to restart or stop, or tagged nosync",
        SyncReason.Silent => "its agent stopped reporting",
        SyncReason.Stopped => "PostgreSQL was not running as a standby",
        SyncReason.Maintenance => "put into node maintenance",
        SyncReason.Drained => "drained for a rolling restart",
        SyncReason.Fenced => "manually fenced",
        SyncReason.Site => "not in a site that synchronous_cross_site chooses",
        SyncReason.CannotLead => "replaced by a standby that was eligible for failover",
        SyncReason.AmbiguousName => "several connections used its name as application_name",
        SyncReason.ForeignConnection => "another server or tool confirmed WAL under its name",
        SyncReason.UncheckedConnection => "its agent did not show that the connection with its name was its own",
        SyncReason.OtherData => "its data directory was replaced or unreadable",
        SyncReason.NotAwaited => "not required by synchronous_standby_names",
        SyncReason.Promotion => "not yet streaming from the new primary",
        SyncReason.Removed => "removed from the cluster",
        _ => throw new InvalidOperationException($"{reason} has no sentence."),
    };

    private static string FateOf(SlotFate fate) => fate switch
    {
        SlotFate.Dropped => "was dropped",
        SlotFate.Lost => "was lost: PostgreSQL removed WAL that its consumer had not fetched (max_slot_wal_keep_size)",
        SlotFate.Unproven =>
            "may have been behind its consumer, or not yet verified, at the promotion: the consumer may get an error, miss changes, or have discarded changes",
        SlotFate.Abandoned => "had no consumer when the cluster was demoted: the other cluster cannot provide its unread changes",
        SlotFate.Restarted => "begins at the promotion of this standby cluster: the consumer misses any change that it did not read from the remote cluster",
        _ => "was dropped, because the slot was inactive and its retained WAL would have filled the disk",
    };

    private static string Opened(VacancyOpened e)
    {
        string noticed = e.NoticedBy is { } by && by != e.FormerHolder ? $"; detected by {by}" : "";
        string only = e.Candidate is { } candidate ? $"; the preferred candidate was {candidate}" : "";
        string end = e.ShutdownLsn.IsValid ? $"; PostgreSQL stopped cleanly with its shutdown checkpoint at {e.ShutdownLsn}" : "";
        return $"a leader election started: {e.Detail}{end}{noticed}{only}";
    }

    private static string Fruitless(ElectionFruitless e)
    {
        string refusals = string.Join("; ", e.Refusals.Select(static verdict => $"{verdict.Node}: {verdict.Reason}"));
        string open = e.NarrowingLapsed is { } only ? $"; the election was opened to candidates other than {only}" : "";
        return $"the leader election found no eligible candidate ({(refusals.Length == 0 ? "no member responded" : refusals)}){open}";
    }

    private static string Changed(MemberChanged e)
    {
        string timeline = e.Timeline.IsKnown ? $" on timeline {e.Timeline}" : "";
        string replication = e.Replication.Length > 0 ? $", {e.Replication}" : "";
        string note = e.Note.Length > 0 ? $": {e.Note}" : "";
        // A server that is not running has the role of its data directory. Calling an old leader "primary" would read as split brain.
        string role = e.Role == PostgresRole.Primary && e.State != PostgresState.Running
            ? "with a data directory last used as primary"
            : $"role {Words(e.Role.ToString())}";
        return $"{e.Node} reported state {Words(e.State.ToString())}, {role}{timeline}{replication}{note}";
    }

    private static string Requested(HandoverRequest r)
    {
        string from = r.Leader is { } leader ? $" from {leader}" : "";
        string to = r.Candidate is { } candidate ? $" to {candidate}" : "";
        string at = r.ScheduledAtText is { } time ? $" at {time}" : "";
        return $"a {r.Kind.ToString().ToLowerInvariant()}{from}{to} was requested{at}{(r.AcceptsDataLoss ? ", accepting the loss of acknowledged commits" : "")}";
    }

    /// <summary>Words of a name in the code: "creating replica" of CreatingReplica.</summary>
    internal static string Words(string name) => NameText.Words(name);
}
