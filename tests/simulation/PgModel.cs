using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>What lives of an instance.</summary>
internal enum Processes
{
    None,
    /// <summary>A postmaster in recovery that does not accept connections yet.</summary>
    Starting,
    Standby,
    Primary,
    /// <summary>A postmaster that shuts down; backends of a primary may still commit.</summary>
    Stopping,
    /// <summary>Backends that outlived their postmaster.</summary>
    Orphans,
}

/// <summary>What the control file speaks of.</summary>
internal enum ControlState
{
    ShutDown,
    InProduction,
    InRecovery,
    ShutDownInRecovery,
}

/// <summary>
/// One instance: its directory, which survives everything but a wipe, and its processes. Commits are records that are flushed at once; what a
/// crash may take is a standby's knowledge of how far its own WAL goes, and the position that the control file speaks of.
/// </summary>
internal sealed class PgModel(World world, SimHost host)
{
    private const int UnattendedStopMs = 5000;

    private readonly HalfOpenConnections halfOpen = new(world, host);

    /// <summary>The longest WAL that the files held when the server was started.</summary>
    private Wal? received;
    private Incarnation revertedIncarnation;

    /// <summary>Whether WAL is gone that every start needs.</summary>
    private bool lacksRedo;

    /// <summary>
    /// Where replay and a promotion end although more WAL was received: at a recovery target, and at a damaged file.
    /// </summary>
    private long? target, readable;

    /// <summary>The number of the present replication connection.</summary>
    private ulong connection;

    /// <summary>
    /// Whether recovery learned the upstream's newer timeline before it replayed its own WAL past the fork.
    /// </summary>
    private bool knowsNewerTimeline;

    /// <summary>When the server last answered its agent, and when its replay last advanced.</summary>
    private long answeredMs, replayedMs;

    public DataView? Special { get; set; } = new NoData();
    public Incarnation Incarnation { get; set; }
    public ulong SystemIdentifier { get; set; }
    public Wal Wal { get; set; }
    public ControlState Control { get; set; }
    public long CheckpointAt { get; set; }
    public TimelineId CheckpointTimeline { get; set; }
    public long MinRecovery { get; set; }
    public TimelineId MinRecoveryTimeline { get; set; }
    public bool StandbySignal { get; set; }
    public PromotionMark? Mark { get; set; }
    public FollowMark? FollowMark { get; set; }
    /// <summary>Whether nobody has started it since it was initialized.</summary>
    public bool IsUnused { get; private set; }
    /// <summary>Whether its backup_label was lost to a second pg_rewind: recovery begins at the wrong place, and no WAL fits.</summary>
    public bool IsRuined { get; set; }
    public NodeName? Upstream { get; set; }
    public SyncModel Sync { get; } = new(world);
    /// <summary>synchronized_standby_slots.</summary>
    public AwaitedModel Awaited { get; } = new(world);
    public LimitModel Limit { get; } = new(world);
    public SlotModel Slots { get; } = new(world, host);
    public ArchiverModel Archiver { get; } = new(world, host);
    public RestoreModel Restorer { get; } = new(world, host);
    /// <summary>Until when the shutdown checkpoint is being written.</summary>
    public long WritesUntil { get; set; }

    public Processes State { get; private set; }
    /// <summary>Changes with every postmaster, so that nothing ordered of a former one reaches a later one.</summary>
    public int Life { get; private set; }
    public bool WasWritable { get; private set; }
    public long SinceMs { get; private set; }
    public long ReadyAt { get; private set; }
    public long HungUntil { get; set; }
    public long SlowUntil { get; set; }
    public long OrphansUntil { get; private set; }
    public long PromoteAt { get; private set; } = long.MaxValue;
    public long Replayed { get; private set; }
    public bool EndIsKnown { get; private set; }
    public bool IsStreaming { get; private set; }
    public int OrphanCount { get; private set; }

    public bool HasData => Special is null;
    public bool HasProcesses => State != Processes.None;
    public bool IsHung => (world.Now < HungUntil || host.DataDisk.Hangs || Stall == StallFault.AllStopped)
        && State is Processes.Standby or Processes.Primary or Processes.Stopping;
    /// <summary>Whether the agent's queries succeed.</summary>
    public bool Answers => State is Processes.Primary or Processes.Standby && !IsHung && !IsLocked && host.Mishap != Mishap.LoginRefused;
    /// <summary>Since when the agent sees what it sees now.</summary>
    public long SeenSinceMs => State == Processes.Standby && !Answers ? Math.Max(SinceMs, answeredMs) : SinceMs;
    /// <summary>Whether the standby has replayed the lock, and not the promotion that releases it.</summary>
    private bool IsLocked => State == Processes.Standby && world.CatalogLock is { } held
        && Wal.Of(Wal.Branch, Replayed).Branch == held.Branch && Replayed >= held.Length;
    /// <summary>Whether something of it can commit. A hung one can: it may go on at any instant.</summary>
    public bool IsWritable => State == Processes.Primary || (WasWritable && State is Processes.Stopping or Processes.Orphans);

