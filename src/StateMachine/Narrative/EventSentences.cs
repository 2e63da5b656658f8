using System.Globalization;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Events;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Every event as one English sentence without a full stop, with the numbers that it carries.</summary>
public static class EventSentences
{
    /// <summary>The sentence.</summary>
    /// <exception cref="InvalidOperationException">The event is of a kind without a sentence; a test walks all kinds.</exception>
    public static string Of(ClusterEvent happened) => happened switch
    {
        InitializationClaimed e => $"{e.Node} claimed to initialize the cluster{(e.HasData ? " from the data that it has" : "")}",
        InitializationAbandoned e => $"the claim of {e.Node} to initialize the cluster {(e.Expired ? "expired" : "was given back")}: {e.Reason}",
        InitializationCompleted e => $"{e.Node} initialized the cluster with system identifier {e.SystemIdentifier}",
        VacancyOpened e => Opened(e),
        NodeStood e => $"{e.Node} stood for election: timeline {e.Timeline}, WAL to {e.EndOfWal}, failover_priority {e.FailoverPriority}",
        NodeDeclined e => $"{e.Node} declined to stand: {e.Reason}",
        NodeWithdrew e => $"{e.Node} withdrew from the election: {e.Reason}",
        ElectionFruitless e => Fruitless(e),
        LeaderElected { Vacancy.Index: 0 } e => $"{e.Winner} became leader of the new cluster under epoch {e.Epoch}",
        LeaderElected e => $"{e.Winner} was elected leader under epoch {e.Epoch}: {WinningRule.Of(e.Winner, e.Candidates).Sentence}",
        LeaseBoundChanged e => e.Unbounded
            ? $"the lease of {e.Holder} needs no renewals from now on (pause)"
            : $"the lease of {e.Holder} must be renewed again",
        LeaderPromoted { Promotion: var p } => p.ParentTimeline.IsKnown
            ? $"{p.Node} became primary on timeline {p.Timeline}, which left timeline {p.ParentTimeline} at {p.ForkLsn}"
            : $"{p.Node} became primary on timeline {p.Timeline}",
        LeaderCheckpointed e => $"{e.Node} wrote its first checkpoint as primary, at {e.CheckpointLsn}; pg_rewind may use it from now on",
        FollowingBegan e =>
            $"{e.Node} was demoted, and the cluster follows a primary outside of it; its own WAL ends on timeline {e.Timeline} with the shutdown checkpoint "
                + $"at {e.ShutdownLsn}",
        FollowingEnded e => $"the cluster follows nobody outside of it any more: {e.Leader} is promoted under epoch {e.Epoch}",
        StandbyLeaderFollowed { Promotion: var p } => $"{p.Node} leads the standby cluster on timeline {p.Timeline}",
        ClientsHeld e => $"{e.Node} is about to stop: clients wait in {(e.Poolers.Length == 1 ? "the pooler" : "the poolers")} {string.Join(", ", e.Poolers)}",
        ClientsResumed e => $"clients go on, told by {e.Node}",
        MemberJoined e => e.AfterSilence ? $"{e.Node} reports again" : $"{e.Node} reported for the first time",
        MemberChanged e => Changed(e),
        MemberWentSilent e => $"{e.Node} stopped reporting",
        MemberSlotReleased e => $"no WAL is kept for {e.Node} any more: it did not report for {SettingHints.Seconds(e.KeptMs)} s (member_slots_ttl)",
        SlotEnded e => $"replication slot {e.Slot} of {e.Node} {FateOf(e.Fate)}",
        StandbyPledged e => $"{e.Node} finds {e.Holder} gone and has disconnected from it: {e.Pledged} of {e.Needed} synchronous standbys that must",
        PledgesWithdrawn e => $"the primary of epoch {e.Epoch} is there after all, says {e.Node}: its synchronous standbys follow it again",
        ConfigChanged e => $"the dynamic configuration was changed to version {e.Version}: {e.Json}",
        HandoverRequested { Request: var r } => Requested(r),
        HandoverCleared e => $"the request for a switchover or failover ended: {e.Reason}",
        RestartScheduled e => $"a restart of {e.Node} was scheduled for {e.Restart.AtText}",
        RestartCleared e => $"the scheduled restart of {e.Node} ended: {e.Reason}",
        SyncStateChanged e => SetChanged(e),
        CommitsBlocked e => $"nobody can write since {Clock(e.SinceUnixMs)}: commits on {e.Node} wait for a synchronous standby, and none is there; "
            + "bring one back, or turn synchronous_mode_strict off",
        CommitsUnblocked e => $"commits on {e.Node} go on: they had waited for a synchronous standby for {Seconds(e.WaitedMs)}",
        FailsafeTopologyChanged e => $"the topology of failsafe mode is {Names(e.Members)}",
        PeerRegistered { Peer: var p } =>
            $"{p.Name} at {p.RaftAddress} was registered as a {(p.Kind == PeerKind.Witness ? "witness" : "node with PostgreSQL")}",
        PeerRemoved e => $"{e.Node} was removed from the cluster",
        FeatureLevelRaised e => $"the feature level was raised to {e.Level}",
        GenerationRaised e => $"an operator forced a new group, generation {e.Generation}: {e.Reason}",
        GuardFenced { Fence: var f } e =>
            $"the guard of {e.Node} killed {f.Killed} processes of its PostgreSQL under epoch {f.Epoch}: {f.Reason}; the last was signalled after "
            + $"{Seconds(f.SignalledMs)}, "
            + (f.Left > 0 ? $"{f.Left} were left after {Seconds(f.ElapsedMs)}" : $"none was left after {Seconds(f.ElapsedMs)}"),
        WalDiscarded e => Discarded(e.Node, e.Wal),
        NodeModeSet { Mode: NodeMode.Fence } e => e.Order.After($"{e.Node} was fenced"),
        NodeModeSet e => e.Order.After($"{e.Node} was taken into maintenance"),
        NodeModeEnded e => $"the {(e.Mode == NodeMode.Fence ? "fence" : "maintenance")} of {e.Node} ended{(e.Expired ? ": its time was over" : "")}",
        RequestNoted e => $"{e.Node} was asked for {e.Request}, and answered {e.Status}",
        ClusterWiped e => $"the cluster was removed: {e.Reason}",
        _ => throw new InvalidOperationException($"{happened.GetType().Name} has no sentence."),
    };

