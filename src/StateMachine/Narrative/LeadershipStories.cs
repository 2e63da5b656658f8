using System.Collections.Immutable;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Narrative;

/// <summary>
/// Folds the event log into one story for each change of leadership. Pure: the same events give the same stories on every node and in
/// every client. What the log no longer keeps is missing from the oldest story, which says so.
/// </summary>
public static class LeadershipStories
{
    /// <summary>All changes of leadership that the events tell, newest first.</summary>
    /// <param name="events">The event log, oldest first, without gaps.</param>
    public static ImmutableArray<LeadershipStory> Tell(ImmutableArray<EventRecord> events)
    {
        var chapters = new List<StoryBuilder>();
        var before = new StoryContext();
        // A fence is told when an agent comes back, maybe changes of leadership later; it belongs to the one that it led to.
        var fences = new Dictionary<Epoch, EventRecord>();
        foreach (EventRecord record in events)
            if (record.Event is GuardFenced { Fence.Epoch: var epoch }) fences.TryAdd(epoch, record);
        foreach (EventRecord record in events)
        {
            // An election belongs to the vacancy before it; that of a new cluster, or one whose vacancy is no longer kept, begins a story.
            bool begins = record.Event is VacancyOpened || (record.Event is LeaderElected won && (won.Vacancy.Index == 0 || chapters.Count == 0));
            if (record.Event is GuardFenced) continue;
            // A member may come back several failovers later. Its WAL belongs to the promotion that left it behind.
            if (record.Event is WalDiscarded discarded)
            {
                // An abandoned promotion has the same fork as the one that supersedes it.
                List<StoryBuilder> forks = chapters.FindAll(chapter => chapter.ForksAt(discarded.Wal));
                (forks.Find(chapter => !chapter.WasFollowedBy(discarded.Node)) ?? forks.LastOrDefault()
                    ?? chapters.TakeLast(1).FirstOrDefault(chapter => chapter.MayHaveLeft(discarded.Wal)))?.Add(discarded);
                continue;
            }
            if (begins)
                chapters.Add(new StoryBuilder(before, record, record.Event is VacancyOpened opened ? fences.GetValueOrDefault(opened.FormerEpoch) : null));
            before.Observe(record);
            if (!begins && chapters.Count > 0) chapters[^1].Add(record);
        }
        chapters.Reverse();
        return [.. chapters.Select(static (chapter, i) => chapter.Build(i + 1))];
    }
}

/// <summary>How far the holder of a lease came.</summary>
internal enum HolderRole
{
    /// <summary>It reported a promotion, or the events that would say otherwise are no longer kept.</summary>
    Primary,
    /// <summary>It was elected, and reported nothing.</summary>
    Winner,
    /// <summary>It led a standby cluster.</summary>
    StandbyLeader,
}

/// <summary>What is known of the cluster when a story begins.</summary>
internal sealed class StoryContext
{
    private readonly Dictionary<NodeName, EventRecord> silent = [];
    private readonly Dictionary<NodeName, Incarnation> data = [];
    private readonly SortedSet<NodeName> members = [];
    private readonly Dictionary<NodeName, long> stoppingMs = [];
    private readonly Dictionary<NodeName, EventRecord> fences = [];
    private EventRecord? operation;
    private long stepIndex;

    /// <summary>Nodes with PostgreSQL that the events named, without those that were removed.</summary>
    public IEnumerable<NodeName> Members => members;

    /// <summary>The pending request of an operator.</summary>
    public EventRecord? Request { get; private set; }

    /// <summary>The start of the operation that has made <see cref="Request"/>, or null.</summary>
    public EventRecord? RequestingOperation { get; private set; }

    /// <summary>The latest major upgrade and its Raft log index, or null.</summary>
    public (UpgradeCommitted Event, long Index)? Upgrade { get; private set; }

    /// <summary>How the last primary was lost; null while there is one.</summary>
    public PrimaryLoss? PrimaryLost { get; private set; }

    /// <summary>What the last holder of the lease had come to be. Only a primary's lease has a position that it wrote itself.</summary>
    public HolderRole Holder { get; private set; }