    public void Create(ulong systemIdentifier)
    {
        Branch first = world.NewBranch(new(1), host.Name, null, 0);
        first.End = 2;
        Adopt(Wal.Of(first, 2), systemIdentifier);
        Control = ControlState.ShutDown;
        CheckpointAt = 1;
        CheckpointTimeline = new(1);
        MinRecovery = 0;
        StandbySignal = false;
        IsUnused = true;
    }

    /// <summary>Takes content from elsewhere: a new life of the directory.</summary>
    public void Adopt(Wal wal, ulong systemIdentifier)
    {
        Archiver.Replaced(wal);
        if (host.Mishap == Mishap.WalRemoved) host.Mishap = Mishap.None;
        Special = null;
        Incarnation = new(world.Rng.Next() | 1);
        SystemIdentifier = systemIdentifier;
        Wal = wal;
        Mark = null;
        FollowMark = null;
        IsManaged = true;
        IsUnused = false;
        IsRuined = false;
        IsRestored = IsReverted = IsPromotedByHand = false;
        (received, Reserved, readable, HasLostWal) = (null, default, null, false);
        (Damage, HasBadRecord, lacksRedo) = (null, false, false);
        StandbySignal = true;
        Control = ControlState.InRecovery;
        CheckpointAt = Math.Max(0, wal.Length - 1);
        CheckpointTimeline = wal.Timeline;
        MinRecovery = wal.Length;
        MinRecoveryTimeline = wal.Timeline;
    }

    /// <summary>The result of pg_upgrade takes the place of the data. The node keeps its incarnation.</summary>
    public void TakeUpgraded(Wal wal, ulong systemIdentifier)
    {
        Incarnation incarnation = Incarnation;
        Adopt(wal, systemIdentifier);
        (Incarnation, Control, StandbySignal) = (incarnation, ControlState.ShutDown, false);
        // Recovery never begins in the old version's WAL.
        (MinRecovery, MinRecoveryTimeline) = (CheckpointAt, default);
        Slots.Forget();
    }

    /// <summary>A restored copy, promoted and stopped cleanly, takes the place of the primary's data. The node keeps its incarnation.</summary>
    public void TakeRestored(Wal copy, PromotionMark mark) =>
        (Wal, Mark, Control, CheckpointAt, CheckpointTimeline) = (copy, mark, ControlState.ShutDown, copy.Length - 1, copy.Timeline);

    /// <summary>
    /// A backup of this very node, of the same timeline, takes the place of its data: it has the agent's marks, and lacks the newest records.
    /// </summary>
    public void Restore(int lacking)
    {
        (PromotionMark? mark, FollowMark? followed) = (Mark, FollowMark);
        Adopt(Wal with { Length = Math.Min(Wal.Length, Math.Max(Math.Max(Wal.Branch.Fork + 1, 2), Wal.Length - lacking)) }, SystemIdentifier);
        (Mark, FollowMark, IsRestored) = (mark, followed, true);
    }

    /// <summary>
    /// Whether the directory went back to a snapshot and has not streamed since. A standby that the init system starts streams before its agent has noticed the
    /// revert, and it stays reverted until it has caught up.
    /// </summary>
    public bool IsReverted { get; set; }

    private bool HasCaughtUp => world.Log.State.Members.GetValueOrDefault(host.Name)?.HighWater?.IsMissedBy(WalEnd) != true
        && world.Commits.Acknowledged?.IsPrefixOf(Wal) != false;

    /// <summary>Whether an operator promoted it, and no election has accepted that since.</summary>
    public bool IsPromotedByHand { get; set; }

    /// <summary>The lasting fault of <see cref="Plot.Stalls"/>.</summary>
    public StallFault Stall { get; set; }

    /// <summary>Whether its port is closed to the standbys.</summary>
    public bool IsWalledOff => Stall is StallFault.PortBlocked or StallFault.StandbysBlocked;

    /// <summary>Until when its port refuses standbys.</summary>
    public long RefusesUntil { get; set; }

