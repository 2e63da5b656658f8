using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>Collects the events of one change of leadership, from the vacancy until the next one.</summary>
internal sealed class StoryBuilder
{
    private readonly List<StoryStep> steps = [];
    private readonly SortedDictionary<NodeName, FollowerReturn> followers = [];
    private readonly Dictionary<NodeName, Incarnation> data = [];
    private readonly List<WalDiscarded> discarded = [];
    private readonly List<EventRecord> requests = [];
    private readonly EventRecord? request;
    private readonly EventRecord? fenceRecord;
    private readonly bool wasFencedBefore;
    private readonly UpgradeCommitted? upgrade;
    private PrimaryLoss? primaryLost;
    private UpgradeRolledBack? rollback;
    private VacancyOpened? opening;
    private long openedMs;
    private long? firstStandMs;
    private long lastAnswerIndex;
    private LeaderElected? elected;
    private EventRecord? electedRecord;
    private Dictionary<NodeName, Incarnation> dataAtElection = [];
    private ElectionFruitless? fruitless;
    private Promotion? promotion;
    private long? promotedMs;
    private long? checkpointedMs;
    private bool formerHeard;
    private bool formerRemoved;
    private long? formerMs;
    private string formerNote = "";
    private DataOrigin formerOrigin;

    public StoryBuilder(StoryContext before, EventRecord first, EventRecord? fence)
    {
        fenceRecord = fence is { Event: GuardFenced { Node: var node } } && first.Event is VacancyOpened { FormerHolder: { } holder } && node == holder
            ? fence
            : null;
        // Without a quorum, a fenced primary restarts read-only. It releases its lease only when the quorum has returned.
        wasFencedBefore = first.Event is VacancyOpened { Reason: VacancyReason.Shutdown, ShutdownLsn.IsValid: false }
            && Fence?.AtUnixMs < first.UnixMs && Fence.AtUnixMs > before.PrimaryReportedMs;
        foreach (NodeName member in before.Members)
        {
            followers[member] = new(member, null, "");
            data[member] = before.DataOf(member);
        }
        if (first.Event is VacancyOpened { Reason: VacancyReason.Switchover or VacancyReason.Failover } or VacancyOpened { Candidate: not null })
            request = before.Request;
        Attribute(request is not null ? before.RequestingOperation ?? request
            : first.Event is VacancyOpened { Reason: VacancyReason.Fenced, FormerHolder: { } fenced } ? before.FenceOf(fenced)
            : before.OperationOf(first));
        upgrade = before.Upgrade is { } committed && committed.Index == first.Index ? committed.Event : null;
        primaryLost = first.Event is VacancyOpened vacancy ? before.LossAfter(first, vacancy) : before.PrimaryLost;
        if (first.Event is VacancyOpened opened) Open(before, first, opened);
        else Add(first);
    }

    private FenceFacts? Fence => (fenceRecord?.Event as GuardFenced)?.Fence;

    private NodeName? Former => opening?.FormerHolder;

    private bool IsOver => promotion is not null && followers.Values.All(static follower => follower.StreamingUnixMs is not null);

    private void Open(StoryContext before, EventRecord record, VacancyOpened opened)
    {
        opening = opened;
        openedMs = record.UnixMs;
        if (request is not null) Tell(request);
        if (opened is { Reason: VacancyReason.LeaseExpired or VacancyReason.StandbysDetached, LastRenewalUnixMs: > 0, FormerHolder: { } holder })
        {
            string ttl = EventSentences.Seconds(opened.TtlMs);
            steps.Add(new(opened.LastRenewalUnixMs, 0, "lease.renew", before.Holder switch
            {
                HolderRole.Primary => $"{holder} renewed its lease for the last time: WAL written to {opened.LastLeaderLsn}, ttl {ttl}",
                HolderRole.StandbyLeader => $"{holder} renewed its lease for the last time: the cluster's WAL had reached {opened.LastLeaderLsn}, ttl {ttl}",
                _ => $"{holder} last held its lease, without having reported a promotion: ttl {ttl}",
            }));
            if (before.SilenceOf(holder) is { } silence && silence.UnixMs >= opened.LastRenewalUnixMs) Tell(silence);
        }
        Tell(record);
        if (opened.Outage is { ServedUnixMs: var servedMs } && servedMs < steps[0].UnixMs)
            steps.Insert(0, new(servedMs, 0, "", $"{opened.FormerHolder} was last known to serve clients"));
    }

