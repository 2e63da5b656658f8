using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>One host's <c>pg_wal</c>, its PostgreSQL archiver, and the agent's backlog. A running command ends only with its host.</summary>
internal sealed class ArchiverModel(World world, SimHost host)
{
    private readonly Dictionary<SegmentRange, Branch> ready = [], backlog = [];
    private WalSet known;
    private long oldest;
    private (SegmentRange File, Branch Branch, long EndsAt)? own, background;
    private long progressMs;

    public ArchiveObservation Latest { get; private set; } = ArchiveObservation.None;
    public int Waiting => host.Pg.State == Processes.Primary ? ready.Count : 0;
    private ArchiveModel Archive => world.Archive;

    /// <summary>The primary has written a record.</summary>
    public void Wrote(Wal wal)
    {
        if (wal.Length == wal.Branch.Fork + 1 && wal.Branch.Parent?.Timeline < wal.Timeline) ready[SegmentRange.Of(wal.Timeline, 0)] = wal.Branch;
        long segment = ArchiveModel.SegmentOf(wal.Length - 1);
        if (segment < ArchiveModel.SegmentOf(wal.Length)) ready[SegmentRange.Of(wal.Timeline, segment)] = wal.Branch;
    }

    /// <summary>Moves the waiting files to the backlog, as the agent does before a standby's start, a rewind and a re-clone.</summary>
    public void Collect()
    {
        if (!world.Breaks(Mutation.BacklogAbandoned))
            foreach ((SegmentRange file, Branch branch) in ready) backlog[file] = branch;
        ready.Clear();
    }

    public void LoseDisk()
    {
        ready.Clear();
        backlog.Clear();
        known = default;
    }

    /// <summary>A new copy of the data has no older WAL.</summary>
    public void Replaced(Wal wal)
    {
        Collect();
        oldest = ArchiveModel.SegmentOf(wal.Length);
    }

    public bool Has(SegmentRange file) => backlog.ContainsKey(file) || file.First == 0 || file.First >= oldest;

    public void Tick()
    {
        if (!host.HostUp) own = background = null;
        if (!host.AgentUp) Latest = ArchiveObservation.None;
        Finish(ref own);
        Finish(ref background);
        PgModel pg = host.Pg;
        if (pg.State == Processes.Primary) own ??= Begin(ready);
        if (pg.State is not (Processes.Primary or Processes.Standby) || !world.Rng.Chance(0.01)) return;
        // A checkpoint removes what no slot retains, apart from a small wal_keep_size.
        long kept = pg.Slots.Seen.Select(static slot => ArchiveModel.SegmentOf(Wal.LengthAt(slot.RestartLsn!.Value)))
            .Append(ArchiveModel.SegmentOf(pg.Wal.Length) - 1).Min();
        oldest = Math.Max(oldest, kept);
    }

    public void Keep(ArchiveOrder? order)
    {
        if (order is null) return;
        if (order.Collects) Collect();
        foreach ((SegmentRange file, Branch branch) in order.Keep.IsEmpty || world.Breaks(Mutation.BacklogAbandoned) ? [] : ArchiveModel.FilesOf(host.Pg.Wal))
        {
            if (order.Verify.Contains(file) && Archive.Get(file) == branch) known += new WalSet(file);
            if (order.Keep.Contains(file) && !known.Contains(file) && Has(file)) backlog[file] = branch;
        }
        foreach (SegmentRange file in backlog.Keys.Where(order.Drop.Contains).ToArray()) backlog.Remove(file);
        var due = backlog.Where(pair => !order.Leave.Contains(pair.Key)).ToArray();
        if (!order.Defers && (own is null || !backlog.ContainsKey(own.Value.File))) background ??= Begin(due);
        if (Latest.Due == 0) progressMs = host.LocalMs;
        WalSet held = new(backlog.Keys), archived = known;
        if (order.Writing is { } writing) archived += new WalSet(new SegmentRange(writing.Timeline, 0, writing.First)) - new WalSet(ready.Keys) - held;
        ArchiveObservation before = Latest;
        Latest = new()
        {
            SystemIdentifier = order.SystemIdentifier,
            IsCollected = order.Collects,
            Held = held,
            Due = due.Length,
            DueSinceMs = due.Length == 0 ? null : before.DueSinceMs ?? host.LocalMs,
            Archived = archived,
            Missing = order.Keep - held - archived,
            Running = new(new[] { own?.File, background?.File }.OfType<SegmentRange>()),
            ProgressMs = due.Length == 0 ? 0 : progressMs,
        };
        if (Latest != before) host.Wake();
    }

    private (SegmentRange, Branch, long)? Begin(IEnumerable<KeyValuePair<SegmentRange, Branch>> files) =>
        files.OrderBy(static pair => pair.Key.First).FirstOrDefault() is { Key: not null } next
            ? (next.Key, next.Value, world.Now + Archive.CallMs(Archive.LongestArchiveMs))
            : null;

    private void Finish(ref (SegmentRange File, Branch Branch, long EndsAt)? call)
    {
        if (call is not { } done || world.Now < done.EndsAt) return;
        Archive.Put(done.File, done.Branch);
        ready.Remove(done.File);
        backlog.Remove(done.File);
        (call, known, progressMs) = (null, known + new WalSet(done.File), host.LocalMs);
        host.Wake();
    }
}