    /// <summary>Takes a snapshot of the directory, as a hypervisor does while the server runs; the action puts it back.</summary>
    public Action Snapshot(out WalPosition end)
    {
        end = WalEnd;
        var files = (Incarnation, Wal, Control, CheckpointAt, CheckpointTimeline, MinRecovery, MinRecoveryTimeline, StandbySignal, Mark, FollowMark, Upstream);
        var facts = (IsManaged, IsRuined, IsPromotedByHand, received);
        return () =>
        {
            (Incarnation, Wal, Control, CheckpointAt, CheckpointTimeline, MinRecovery, MinRecoveryTimeline, StandbySignal, Mark, FollowMark, Upstream) = files;
            (IsManaged, IsRuined, IsPromotedByHand, received) = facts;
            (Special, IsReverted, IsRestored, revertedIncarnation) = (null, true, true, Incarnation);
            Slots.Forget();
        };
    }

    /// <summary>An operator recovers a backup of this node to a target, promotes it, and stops it cleanly.</summary>
    public void RestoreAndPromote(Wal target, TimelineId timeline)
    {
        Branch branch = world.NewBranch(timeline, host.Name, target.Branch, target.Length);
        branch.End += 2;
        (Wal, Control, CheckpointAt, CheckpointTimeline) = (new(branch, branch.End), ControlState.ShutDown, branch.End - 1, timeline);
        (MinRecovery, MinRecoveryTimeline, IsPromotedByHand, IsReverted, revertedIncarnation) = (0, default, true, true, Incarnation);
    }

    /// <summary>Whether a query holds up the replay. A restart ends the query, and so does a promotion.</summary>
    public bool IsReplayBlocked { get; set; }

    public bool HasRecoveryTarget => target is not null;

    /// <summary>Whether WAL that it has confirmed was removed from its files, and it has not streamed since.</summary>
    public bool HasLostWal { get; private set; }

    public void LockCatalog()
    {
        Append("a transaction locks a shared catalog");
        world.CatalogLock = Wal;
    }

    public void EndQuery() => IsReplayBlocked = false;

    public void HoldAtTarget() => target = Replayed;

    /// <summary>PostgreSQL goes on reporting the received position until its next start.</summary>
    public void LoseUnreplayedWal() => (readable, IsReplayBlocked) = (Replayed < Wal.Length ? Replayed : null, false);

    /// <summary>The damaged segment of a primary; null if there is none.</summary>
    public WalDamageModel? Damage { get; private set; }

    /// <summary>Whether the standby has received zeros in place of WAL. It asks for no WAL until its next start.</summary>
    public bool HasBadRecord { get; private set; }

    public long CheckpointsFailUntil { get; set; }

    /// <summary>Whether the data would survive a power cut.</summary>
    public bool CanStart => !lacksRedo && Damage is not { Until: null };

    public void DeleteWal(long? noticedAt) => Damage = new(Math.Max(Wal.Branch.Fork, Wal.Length - 50), noticedAt);

    /// <summary>A switch and a checkpoint, after which the damaged file is gone.</summary>
    public void LeaveDamagedWal()
    {
        if (State != Processes.Primary || Damage is not { Until: null }) return;
        Append(null);
        Damage = Damage with { Until = Wal.Length };
        Checkpoint();
    }

    /// <summary>Streams from an upstream whose segment is damaged or gone. Returns whether the connection stays.</summary>
    public bool ReceiveDamaged(Wal upstream, WalDamageModel damage, long atMost)
    {
        if (!IsStreaming && damage.Until is not null) return false;
        if (!IsStreaming)
        {
            world.Data.CheckLastCopy(host, "overwrites");
            (Wal, HasLostWal, lacksRedo) = (Wal.Of(Wal.Branch, Math.Min(Wal.Length, damage.From)), true, true);
            Replayed = Math.Min(Replayed, Wal.Length);
        }
        if (Wal.Length == upstream.Length) return true;
        (readable, HasBadRecord) = (Wal.Length, true);
        Receive(upstream, atMost);
        return true;
    }

    private WalDamageModel? UpstreamDamage =>
        Upstream is { } name && world.NodeOf(name)?.Pg.Damage is { } damage && damage.Affects(Readable) ? damage : null;

    /// <summary>The complete records in the files.</summary>
    public Wal Readable => readable is { } length ? Wal.Of(Wal.Branch, length) : Wal.Whole;