    public void Add(EventRecord record)
    {
        // The first checkpoint belongs to it, however late it ends.
        if (IsOver && (checkpointedMs is not null || record.Event is not LeaderCheckpointed)) return;
        switch (record.Event)
        {
            case NodeStood:
                // Who stood first may come second into the log, and close the election with a time before that of the other.
                firstStandMs = Math.Min(firstStandMs ?? record.UnixMs, record.UnixMs);
                lastAnswerIndex = record.Index;
                Tell(record);
                break;
            case NodeDeclined or NodeWithdrew:
                lastAnswerIndex = record.Index;
                Tell(record);
                break;
            case ElectionFruitless e:
                fruitless = e;
                Tell(record);
                break;
            case LeaderElected e:
                (elected, electedRecord, dataAtElection) = (e, record, new(data));
                followers.Remove(e.Winner);
                Tell(record);
                break;
            case WalGapFound e:
                if (primaryLost is not null) primaryLost = primaryLost with { Gaps = primaryLost.Gaps.Add(e) };
                Tell(record);
                break;
            case LeaderPromoted e:
                // A second promotion under one epoch is the same leadership on a newer timeline.
                promotion = e.Promotion;
                promotedMs ??= record.UnixMs;
                Tell(record);
                break;
            case StandbyLeaderFollowed e:
                promotion = e.Promotion;
                promotedMs ??= record.UnixMs;
                Tell(record);
                break;
            case LeaderCheckpointed:
                checkpointedMs ??= record.UnixMs;
                Tell(record);
                break;
            case MemberChanged e:
                Change(record, e);
                break;
            case MemberJoined e:
                if (!followers.ContainsKey(e.Node) && e.Node != elected?.Winner) followers[e.Node] = new(e.Node, null, "");
                if (e.Node == Former) (formerHeard, formerMs) = (true, record.UnixMs);
                Tell(record);
                break;
            case MemberWentSilent e:
                if (e.Node == Former) (formerHeard, formerMs) = (false, record.UnixMs);
                Tell(record);
                break;
            case PeerRemoved e:
                followers.Remove(e.Node);
                if (e.Node == Former) (formerRemoved, formerMs) = (true, record.UnixMs);
                Tell(record);
                break;
            case UpgradeRolledBack e:
                rollback = e;
                Tell(record);
                break;
            case GenerationRaised:
                Tell(record);
                break;
            default:
                // What operators and the configuration do matters to the story until there is a primary.
                if (promotion is null) Tell(record);
                break;
        }
    }

    public bool ForksAt(DiscardedWal wal) => promotion?.ParentTimeline == wal.Timeline && promotion.ForkLsn == wal.ForkLsn;

    /// <summary>Whether a member has written or streamed the timeline of this promotion.</summary>
    public bool WasFollowedBy(NodeName node) => node == promotion?.Node || followers.GetValueOrDefault(node)?.StreamingUnixMs is not null;

    /// <summary>WAL that forks from this promotion's own timeline was written later, by a member that was promoted by hand.</summary>
    public bool MayHaveLeft(DiscardedWal wal) => promotion is null || wal.Timeline != promotion.Timeline;

    /// <summary>A later attempt may complete a summary, which then replaces the earlier one.</summary>
    public void Add(WalDiscarded found)
    {
        discarded.RemoveAll(known => known.Node == found.Node && known.Wal.SavedUnixMs == found.Wal.SavedUnixMs);
        discarded.Add(found);
    }

    private void Change(EventRecord record, MemberChanged e)
    {
        bool isFormer = e.Node == Former;
        bool otherData = data.TryGetValue(e.Node, out Incarnation known) && known != Incarnation.None && e.Incarnation != known
            && e.Incarnation != Incarnation.None;
        if (e.Incarnation != Incarnation.None) data[e.Node] = e.Incarnation;
        bool newNote = e.Note.Length > 0 && e.Note != (isFormer ? formerNote : followers.GetValueOrDefault(e.Node)?.Note);
        bool streams = promotion is { } now && e.Replication == "streaming" && e.Timeline >= now.Timeline && e.Node != elected?.Winner;
        if (isFormer)
        {
            (formerHeard, formerMs, formerNote) = (true, record.UnixMs, e.Note);
            if (otherData) formerOrigin = e.Origin;
        }
        if (followers.TryGetValue(e.Node, out FollowerReturn? follower))
        {
            bool first = streams && follower.StreamingUnixMs is null;
            followers[e.Node] = follower with { StreamingUnixMs = follower.StreamingUnixMs ?? (streams ? record.UnixMs : null), Note = e.Note };
            if (first)
                steps.Add(
                    new(record.UnixMs, record.Id, record.Rule,
                        $"{e.Node} started streaming from {promotion!.Node} on timeline "
                            + $"{e.Timeline}{How(otherData ? e.Origin : isFormer ? formerOrigin : DataOrigin.Unknown)}"));
            else if (newNote || (isFormer && otherData)) Tell(record);
        }
        else if (newNote && e.Node == elected?.Winner)
        {
            Tell(record);
        }
    }