    /// <summary>When a member last reported that it had begun to run as the primary, Unix milliseconds.</summary>
    public long PrimaryReportedMs { get; private set; }

    /// <summary>The loss after one more vacancy: winners that never reported a promotion leave the last primary what it was.</summary>
    public PrimaryLoss LossAfter(EventRecord record, VacancyOpened opened) => PrimaryLost is not { } loss
        ? new(record, opened, opened.FormerHolder is { } holder ? DataOf(holder) : default)
        {
            HasWritten = Holder == HolderRole.Primary,
            StoppingMs = opened.FormerHolder is { } stopped && stoppingMs.TryGetValue(stopped, out long sinceMs) ? sinceMs : null,
        }
        : opened is { Reason: VacancyReason.LeaseExpired, FormerHolder: { } winner } ? loss with { Vanished = loss.Vanished.Add(winner), Set = opened.Sync }
        : loss;

    /// <summary>When a node stopped reporting, unless it reported since.</summary>
    public EventRecord? SilenceOf(NodeName node) => silent.GetValueOrDefault(node);

    /// <summary>The latest manual fence of a node, or null.</summary>
    public EventRecord? FenceOf(NodeName node) => fences.GetValueOrDefault(node);

    /// <summary>The start of the operation whose step is in the same Raft log entry as an event, or null.</summary>
    public EventRecord? OperationOf(EventRecord record) => record.Index == stepIndex ? operation : null;

    /// <summary>The life of a node's data that it last reported.</summary>
    public Incarnation DataOf(NodeName node) => data.GetValueOrDefault(node);

    public void Observe(EventRecord record)
    {
        switch (record.Event)
        {
            case MemberWentSilent e:
                silent[e.Node] = record;
                break;
            case MemberJoined e:
                silent.Remove(e.Node);
                members.Add(e.Node);
                break;
            case MemberChanged e:
                members.Add(e.Node);
                if (e is { Role: PostgresRole.Primary, State: PostgresState.Running }) PrimaryReportedMs = record.UnixMs;
                if (e.State == PostgresState.Stopping) stoppingMs.TryAdd(e.Node, record.UnixMs);
                else if (e.State is not (PostgresState.Stopped or PostgresState.Crashed)) stoppingMs.Remove(e.Node);
                // A node without data, as between emptying and cloning, does not make what it had before unknown.
                if (e.Incarnation != Incarnation.None) data[e.Node] = e.Incarnation;
                break;
            case PeerRegistered { Peer: { Kind: PeerKind.Data } peer }:
                members.Add(peer.Name);
                break;
            case PeerRemoved e:
                members.Remove(e.Node);
                break;
            case LeaderElected e:
                Holder = HolderRole.Winner;
                stoppingMs.Clear();
                members.UnionWith(e.Unanswered);
                members.UnionWith(e.Candidates.Select(static verdict => verdict.Node));
                break;
            case HandoverRequested:
                (Request, RequestingOperation) = (record, OperationOf(record));
                break;
            case OperationStarted:
                (operation, stepIndex) = (record, record.Index);
                break;
            case OperationAdvanced or OperationEnded:
                stepIndex = record.Index;
                break;
            case NodeModeSet { Mode: NodeMode.Fence } e:
                fences[e.Node] = record;
                break;
            case HandoverCleared:
                Request = null;
                break;
            case VacancyOpened e:
                PrimaryLost = LossAfter(record, e);
                break;
            case WalGapFound e when PrimaryLost is { } loss:
                PrimaryLost = loss with { Gaps = loss.Gaps.Add(e) };
                break;
            case LeaderPromoted:
                (PrimaryLost, Holder) = (null, HolderRole.Primary);
                break;
            case StandbyLeaderFollowed:
                (PrimaryLost, Holder) = (null, HolderRole.StandbyLeader);
                break;
            case UpgradeCommitted e:
                Upgrade = (e, record.Index);
                break;
            case ClusterWiped:
                (PrimaryLost, Request) = (null, null);
                break;
        }
    }
}
