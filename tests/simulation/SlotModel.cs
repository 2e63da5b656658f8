using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// The replication slots of one instance: name, position, hold on vacuum, and whether a standby streams from it. They live as long as its data. The one
/// logical slot there may be is kept as PostgreSQL 17 keeps it: standbys copy it from the primary by themselves, and nothing is given to its consumer that a
/// named standby lacks.
/// </summary>
internal sealed class SlotModel(World world, SimHost host)
{
    private const string Feed = CatalogModel.Feed;
    private readonly SortedDictionary<string, ReplicationSlot> slots = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> usedAt = [];
    private Incarnation data;
    /// <summary>The logical slot as a restart finds it.</summary>
    private ReplicationSlot? onDisk;

    private bool AreOfTheseData => data == host.Pg.Incarnation;

    /// <summary>The slots as they were looked at last.</summary>
    public IEnumerable<ReplicationSlot> Seen => AreOfTheseData ? slots.Values : [];

    /// <summary>When a look last found a member streaming by a slot; 0 when none did.</summary>
    public long UsedAt(string name) => usedAt.GetValueOrDefault(name);

    /// <summary>The directory went back to a snapshot; its slots count as lost.</summary>
    public void Forget() => data = default;

    /// <summary>People make a physical slot.</summary>
    public void Make(string name)
    {
        if (host.Pg.State is Processes.Standby or Processes.Primary && AreOfTheseData && !slots.ContainsKey(name)) slots.Add(name, Physical(name));
    }

    /// <summary>A new one keeps WAL from the last checkpoint on.</summary>
    private ReplicationSlot Physical(string name) => new(name, true, null, null, false, Wal.LsnOf(host.Pg.CheckpointAt), null, "reserved");

    /// <summary>pg_replication_slots; nothing while PostgreSQL does not answer. Every standby sends feedback, so that its slot holds vacuum.</summary>
    public ImmutableArray<ReplicationSlot> Look()
    {
        if (!AreOfTheseData)
        {
            slots.Clear();
            onDisk = null;
        }
        data = host.Pg.Incarnation;
        if (host.Pg.State is not (Processes.Standby or Processes.Primary)) return [];
        foreach (string name in slots.Keys.ToArray())
        {
            SimNode? user = world.Nodes.FirstOrDefault(
                node => node.HasPostgres && node.SlotName == name && node.Pg is { State: Processes.Standby, IsStreaming: true }
                    && node.Pg.Upstream == host.Name);
            if (user is not null) usedAt[name] = world.Now;
            slots[name] = user is not null ? slots[name] with { Active = true, RestartLsn = user.Pg.Wal.End, Xmin = 700 }
                : name == ReceiverModel.Slot && world.Receiver.PositionAt(host) is { } received ? slots[name] with { Active = true, RestartLsn = received }
                : slots[name] with { Active = false };
        }
        if (world.Options.Plot == Plot.Feeds) CopyFeed();
        return [.. slots.Values];
    }

    /// <summary>Does what an agent says, unless the data were replaced since it looked.</summary>
    public void CarryOut(ImmutableArray<SlotDuty> duties)
    {
        if (!AreOfTheseData) return;
        Look();
        foreach (SlotDuty duty in duties) CarryOut(duty);
    }