    /// <summary>What the agent finds when it reads the files.</summary>
    public ReadableWal ReadFiles() =>
        new(Readable.Timeline, Readable.End,
            readable is null && Wal.Incomplete is { } record ? Wal.LsnOf(record.End) : null)
        {
            HasLaterTimeline = Wal.Whole.Timeline > Wal.Of(Wal.Branch, Replayed).Timeline,
            UpstreamCopy = UpstreamDamage is null || world.Breaks(Mutation.UpstreamSegmentTrusted)
                ? UpstreamCopy.Same
                : UpstreamCopy.Lost,
        };

    /// <summary>The only timeline that recovery follows until the next start; unknown for the latest.</summary>
    public TimelineId FixedTimeline { get; set; }

    /// <summary>The highest timeline number that the agent has reserved with history files.</summary>
    public TimelineId Reserved { get; set; }

    public void PromoteByHand()
    {
        (IsLeftAlone, IsPromotedByHand) = (true, true);
        Promote();
    }

    public void AppendLargeRecord(int length)
    {
        Wal.Branch.LargeRecords.Add((Wal.Length, Wal.Length + length));
        Wal.Branch.End += length - 1;
        Append(null);
    }

    /// <summary>The files keep the part of a large record that a restart makes the standby forget.</summary>
    private WalPosition WalEnd => new(Wal.Timeline, received is { } before && before.Branch == Wal.Branch ? Lsn.Max(before.End, Wal.End) : Wal.End);

    /// <summary>Whether the directory came from <see cref="Restore"/> or from a snapshot.</summary>
    public bool IsRestored { get; private set; }

    /// <summary>The durable mark that says that an agent has managed the directory in this life of it.</summary>
    public bool IsManaged { get; set; }

    /// <summary>
    /// Whether it runs and nobody that fences was ever told until when: an init system started it, or agent and guard died together and left it. Until an
    /// agent has had the time to find it, what it writes is a known limit; see <see cref="SimHost.IsUnwatched"/>.
    /// </summary>
    public bool IsLeftAlone { get; set; }

    /// <summary>Since when it writes.</summary>
    public long WritableSinceMs { get; private set; }

    /// <summary>The init system of the host starts it as what its directory says that it is.</summary>
    public void ComeUpByItself()
    {
        // A reverted primary that no agent has started is outside of the guarantees.
        if (IsReverted && !StandbySignal) return;
        if (Launch(!StandbySignal, Upstream)) IsLeftAlone = true;
    }

    public bool Launch(bool asPrimary, NodeName? upstream)
    {
        if (HasProcesses || !HasData) return false;
        FixedTimeline = default;
        IsLeftAlone = false;
        IsUnused = false;
        StandbySignal = !asPrimary;
        Upstream = asPrimary ? null : upstream;
        bool crashed = Control is ControlState.InProduction;
        if (readable is not null) (Wal, HasLostWal) = (Readable, true);
        (target, readable, IsReplayBlocked, knowsNewerTimeline, HasBadRecord) = (null, null, false, false, false);
        DropIncompleteRecord();
        Enter(Processes.Starting);
        Life++;
        Sync.Start();
        Awaited.Reload();
        Slots.Start();
        WasWritable = false;
        PromoteAt = long.MaxValue;
        HungUntil = 0;
        ReadyAt = world.Now + world.Rng.Between(20, 250) + (crashed ? world.Rng.Between(0, 1500) : 0);
        if (host.Mishap == Mishap.LongRecovery) ReadyAt += 70_000;
        if (host.Mishap == Mishap.LowLimits) host.Mishap = Mishap.None;
        // Crash recovery reads all local WAL before anything else; a standby opens at its minimum recovery point, maybe far behind it.
        Replayed = asPrimary || crashed ? Wal.Length : Math.Min(Wal.Length, Math.Max(MinRecovery, Wal.Length - world.Rng.Between(0, 30)));
        EndIsKnown = false;
        IsStreaming = false;
        return true;
    }

    private void Enter(Processes next)
    {
        if (State == next) return;
        State = next;
        SinceMs = world.Now;
        host.Wake();
    }

    /// <summary>One step of what PostgreSQL does by itself.</summary>
    public void Tick()
    {
        if (Answers) answeredMs = world.Now;
        switch (State)
        {
            case Processes.Starting when world.Now >= ReadyAt && lacksRedo:
                Gone();
                break;
            case Processes.Starting when world.Now >= ReadyAt && !host.DataDisk.Hangs:
                Ready();
                break;
            case Processes.Orphans when world.Now >= OrphansUntil:
                Gone();
                break;
            case Processes.Orphans when WasWritable && world.Rng.Chance(0.3):
                Append("an orphan commits");
                break;
            // PostgreSQL needs no agent to come to its end. One that waits for it has ended the stop, or killed it, long before.
            case Processes.Stopping when !IsHung && world.Now - Math.Max(SinceMs, WritesUntil) > UnattendedStopMs:
                FinishStop();
                break;
            case Processes.Stopping when WasWritable && !IsHung && world.Rng.Chance(0.1):
                Append(null);
                break;
            case Processes.Primary when !IsHung && Stall is not (StallFault.PortBlocked or StallFault.WalStuck or StallFault.ForksFail)
                && world.Rng.Chance(world.WriteRate):
                Append(null);
                break;
            case Processes.Standby when !IsHung:
                TickStandby();
                break;
        }
    }