    private static string How(DataOrigin origin) => origin switch
    {
        DataOrigin.Rewound => " after pg_rewind",
        DataOrigin.Cloned => " after cloning",
        _ => "",
    };

    private void Tell(EventRecord record)
    {
        steps.Add(new(record.UnixMs, record.Id, record.Rule, EventSentences.Of(record.Event)));
        if (record != request) Attribute(record);
    }

    /// <summary>All events of a Raft log entry have the same requester. The first event describes the request.</summary>
    private void Attribute(EventRecord? record)
    {
        if (record?.By is null || requests.Exists(known => known.Index == record.Index)) return;
        // The steps of an operation carry the requester of its start.
        if (requests.Exists(known => known.Event is OperationStarted && known.By == record.By)) return;
        requests.Add(record);
    }

    public LeadershipStory Build(int ago)
    {
        NodeName? to = elected?.Winner;
        return new()
        {
            Ago = ago,
            Cause = opening?.Reason,
            Headline = Headline(to),
            Vacancy = opening?.Vacancy ?? (elected is { Vacancy.Index: > 0 } known ? known.Vacancy : null),
            Epoch = elected?.Epoch,
            From = Former,
            To = to,
            Timeline = promotion?.Timeline ?? default,
            NoticedBy = opening?.NoticedBy,
            Complete = opening is not null || elected is { Vacancy.Index: 0 },
            Candidates = elected?.Candidates ?? fruitless?.Refusals ?? [],
            Unanswered = elected?.Unanswered ?? fruitless?.Unanswered ?? [],
            ClosedBy = electedRecord is { } record && elected!.Vacancy.Index > 0
                ? (record.Index == lastAnswerIndex ? ElectionEnd.Answered : ElectionEnd.Waited)
                : null,
            Decision = elected is null || upgrade is not null ? null : WinningRule.Of(elected.Winner, elected.Candidates),
            Phases = Phases(),
            OutageNote = primaryLost
                is { HasWritten: true, Opening: { Reason: VacancyReason.Stalled, Outage: null, FormerHolder: var stalled } }
                ? $"Clients were also without service during the stall of {stalled}, before the time without a primary began."
                : IsAfterNewGroup ? "The time without a primary may exclude the outage before the Raft group was re-created."
                : null,
            Loss = StoryLoss.OfVersionChange(upgrade, rollback)
                ?? StoryLoss.With(StoryLoss.Of(primaryLost, elected, primaryLost?.Opening == opening ? Fence : null, dataAtElection, promotion), discarded),
            Discarded = [.. discarded],
            Fenced = Fence,
            Former = Former is { } former ? Fate(former) : null,
            Followers = [.. followers.Values.Where(follower => follower.Node != Former)],
            Steps = AllSteps(),
            Requests = requests.Count == 0 ? null
                : [.. requests.Select(static one => new StoryRequest(one.UnixMs, one.Id, EventSentences.Of(one.Event), one.By!))],
        };
    }

    /// <summary>The steps, with the fence where it happened and not where it was told.</summary>
    private ImmutableArray<StoryStep> AllSteps()
    {
        if (Fence is not { } fence) return [.. steps];
        int at = steps.FindIndex(step => step.UnixMs > fence.AtUnixMs);
        var told = new StoryStep(fence.AtUnixMs, fenceRecord!.Id, fenceRecord.Rule, EventSentences.Of(fenceRecord.Event));
        return [.. at < 0 ? steps.Append(told) : steps.Take(at).Append(told).Concat(steps.Skip(at))];
    }

    private bool IsAfterNewGroup =>
        opening is { FormerEpoch.IsKnown: true } && elected is not null && elected.Epoch.Generation != opening.FormerEpoch.Generation;

