using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Memory;

/// <summary>
/// Which copies of logical slots nothing is missing for, where the agent copies.
/// A copy is read with the rows of the system catalogs as they were at its position,
/// and only what this standby tells its primary (<c>hot_standby_feedback</c>) keeps vacuum there from removing them. That begins a while after the copy was
/// made; until then they are kept for the slot on the primary alone, which moves on.
/// </summary>
/// <remarks>
/// The rule is Patroni's: the copy needs nothing older than what the primary keeps for this standby, nor than what it kept for its own slot when it began to
/// keep anything for the standby. What PostgreSQL writes behind the last change tells the primary's slot that it needs less, and no copy reads that before its
/// consumer confirms another change. But a copy that has come to where the primary's slot was needs nothing older than that one did, whatever it asks for.
/// <para>
/// It begins anew under another primary, after a restart, which may set a copy back, and with a new connection, before which the primary may have dropped what
/// it kept. While the connection is lost all stays as it was: this node may have to lead next.
/// </para>
/// </remarks>
public sealed record FeedCopies
{
    /// <summary>The major version from which PostgreSQL copies logical slots.</summary>
    public const int CopyingMajor = 17;

    /// <summary>Nothing is known.</summary>
    public static FeedCopies None { get; } = new();

    /// <summary>Copies of which it is not known that they can be read.</summary>
    public ImmutableSortedSet<string> Unproven { get; private init; } = SlotNames.None;


    private (Epoch Epoch, long PostmasterStart, long SinceMs) Life { get; init; }
    private ImmutableArray<NodeName> Relays { get; init; } = [];
    private bool IsInterrupted { get; init; }
    /// <summary>From which position on copies can be read; 0/0 for one for which everything is there that it asks for.</summary>
    private ImmutableSortedDictionary<string, Lsn> Proven { get; init; } = ImmutableSortedDictionary.Create<string, Lsn>(StringComparer.Ordinal);
    /// <summary>The oldest transaction whose rows of the system catalogs are there for certain, by copy.</summary>
    private ImmutableSortedDictionary<string, uint> KeptFrom { get; init; } = ImmutableSortedDictionary.Create<string, uint>(StringComparer.Ordinal);

    /// <summary>
    /// Whether a copy asks for older rows than are there for certain. PostgreSQL lets go of them in steps, and only while it reads: with nothing new to read
    /// the copy might ask for them for ever.
    /// </summary>
    internal bool IsBehind(ReplicationSlot copy) =>
        Unproven.Contains(copy.Name) && KeptFrom.TryGetValue(copy.Name, out uint kept) && copy.CatalogXmin is { } needed && !IsUpTo(kept, needed);

    /// <summary>Takes note of the copies, and of what the primary keeps. What a promoted standby has of them stays as it was then.</summary>
    public FeedCopies Observe(NodeObservation world) =>
        !AgentCopies(world) || !world.State.Settings.CopiesLogicalSlots ? None
        : world.Server is StandbyServer standby ? Observe(world, standby)
        : this;

    private FeedCopies Observe(NodeObservation world, StandbyServer standby)
    {
        string[] feeds = [.. world.State.Settings.PermanentSlots.Where(static feed => feed.IsLogical).Select(static feed => feed.Name)];
        List<ReplicationSlot> copies = [.. world.Slots.All.Where(slot => !slot.IsPhysical && feeds.Contains(slot.Name))];
        // While nobody leads what is proven stays so; but an agent that was started since does not know of it. With the last primary nothing changes for its
        // consumers.
        if (world.State.Lease is not { } lease || lease.Holder == world.Self)
            return world.State.LatestPromotion?.Node != world.Self ? WithUnproven(copies) : this;
        bool isSame = Life.Epoch == lease.Epoch && Life.PostmasterStart == world.Postgres.PostmasterStartUnixUs;
        ImmutableArray<NodeName> relays = FeedCascades.Relays(world, standby);
        FeedCopies next = isSame && !(standby.IsStreaming && (IsInterrupted || !relays.SequenceEqual(Relays)))
            ? this
            : new() { Life = (lease.Epoch, world.Postgres.PostmasterStartUnixUs, world.NowMs), Relays = relays };
        if (next.IsInterrupted == standby.IsStreaming) next = next with { IsInterrupted = !standby.IsStreaming };
        if (world.Slots.Horizons is { Own: { } own } told && told.Epoch == lease.Epoch && told.AskedMs >= next.Life.SinceMs)
            foreach (ReplicationSlot copy in copies) next = next.Judge(copy, own, told.Feeds);
        return next.WithUnproven(copies);
    }

    private FeedCopies WithUnproven(IEnumerable<ReplicationSlot> copies)
    {
        ImmutableSortedSet<string> unproven = SlotNames.None.Union(copies.Where(copy => !IsProven(copy)).Select(static copy => copy.Name));
        return unproven.SetEquals(Unproven) ? this : this with { Unproven = unproven };
    }

    /// <summary>A restart while nobody leads may have set it back.</summary>
    private bool IsProven(ReplicationSlot copy) => Proven.TryGetValue(copy.Name, out Lsn from) && copy.ConfirmedFlushLsn >= from;

    private FeedCopies Judge(ReplicationSlot copy, uint own, ImmutableSortedDictionary<string, CatalogHorizon> feeds)
    {
        if (IsProven(copy)) return this;
        bool isTold = feeds.TryGetValue(copy.Name, out CatalogHorizon feed);
        if (!KeptFrom.TryGetValue(copy.Name, out uint kept))
        {
            if (!isTold) return this;
            kept = feed.Xmin;
        }
        if (IsUpTo(kept, own)) kept = own;
        if (copy.CatalogXmin is { } asked && IsUpTo(kept, asked)) return this with { Proven = Proven.SetItem(copy.Name, default) };
        return isTold && IsUpTo(kept, feed.Xmin) && feed.Position.IsValid && copy.ConfirmedFlushLsn >= feed.Position
            ? this with { Proven = Proven.SetItem(copy.Name, feed.Position) }
            : this with { KeptFrom = KeptFrom.SetItem(copy.Name, kept) };
    }

    /// <summary>Numbers of transactions go round.</summary>
    private static bool IsUpTo(uint one, uint other) => unchecked((int)(one - other)) <= 0;

    /// <summary>Whether the server of a node copies logical slots by itself.</summary>
    public static bool ServerCopies(NodeObservation world) => world.Report.ServerVersion is 0 or >= CopyingMajor * 10_000;

    /// <summary>Whether the agent copies them: before version 17, and to cascading replicas, which PostgreSQL cannot synchronize.</summary>
    public static bool AgentCopies(NodeObservation world) =>
        !ServerCopies(world) || world is { Report.ServerVersion: > 0, Traits: { ReplicateFrom: not null, NoStream: false } };

    /// <summary>Whether the primary says that it has a slot, and not only that it is about to make it.</summary>
    internal static bool IsThere(LeaderLease lease, string name) => lease.Slots.Any(told => told.Name == name && told.Position.IsValid);
}