    private void Ready()
    {
        if (StandbySignal)
        {
            Control = ControlState.InRecovery;
            Enter(Processes.Standby);
            world.Trace.Add(world.Now, host.Name.Value, $"PostgreSQL accepts connections as standby, {Wal}, replayed {Wal.LsnOf(Replayed)}");
            return;
        }
        BecomePrimary(Wal.Timeline, "starts as primary");
        if (Control is ControlState.ShutDown or ControlState.InProduction) Checkpoint();
        Control = ControlState.InProduction;
    }

    private void TickStandby()
    {
        bool restores = world.Archive.IsOn && !IsStreaming && !Restorer.IsExhausted();
        if (world.Now >= PromoteAt && !restores)
        {
            Promote();
            return;
        }
        bool slow = world.Now < SlowUntil;
        long whole = Wal.Whole.Length, reachable = IsReplayBlocked ? Replayed : Math.Min(Readable.Length, target ?? whole);
        knowsNewerTimeline = world.Options.Plot == Plot.Evidence && UpstreamsFork() is { } fork
            && (knowsNewerTimeline || Replayed <= fork);
        if (Replayed < reachable && !(slow && world.Rng.Chance(0.8)))
            (Replayed, replayedMs) = (Math.Min(reachable, Replayed + world.Rng.Between(1, EndIsKnown ? 20 : 6)), world.Now);
        Replayed = Wal.Of(Wal.Branch, Replayed).Incomplete?.End ?? Replayed;
        if (Replayed == whole) EndIsKnown = true;
        bool was = IsStreaming;
        IsStreaming = EndIsKnown && !IsRuined && !HasBadRecord && !restores && !host.Mishap.StopsStreaming() && Upstream is { } name
            && From(name, slow ? world.Options.Plot == Plot.Standbys && world.Rng.Chance(0.85) ? 0 : 1 : world.Rng.Between(1, 40));
        if (world.Rng.Chance(0.02)) (MinRecovery, MinRecoveryTimeline) = (Replayed, Wal.Of(Wal.Branch, Replayed).Timeline);
        IsReverted &= !(IsStreaming && (Incarnation != revertedIncarnation || HasCaughtUp));
        // A WAL receiver fetches the damaged segment again.
        if (IsStreaming && !HasBadRecord) readable = null;
        HasLostWal &= !(IsStreaming && world.Commits.Acknowledged?.IsPrefixOf(Wal) != false);
        if (IsStreaming && !was) connection++;
        if (was != IsStreaming) host.Wake();
    }

    /// <summary>
    /// Where the upstream left this standby's timeline, if the standby has complete records after that point.
    /// </summary>
    private long? UpstreamsFork() =>
        Upstream is { } name && world.NodeOf(name)?.Pg is { State: Processes.Primary } upstream
        && upstream.Wal.Branch.History.FirstOrDefault(fork => fork.Timeline == Wal.Timeline) is { } left
        && Wal.Whole.End > left.SwitchLsn
            ? Wal.LengthAt(left.SwitchLsn)
            : null;

    /// <summary>Whether its WAL receiver has started beyond the fork, and reports the replay position as flushed.</summary>
    private bool ConfirmsOwnWal => knowsNewerTimeline && Replayed == Wal.Whole.Length;

    private bool From(NodeName name, long atMost) =>
        name == RemotePrimary.Name ? world.Remote!.Serve(host, atMost) : world.Stream(host, world.NodeOf(name), atMost);

    /// <summary>Recovery gives up an incomplete record at which the upstream's history forks. UnsentWalTests shows this on PostgreSQL.</summary>
    public void LearnHistory(Wal upstream)
    {
        if (Wal.Incomplete is not null && Replayed == Wal.Whole.Length && upstream.Branch.History.Contains(new(Wal.Timeline, Wal.Whole.End)))
            DropIncompleteRecord();
    }

    private void DropIncompleteRecord()
    {
        if (Wal.Incomplete is not null) (received, Wal) = (Wal with { Length = Wal.LengthAt(WalEnd.Lsn) }, Wal.Whole);
    }