    /// <summary>Names with commas, or "nobody".</summary>
    internal static string Names(IEnumerable<NodeName> names)
    {
        string text = string.Join(", ", names);
        return text.Length == 0 ? "nobody" : text;
    }

    /// <summary>Milliseconds as seconds with three digits: <c>5.011 s</c>.</summary>
    internal static string Seconds(long ms) => (ms / 1000m).ToString("0.000", CultureInfo.InvariantCulture) + " s";

    private static string Clock(long unixMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString("HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

    private static string Discarded(NodeName node, DiscardedWal wal)
    {
        static string Time(long unixMs) =>
            DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(unixMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()))
                .ToString("yyyy-MM-dd HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture);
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
        string set = e.Sync.Standbys.IsEmpty ? $"{leader} has no synchronous standby: nobody else may be elected"
            : $"the synchronous standbys of {leader} are {Names(e.Sync.Standbys.Select(static m => m.Node))}{quorum}";
        // With a quorum the set only promises that enough of its members have every commit.
        string has = e.Sync.Quorum == 0 ? ": it has every acknowledged commit" : "";
        return string.Join("; ", [set, .. (e.Left ?? []).Select(static left => $"{left.Node} left the set: {ReasonOf(left.Reason)}"),
            .. (e.Entered ?? []).Select(node => $"{node} entered the set{has}")]);
    }

    private static string ReasonOf(SyncReason reason) => reason switch
    {
        SyncReason.Replaced => "others come first, or fewer are wanted",
        SyncReason.Disconnected => "it does not stream from the primary",
        SyncReason.Stalled => "it did not confirm the WAL that it was sent",
        SyncReason.Lagging => "it is further behind than maximum_lag_on_syncnode allows",
        SyncReason.NoSync => "it is about to restart or stop, or its tags say nosync",
        SyncReason.Silent => "its agent does not report",
        SyncReason.Stopped => "its PostgreSQL does not run as a standby",
        SyncReason.Maintenance => "it was taken into maintenance",
        SyncReason.Fenced => "it was fenced",
        SyncReason.CannotLead => "it could not take over, and another can",
        SyncReason.AmbiguousName => "several connections have its name as application_name",
        SyncReason.OtherData => "its data were replaced, or cannot be read",
        SyncReason.NotAwaited => "synchronous_standby_names did not let commits wait for it",
        SyncReason.Promotion => "it has yet to follow the new primary",
        SyncReason.Removed => "it was removed from the cluster",
        _ => throw new InvalidOperationException($"{reason} has no sentence."),
    };

    private static string FateOf(SlotFate fate) => fate switch
    {
        SlotFate.Dropped => "was dropped",
        SlotFate.Lost => "was lost: PostgreSQL removed WAL that its consumer had not fetched (max_slot_wal_keep_size)",
        SlotFate.Unproven =>
            "was behind its consumer, or not yet known to be whole, when its node was promoted: the consumer may get an error, or miss changes of that time",
        _ => "was given up: nobody used it, and what it kept would have filled the disk",
    };

    private static string Opened(VacancyOpened e)
    {
        string noticed = e.NoticedBy is { } by && by != e.FormerHolder ? $"; noticed by {by}" : "";
        string only = e.Candidate is { } candidate ? $"; {candidate} may take over first" : "";
        string end = e.ShutdownLsn.IsValid ? $"; it stopped cleanly, its last checkpoint is at {e.ShutdownLsn}" : "";
        return $"leadership fell vacant: {e.Detail}{end}{noticed}{only}";
    }

    private static string Fruitless(ElectionFruitless e)
    {
        string refusals = string.Join("; ", e.Refusals.Select(static verdict => $"{verdict.Node}: {verdict.Reason}"));
        string open = e.NarrowingLapsed is { } only ? $"; the election is open to all, no longer to {only} only" : "";
        return $"nobody who answered may lead ({(refusals.Length == 0 ? "nobody did" : refusals)}){open}";
    }

    private static string Changed(MemberChanged e)
    {
        string timeline = e.Timeline.IsKnown ? $" on timeline {e.Timeline}" : "";
        string replication = e.Replication.Length > 0 ? $", {e.Replication}" : "";
        string note = e.Note.Length > 0 ? $": {e.Note}" : "";
        return $"{e.Node} is {Words(e.Role.ToString())}, {Words(e.State.ToString())}{timeline}{replication}{note}";
    }

    private static string Requested(HandoverRequest r)
    {
        string from = r.Leader is { } leader ? $" from {leader}" : "";
        string to = r.Candidate is { } candidate ? $" to {candidate}" : "";
        string at = r.ScheduledAtText is { } time ? $" at {time}" : "";
        return $"a {r.Kind.ToString().ToLowerInvariant()}{from}{to} was requested{at}{(r.AcceptsDataLoss ? ", accepting the loss of acknowledged commits" : "")}";
    }

    /// <summary>Words of a name in the code: "creating replica" of CreatingReplica.</summary>
    internal static string Words(string name) =>
        string.Concat(
            name.Select((letter, i) => char.IsUpper(letter) && i > 0 ? $" {char.ToLowerInvariant(letter)}" : char.ToLowerInvariant(letter).ToString()));
}