    /// <summary>What PostgreSQL makes of it: it drops nothing that is in use.</summary>
    private void CarryOut(SlotDuty duty)
    {
        bool isThere = slots.TryGetValue(duty.Name, out ReplicationSlot? slot);
        if (duty is { Step: SlotStep.Create, Feed: { } feed } && !isThere)
        {
            world.Catalogs.Confirm(host.Pg.Wal.End);
            var made = new ReplicationSlot(duty.Name, false, feed.Plugin, feed.Database, false, host.Pg.Wal.End, host.Pg.Wal.End, "reserved");
            slots.Add(duty.Name, world.Options.Plot == Plot.Copies ? made with { CatalogXmin = (uint)host.Pg.Wal.Length } : made with { IsFailover = true });
        }
        else if (duty.Step == SlotStep.Create && !isThere) slots.Add(duty.Name, Physical(duty.Name));
        if (!isThere || slot!.Active) return;
        if (duty.Step == SlotStep.Drop && !world.Breaks(Mutation.FormerSlotsKept))
        {
            world.SlotOracle.CheckDropped(host, duty.Name);
            slots.Remove(duty.Name);
            if (duty.Name == Feed) onDisk = null;
        }
        if (duty.Step == SlotStep.Free && !world.Breaks(Mutation.VacuumHeld)) slots[duty.Name] = slot with { Xmin = null, CatalogXmin = null };
        if (duty.Step == SlotStep.Advance && !slot.IsPhysical) Follow(slot, world.Breaks(Mutation.CopiesMovedToEnd) ? host.Pg.Wal.End : duty.Position);
        else if (duty.Step == SlotStep.Advance)
        {
            world.SlotOracle.CheckMoved(host, slot, duty.Position);
            slots[duty.Name] = slot with { RestartLsn = duty.Position };
        }
    }

    /// <summary>The copy of a standby is moved.</summary>
    private void Follow(ReplicationSlot copy, Lsn to)
    {
        world.Catalogs.CheckMoved(host, to);
        Read(copy, to);
    }

    /// <summary>
    /// Reads changes up to a position, and lets go of the rows that were in force before the last time. What vacuum may remove is on disk before; the position
    /// follows with a checkpoint.
    /// </summary>
    private void Read(ReplicationSlot slot, Lsn to)
    {
        if (slot.CatalogXmin is not { } since) return;
        uint needed = Math.Max(since, (uint)Wal.LengthAt(slot.ConfirmedFlushLsn!.Value));
        ReplicationSlot next = slots[slot.Name] = slot with { RestartLsn = to, ConfirmedFlushLsn = to, CatalogXmin = needed };
        onDisk = onDisk is null || world.Rng.Chance(0.3) ? next : onDisk with { CatalogXmin = needed };
    }

    /// <summary>The consumer of a logical slot gets what there is.</summary>
    public void ReadOn()
    {
        if (!AreOfTheseData || !slots.TryGetValue(Feed, out ReplicationSlot? slot)) return;
        world.Catalogs.Confirm(host.Pg.Wal.End);
        Read(slot, host.Pg.Wal.End);
    }

    /// <summary>A standby tells what its logical slots need of the catalogs.</summary>
    public void TakeFeedback(SimHost standby)
    {
        if (AreOfTheseData && slots.TryGetValue(standby.SlotName, out ReplicationSlot? slot))
            slots[slot.Name] = slot with { CatalogXmin = standby.Pg.Slots.Seen.Where(static own => !own.IsPhysical).Min(static own => own.CatalogXmin) };
    }

    /// <summary>What is kept of the catalogs for a standby, and for the logical slot.</summary>
    public CatalogHorizons HorizonsFor(SimHost standby, Epoch epoch, long askedMs)
    {
        uint? own = slots.GetValueOrDefault(standby.SlotName)?.CatalogXmin;
        ReplicationSlot? feed = slots.GetValueOrDefault(Feed);
        var feeds = ImmutableSortedDictionary.Create<string, CatalogHorizon>(StringComparer.Ordinal);
        if (feed?.CatalogXmin is { } kept) feeds = feeds.Add(Feed, new(kept, feed.ConfirmedFlushLsn!.Value));
        return new(epoch, askedMs, world.Breaks(Mutation.FeedbackNotAwaited) ? feed?.CatalogXmin : own, feeds);
    }

    /// <summary>The logical slot's file, read by another node, or written by the agent of this one while nothing runs.</summary>
    public ReplicationSlot? File
    {
        get => AreOfTheseData ? slots.GetValueOrDefault(Feed) : null;
        set => onDisk = value! with { Active = false };
    }