    /// <summary>Takes WAL from upstream; the caller checked that it is served.</summary>
    public void Receive(Wal upstream, long atMost) =>
        Wal = Wal.Of(upstream.Branch, Math.Min(upstream.Length, Math.Max(Wal.Length, Math.Min(upstream.Length, Wal.Length + atMost))));

    /// <summary>Takes the order of an agent whose guard was told until when. It outlives both, and what comes of it then has nobody who knows that.</summary>
    public void OrderPromotion(long afterMs) => (IsLeftAlone, PromoteAt) = (false, world.Now + afterMs);

    private void Promote()
    {
        if (host.Mishap is Mishap.LowLimits or Mishap.ApplyDelay) throw new InvariantViolation("mishap", $"{host.Name} is promoted with {host.Mishap}");
        PromoteAt = long.MaxValue;
        Wal = target is { } end ? Wal.Of(Wal.Branch, Math.Min(end, Readable.Length)) : Readable;
        (target, readable, IsReplayBlocked, HasLostWal, HasBadRecord) = (null, null, false, false, false);
        Replayed = Wal.Length;
        IsStreaming = false;
        StandbySignal = false;
        BecomePrimary((Reserved > Wal.Timeline ? Reserved : Wal.Timeline).Next, "is promoted");
        // An end-of-recovery record and no checkpoint: until there is one the control file's checkpoint is of the old timeline.
        Control = ControlState.InProduction;
        (MinRecovery, MinRecoveryTimeline) = (Wal.Length, Wal.Timeline);
        SimNode node = world.NodeOf(host.Name)!;
        world.Archive.CheckPromoted(node);
        world.Catalogs.CheckPromoted(node);
        world.Nemesis.Promoted(node);
    }

    private void BecomePrimary(TimelineId timeline, string how)
    {
        bool goesOn = timeline == Wal.Timeline && Wal.Branch.Owner == host.Name && Wal.Branch.End == Wal.Length;
        if (!goesOn) Wal = new(world.NewBranch(timeline, host.Name, Wal.Branch, Wal.Length), Wal.Length);
        world.NodeOf(host.Name)!.Upgrade.CheckWritable();
        WasWritable = true;
        WritableSinceMs = world.Now;
        Enter(Processes.Primary);
        Append(null);
        world.Trace.Add(world.Now, host.Name.Value, $"PostgreSQL {how}: {Wal}");
        world.Oracle.CheckWriters();
    }

    public void Append(string? note)
    {
        Branch branch = Wal.Branch;
        branch.End++;
        Wal = new(branch, branch.End);
        if (world.Archive.IsOn) Archiver.Wrote(Wal);
        world.Data.Wrote(host);
        if (note is not null) world.Trace.Add(world.Now, host.Name.Value, $"{note}: {Wal}");
        world.Oracle.CheckWriters();
    }

    public void Checkpoint()
    {
        CheckpointAt = Wal.Length;
        Append(null);
        CheckpointTimeline = Wal.Timeline;
        MinRecovery = 0;
        MinRecoveryTimeline = default;
    }

    public void BeginStop() => Enter(Processes.Stopping);

    /// <summary>The end of a clean shutdown: standbys that stream get the shutdown checkpoint too.</summary>
    public void FinishStop()
    {
        if (WasWritable)
        {
            Checkpoint();
            Control = ControlState.ShutDown;
            world.StreamLast(host);
        }
        else
        {
            Control = ControlState.ShutDownInRecovery;
            (MinRecovery, MinRecoveryTimeline) = (Replayed, Wal.Of(Wal.Branch, Replayed).Timeline);
        }
        Gone();
    }

    /// <summary>Every process dies at once. On a disk that hangs it stays until that is over, and never returns to its program.</summary>
    public void Kill()
    {
        if (!HasProcesses || !host.HostUp || !host.DataDisk.Hangs)
        {
            Gone();
            return;
        }
        IsLeftAlone = WasWritable = IsStreaming = EndIsKnown = false;
        PromoteAt = long.MaxValue;
        (OrphansUntil, OrphanCount) = (host.DataDisk.TroubledUntil, 1);
        if (State != Processes.Orphans) Life++;
        Enter(Processes.Orphans);
    }

    /// <summary>Only the postmaster dies; a primary's backends may stay, and commit.</summary>
    public void KillPostmaster(bool leavesOrphans)
    {
        if (State is Processes.None or Processes.Orphans) return;
        if (!leavesOrphans || State == Processes.Starting)
        {
            Gone();
            return;
        }
        OrphansUntil = world.Now + world.Rng.Between(20, 20_000);
        OrphanCount = world.Rng.Between(1, 5);
        IsStreaming = false;
        Life++;
        Enter(Processes.Orphans);
    }