    private string Headline(NodeName? to)
    {
        string who = to is { } winner ? winner.ToString() : "no member";
        string text = (opening?.Reason, Former) switch
        {
            _ when upgrade is not null => $"{who} stayed the leader in the upgrade from PostgreSQL {upgrade.From} to {upgrade.To}",
            _ when rollback is not null => $"an operator rolled the cluster back to PostgreSQL {rollback.Major}, and {who} took over",
            (null, _) when elected is { Vacancy.Index: 0 } => $"{who} became the first leader of the new cluster",
            (null, _) => $"{who} was elected; the event log no longer contains the cause",
            (VacancyReason.Adopted, _) => $"existing data was adopted, and {who} was elected leader",
            (VacancyReason.LeaseExpired, { } from) when from == to => $"the lease of {from} expired, and {from} was elected again",
            (VacancyReason.LeaseExpired, var from) => $"the lease of {from} expired, and {who} took over",
            (VacancyReason.Switchover or VacancyReason.Failover, var from) when to is null => $"{from} stepped down on request, and no member took over",
            (VacancyReason.Switchover, var from) => $"switchover from {from} to {who}",
            (VacancyReason.Failover, var from) => $"manual failover from {from} to {who}",
            (VacancyReason.Shutdown, _) when IsAfterNewGroup => $"the Raft group was re-created, and {who} was elected",
            (VacancyReason.Shutdown, var from) when wasFencedBefore =>
                $"{from} could not renew its lease and was fenced, and {who} was elected when the Raft group had a quorum again",
            (VacancyReason.Shutdown, var from) => $"{from} was shut down, and {who} took over",
            (VacancyReason.Fenced, var from) => $"an operator fenced {from}, and {who} took over",
            (VacancyReason.StandbysDetached, var from) => $"the synchronous standbys lost contact with {from}, and {who} took over before the lease expired",
            (VacancyReason.DataReverted, var from) => $"the data of {from} went back in time, and {who} took over",
            (VacancyReason.Stalled, var from) when primaryLost is { HasWritten: false } =>
                $"the standby leader {from} stalled or could not reach the remote primary, and {who} took over",
            (VacancyReason.Stalled, var from) => $"PostgreSQL on {from} stopped serving clients, and {who} took over",
            (VacancyReason.PromotionFailed, var from) => $"{from} could not be promoted, and {who} took over",
            (_, var from) => $"PostgreSQL on {from} could not run, and {who} took over",
        };
        if (to is not null && promotion is null) text += $"; {who} has not reported a promotion";
        return text;
    }

    private StoryPhases Phases()
    {
        long? vacancy = opening is null ? null : openedMs;
        long? election = electedRecord?.UnixMs;
        long? asked = request is { Event: HandoverRequested { Request: var wish } } ? Math.Max(request.UnixMs, wish.ScheduledAtUnixMs ?? 0) : null;
        long? renewed = opening is { Reason: VacancyReason.LeaseExpired, LastRenewalUnixMs: > 0 } expired ? expired.LastRenewalUnixMs : null;
        long? lost = primaryLost?.Opening is { Reason: VacancyReason.LeaseExpired or VacancyReason.StandbysDetached, LastRenewalUnixMs: > 0 } by
            ? by.LastRenewalUnixMs
            : wasFencedBefore && primaryLost?.Opening == opening ? Fence!.AtUnixMs
            : primaryLost?.Record.UnixMs;
        // PostgreSQL turns clients away from the beginning of its shutdown, and the lease is released only after the end.
        if (primaryLost?.StoppingMs < lost) lost = primaryLost.StoppingMs;
        if (primaryLost?.Opening.Outage?.ServedUnixMs < lost) lost = primaryLost.Opening.Outage.ServedUnixMs;
        bool allBack = promotion is not null && followers.Count > 0 && IsOver;
        return new()
        {
            RequestToVacancyMs = vacancy - asked,
            LastRenewalToVacancyMs = vacancy - renewed,
            VacancyToFirstStandMs = firstStandMs - vacancy,
            FirstStandToElectedMs = election - firstStandMs,
            ElectedToPromotedMs = promotedMs - election,
            PromotedToCheckpointedMs = checkpointedMs - promotedMs,
            PromotedToAllStreamingMs = allBack ? followers.Values.Max(static follower => follower.StreamingUnixMs) - promotedMs : null,
            WithoutPrimaryMs = promotedMs - lost,
        };
    }

    private FormerLeader Fate(NodeName former)
    {
        if (former == elected?.Winner) return new(former, FormerFate.LeadsAgain, electedRecord!.UnixMs, "was elected leader again");
        if (formerRemoved) return new(former, FormerFate.Removed, formerMs, "was removed by an operator");
        if (followers.GetValueOrDefault(former)?.StreamingUnixMs is { } back)
        {
            return formerOrigin switch
            {
                DataOrigin.Rewound => new(former, FormerFate.Rewound, back, "was rewound with pg_rewind and rejoined as a replica"),
                DataOrigin.Cloned => new(former, FormerFate.Cloned, back, "was re-cloned and rejoined as a replica"),
                _ => new(former, FormerFate.Rejoined, back, "rejoined as a replica without pg_rewind"),
            };
        }
        return formerHeard
            ? new(former, FormerFate.Waits, formerMs, formerNote.Length > 0 ? $"not streaming yet: {formerNote}" : "reporting, but not streaming yet")
            : new(former, FormerFate.Unheard, null, formerMs is null ? "has not reported since losing the lease" : "stopped reporting");
    }
}