    /// <summary>PostgreSQL starts with what is on disk. What standbys have said since the last checkpoint is not.</summary>
    public void Start()
    {
        if (world.Options.Plot != Plot.Copies || !AreOfTheseData) return;
        if (onDisk is not null) slots[Feed] = onDisk;
        foreach (string standby in slots.Keys.Where(name => name != Feed && world.Rng.Chance(0.5)).ToArray())
            slots[standby] = slots[standby] with { CatalogXmin = null };
    }

    /// <summary>PostgreSQL copies nothing over a slot that it did not copy, and drops its copy of what the primary has no more.</summary>
    private void CopyFeed()
    {
        if (host.Pg is not { State: Processes.Standby, IsStreaming: true, IsHung: false, Upstream: { } upstream }
            || world.NodeOf(upstream) is not { Pg: { State: Processes.Primary, Slots: var theirs } }) return;
        bool isThere = slots.TryGetValue(Feed, out ReplicationSlot? own);
        ReplicationSlot? source = theirs.AreOfTheseData ? theirs.slots.GetValueOrDefault(Feed) : null;
        if (source is null && own is { IsSynced: true }) slots.Remove(Feed);
        if (source is not null && !isThere && world.Rng.Chance(0.3)) slots.Add(Feed, source with { IsSynced = true });
    }

    /// <summary>Nobody streams without the slot that it is told to use.</summary>
    public bool HasSlotOf(SimHost standby) => AreOfTheseData && slots.ContainsKey(standby.SlotName);

    /// <summary>Whether the instance writes and lacks the logical slot that an earlier primary had.</summary>
    public bool HasLostFeed => host.Pg.State == Processes.Primary && AreOfTheseData && !slots.ContainsKey(Feed);

    /// <summary>The WAL whose changes a consumer of the logical slot gets here by now; null where it cannot read.</summary>
    public Wal? GivenToFeed()
    {
        if (host.Pg is not { State: Processes.Primary, IsHung: false } pg) return null;
        Look();
        if (!slots.ContainsKey(Feed)) return null;
        long end = pg.Wal.Length;
        foreach (string standby in pg.Awaited.InForce)
            end = Math.Min(end, slots.TryGetValue(standby, out ReplicationSlot? slot) && slot.RestartLsn is { } at ? Wal.LengthAt(at) : 0);
        return Wal.Of(pg.Wal.Branch, end);
    }

    /// <summary>
    /// What a whole cluster must not have: a slot of nobody, one that holds vacuum for nobody, and a member that another could not serve after a failover. Null
    /// when all is well.
    /// </summary>
    public string? WhyNotWhole(ClusterState state)
    {
        Look();
        string[] others = [.. state.Members.Keys.Where(member => member != host.Name).Select(SlotNames.Of)];
        string[] permanent = [.. state.Settings.PermanentSlots.Select(static slot => slot.Name)];
        if (state.Leader is { } leader && world.NodeOf(leader)!.Pg.Slots.slots.Keys.Intersect(permanent).Except(slots.Keys).FirstOrDefault() is { } uncopied)
            return $"{host.Name} has no copy of {uncopied}";
        if (slots.Keys.Except(others).Except(permanent).FirstOrDefault(name => !SlotOracle.IsPeoples(name, state.Settings)) is { } stranger)
            return $"{host.Name} keeps WAL for {stranger}, which is no other member";
        bool mayLead = state.Leader == host.Name || world.NodeOf(host.Name)!.Traits.FailoverPriority > 0;
        bool NeedsSlot(SimNode other) => other != host && state.Members.ContainsKey(other.Name) && !other.Traits.NoStream
            && (mayLead || other.Pg.Upstream == host.Name);
        if (world.Nodes.Find(other => NeedsSlot(other) && !slots.ContainsKey(other.SlotName)) is { } missing) return $"{host.Name} has no slot for {missing.Name}";
        return slots.Values.FirstOrDefault(static slot => slot is { Active: false, Xmin: not null }) is { } held
            ? $"{host.Name} keeps vacuum waiting for {held.Name}, which does not stream from it"
            : null;
    }
}