    private void Gone()
    {
        if (State == Processes.None) return;
        if (Damage is { Until: null } damage)
        {
            (Wal, Damage, HasLostWal, lacksRedo) = (Wal.Of(Wal.Branch, damage.From), null, true, true);
            world.Data.IsDisturbed = true;
        }
        // These faults are in the processes, and end with them.
        if (Stall is StallFault.AllStopped or StallFault.PostmasterStopped or StallFault.SmartShutdown or StallFault.WalStuck or StallFault.SendersStopped)
            Stall = StallFault.None;
        IsLeftAlone = false;
        WasWritable = false;
        IsStreaming = false;
        EndIsKnown = false;
        PromoteAt = long.MaxValue;
        Life++;
        Enter(Processes.None);
    }

    public DataView Data()
    {
        if (Special is { } special) return special;
        if (host.Mishap is Mishap.DataUnreadable or Mishap.DirectoryTaken) return new UnusableData($"{host.Mishap}");
        TimelineId timeline = MinRecoveryTimeline > CheckpointTimeline ? MinRecoveryTimeline : CheckpointTimeline;
        bool clean = !HasProcesses && Control is ControlState.ShutDown or ControlState.ShutDownInRecovery;
        bool standby = HasProcesses ? !WasWritable && StandbySignal : StandbySignal || Control is ControlState.InRecovery or ControlState.ShutDownInRecovery;
        return new PresentData(Incarnation, SystemIdentifier, timeline, standby, clean,
            Lsn.Max(Wal.LsnOf(CheckpointAt), MinRecovery > 0 ? Wal.LsnOf(MinRecovery) : default))
        {
            History = HistoryOf(timeline),
            IsUnused = IsUnused,
            NewestWal = Wal.Timeline,
            WalEnd = WalEnd,
            // Simulated WAL is small. Half of the data directories claim a long crash recovery, so that CrashRules applies.
        };
    }

    private System.Collections.Immutable.ImmutableArray<TimelineFork> HistoryOf(TimelineId timeline)
    {
        for (Branch? branch = Wal.Branch; branch is not null; branch = branch.Parent)
            if (branch.Timeline == timeline) return branch.History;
        return [];
    }

    public ServerView Server(long localSinceMs)
    {
        ServerView server = world.Archive.IsOn && HasProcesses ? Answer(localSinceMs) with { Recovery = Restorer.View } : Answer(localSinceMs);
        if (State != Processes.Standby) return server;
        RecoveryView recovery = server.Recovery with { FixedTimeline = FixedTimeline };
        return server with { Recovery = server is StandbyServer ? recovery : WithoutSql(recovery) };
    }

    /// <summary>What the processes and files of a standby show. A process that waits for a disk is not idle.</summary>
    private RecoveryView WithoutSql(RecoveryView known)
    {
        bool isIdle = world.Now - Math.Max(SinceMs, replayedMs) >= 1_000 && !host.DataDisk.Hangs && !Restorer.IsCalling;
        return known with
        {
            IsIdle = isIdle,
            End = isIdle && Upstream is null ? new(Readable.Timeline, Readable.End.As<ProvenEnd>(), Readable.Branch.History) : null,
            Streamed = IsStreaming ? Wal.End : null,
        };
    }

    private ServerView Answer(long localSinceMs)
    {
        if (IsHung) return new ServerUnresponsive(localSinceMs);
        // Only a session from before the lock can see the lock.
        if (IsLocked) return new ServerUnresponsive(localSinceMs) { LockedBy = answeredMs > SinceMs ? 1 : null };
        if (State is Processes.Primary or Processes.Standby && !Answers)
        {
            PostgresRole role = WasWritable ? PostgresRole.Primary : PostgresRole.Replica;
            return new ServerRefusing(role, "28P01", "password authentication failed", localSinceMs)
            { History = WasWritable ? TimelineHistory.Truncated(Wal.Timeline, Wal.Branch.History) : null };
        }
        return State switch
        {
            Processes.None => new ServerStopped(),
            Processes.Orphans => IsMissed ? new ServerStopped() : new ServerRemnants(OrphanCount),
            Processes.Primary =>
                new PrimaryServer(Wal.Timeline, Wal.End.As<WriteEnd>(), CheckpointTimeline, Wal.LsnOf(CheckpointAt).As<CheckpointStart>(), Wal.Branch.History)
                {
                    Standbys = world.Options.Synchronous ? ConnectedStandbys() : [],
                    IsShuttingDown = Stall == StallFault.SmartShutdown,
                    Activity = world.Options.Plot != Plot.Stalls ? null : new()
                    {
                        FlushLsn = Wal.End,
                        WaitsForWal = Stall is StallFault.WalStuck or StallFault.Overload,
                        // A commit that waits for a standby has not completed.
                        CompletedXid = world.Breaks(Mutation.ServedClientsIgnored) ? 0
                            : Sync.Names.Count > 0 ? world.Commits.Acknowledged?.Length ?? 0 : Wal.Length,
                        WaitingXid = Sync.Names.Count > 0 && world.Commits.Acknowledged is { } done && done.Length < Wal.Length ? done.Length + 1 : 0,
                        Run = Life,
                    },
                },
            // PostgreSQL shows the timeline of the replay position.
            Processes.Standby => Standby(EndIsKnown && world.HostLoss is null ? Wal : Wal.Of(Wal.Branch, Replayed)),
            _ => new ServerStarting(localSinceMs) { IsStopping = State == Processes.Stopping },
        };
    }

    /// <summary>
    /// A row for every standby that streams from here. The connection of one whose processes stand still stays, and confirms nothing; in one plot only, because
    /// whoever offers a primary by its connections is misled by that, which is a known limit.
    /// </summary>
    private System.Collections.Immutable.ImmutableArray<ConnectedStandby> ConnectedStandbys() =>
        [.. halfOpen.With(world.Nodes.Where(node => IsConnected(node) && (!node.Pg.IsHung || world.Options.Plot == Plot.Standbys))
            .Select(
                node => new ConnectedStandby(node.Name.Value, true, node.Pg.Wal.End.As<WriteEnd>(),
                    (world.Breaks(Mutation.SyncAddBeforeFlush) ? new(ulong.MaxValue) : node.Pg.Wal.End).As<FlushEnd>(),
                    node.Pg.Wal.End.As<ReplayEnd>())
                {
                    SentLsn = Stall == StallFault.SendersStopped ? node.Pg.Wal.End : Wal.End,
                    Id = ((ulong)Life << 32) + node.Pg.connection,
                })),
            .. world.Copy.RowsOn(host)];

    /// <summary>Whether a standby confirms to this server what it has.</summary>
    public bool Serves(SimNode standby) => IsConnected(standby) && !standby.Pg.IsHung;

    private bool IsConnected(SimNode standby) =>
        standby != host && standby.HasPostgres && standby.Pg.State == Processes.Standby && standby.Pg.Upstream == host.Name
            && ((standby.Pg.IsStreaming && standby.Pg.Wal.IsPrefixOf(Wal)) || standby.Pg.ConfirmsOwnWal);

    /// <summary>One scan alone may miss what was born behind its cursor by a postmaster that died before the cursor came to it.</summary>
    private bool IsMissed => world.Options.Mutation switch
    {
        Mutation.OrphansUnseen => true,
        Mutation.ReleasedAfterOneScan => world.Now - SinceMs < 100,
        _ => false,
    };

    private StandbyServer Standby(Wal seen) =>
        new(seen.Timeline, KnownEnd().As<ProvenEnd>(), Wal.LsnOf(Replayed).As<ReplayEnd>(), Upstream, IsStreaming, seen.Branch.History)
        {
            LowLimits = host.Mishap == Mishap.LowLimits ? "max_connections" : "",
            AppliesLate = host.Mishap == Mishap.ApplyDelay,
            RecoveryTarget = HasRecoveryTarget ? "recovery_target_name" : "",
            MissingSegment = host.Mishap is Mishap.WalRemoved or Mishap.RemoteWalRemoved
                || (!IsStreaming && !HasBadRecord && UpstreamDamage is { Until: not null }) ? "000000010000000000000001" : "",
            SlotProblem = host.Mishap == Mishap.RemoteSlotInUse ? "the slot is active" : "",
            Refused = EndIsKnown && !IsStreaming && (Wal.Incomplete is not null || HasBadRecord) ? Wal.End : null,
            NextRecordEnd = HasBadRecord ? Readable.End
                : Wal.Incomplete is { } record ? Wal.LsnOf(world.Breaks(Mutation.RecordLengthGuessed) ? record.Start + 256 : record.End) : null,
        };

    private Lsn KnownEnd() =>
        EndIsKnown ? Wal.End : world.Breaks(Mutation.StandWithUnknownEnd) ? Wal.LsnOf(Replayed) : default;
}
