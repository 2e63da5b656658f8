using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.DataSafety;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Node;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>What one action does to PostgreSQL and its data, step by step. Between two steps virtual time passes, and anything may happen.</summary>
internal sealed class ActionSteps(World world, SimNode node, ActionLimits limits)
{
    /// <summary>Why the action failed; null while nothing did.</summary>
    public string? Failure { get; private set; }

    private PgModel Pg => node.Pg;

    /// <summary>The steps, each with the milliseconds that pass after it.</summary>
    public IEnumerable<int> Of(NodeAction action) => action switch
    {
        InitializeAction { StandbyOf: not null } => CopyRemote(),
        InitializeAction => Initialize(),
        StartPrimaryAction => Start(true, null, null),
        StartStandbyAction start => Start(false, start.Upstream, start.Mark),
        PromoteAction promote => Promote(promote.Epoch, promote.Skips, promote.Names),
        FollowAction follow => Follow(follow.Upstream, follow.Mark, follow.EndsDelay),
        RestoreAction => RestoreBackup(),
        ReconfigureAction change => Reconfigure(change),
        StopAction => Stop(),
        RestartAction restart => Restart(restart),
        RewindAction rewind when rewind.Leader == RemotePrimary.Name => RewindToRemote(rewind.Mark),
        CopySlotsAction copy => CopySlots(copy),
        RewindAction rewind => Rewind(rewind.Leader, rewind.Mark),
        CloneAction clone => Clone(clone),
        RemoveDataAction remove => RemoveData(remove),
        UpgradeAction upgrade => node.Upgrade.Steps(upgrade.Order, Fail),
        RenewIncarnationAction => RenewIncarnation(),
        _ => throw new InvalidOperationException($"{action.Kind} has no executor."),
    };

    private void Fail(string reason) => Failure = reason;

    private int Ms(int low, int high) => world.Rng.Between(low, high);

    private IEnumerable<int> Initialize()
    {
        Pg.Special = new UnfinishedData(UnfinishedWork.Initialization);
        yield return Ms(300, 2000);
        while (node.Mishap == Mishap.SlowInitdb) yield return 500;
        if (world.StepFails())
        {
            Fail("initdb failed");
            yield break;
        }
        Pg.Create(world.Rng.Next() | 1);
    }

    /// <summary>Only the guard starts and promotes PostgreSQL. One that comes back in time takes the order.</summary>
    private IEnumerable<int> AwaitGuard()
    {
        const int patienceMs = 10_000, pauseMs = 250;
        for (int waited = 0; node.Guard.MissingSinceMs is not null; waited += pauseMs)
        {
            if (waited >= patienceMs)
            {
                Fail("the guard did not answer");
                yield break;
            }
            yield return pauseMs;
        }
    }

    private IEnumerable<int> Start(bool asPrimary, NodeName? upstream, FollowMark? mark)
    {
        yield return Ms(5, 60);
        if (mark is not null && Pg.HasData)
        {
            Pg.FollowMark = mark;
            yield return Ms(1, 10);
        }
        foreach (int pause in AwaitGuard()) yield return pause;
        if (Failure is not null) yield break;
        if (Pg.HasProcesses || !Pg.HasData)
        {
            Fail("processes of the instance are left, or it has no data");
            yield break;
        }
        bool dies = world.StepFails();
        if (asPrimary) DataOracle.CheckStartsWritable(node);
        if (asPrimary) Pg.IsManaged = true;
        if (asPrimary) Pg.Awaited.Write(node.Core.State.Slots.FeedStandbys);
        if (!asPrimary) Pg.Archiver.Collect();
        Pg.Restorer.Start(limits.Archive == ArchiveUse.Never || (limits.Archive == ArchiveUse.IfFast && world.Archive.LongestRestoreMs > limits.HistoryMs));
        Pg.Launch(asPrimary, upstream);
        if (!asPrimary && Pg.Data() is PresentData data)
            Pg.FixedTimeline = TimelineRules.OwnTarget(node.State, node.Name, new(data.Timeline, data.ControlLsn)) ?? default;
        int life = Pg.Life;
        long patience = world.Now + limits.StartMs;
        while (true)
        {
            yield return Ms(20, 40);
            if (dies && world.Rng.Chance(0.2) && Pg.Life == life) Pg.Kill();
            if (Pg.Life != life || !Pg.HasProcesses)
            {
                Fail("PostgreSQL exited while it started");
                yield break;
            }
            if (Pg.State is Processes.Primary or Processes.Standby || world.Now > patience) yield break;
        }
    }

    private IEnumerable<int> Promote(Epoch epoch, SkippedTimelines? skips, SyncNames? names)
    {
        yield return Ms(2, 30);
        if (names is not null && !(Pg.Sync.Names == names && Pg.Sync.IsTaken))
        {
            Pg.Sync.Write(names);
            if (!names.IsBlocked) Pg.Sync.Reload();
            else foreach (int pause in Restart(new(null, null))) yield return pause;
        }
        foreach (int pause in AwaitGuard()) yield return pause;
        if (Failure is not null) yield break;
        if (Pg.State != Processes.Standby || Pg.IsHung)
        {
            Fail("it is not a running standby");
            yield break;
        }
        int life = Pg.Life;
        int failure = world.StepFails() ? Ms(0, 2) : -1;
        int hookMs = world.Archive.Tools.HookMs;
        if (hookMs > 0) yield return (int)Math.Min(hookMs, SilentMs(limits.PrePromote));
        if (failure == 0 || hookMs > SilentMs(limits.PrePromote))
        {
            Fail("pre_promote failed");
            yield break;
        }
        if (skips is not null && Pg.Life == life && Pg.FixedTimeline != Pg.Wal.Timeline)
            throw new InvariantViolation("e", $"{node.Name} is promoted while PostgreSQL may target the abandoned timeline {skips.Last}");
        Pg.Reserved = skips?.Last ?? Pg.Reserved;
        Pg.Mark = new(epoch, Pg.Wal.Timeline);
        yield return Ms(2, 20);
        Pg.Awaited.Write(node.Core.State.Slots.FeedStandbys);
        Pg.Awaited.Reload();
        // In this work, the successor must be primary before its own host gets the signal.
        int longestMs = world.Options.HostLoss?.Work == HostLoss.Work.ShutDownPrimaryFirst ? 100 : 700;
        // The order may outlive whoever waits for it.
        if (Pg.Life == life) Pg.OrderPromotion(Ms(20, longestMs));
        if (failure == 1)
        {
            yield return Ms(0, 400);
            if (Pg.Life == life) Pg.KillPostmaster(false);
        }
        long patience = world.Now + (failure == 2 ? Ms(0, 300) : limits.Promotion.TotalMs ?? int.MaxValue), progressedAt = world.Now;
        while (true)
        {
            yield return Ms(10, 30);
            if (Pg.Life != life)
            {
                Fail("PostgreSQL exited while it was promoted");
                yield break;
            }
            if (Pg.State == Processes.Primary) yield break;
            if (Pg.Restorer.IsCalling) progressedAt = world.Now;
            if (world.Now <= patience && world.Now - progressedAt <= SilentMs(limits.Promotion)) continue;
            Fail("PostgreSQL did not leave recovery in time");
            yield break;
        }
    }

    private IEnumerable<int> Follow(NodeName? upstream, FollowMark? mark, bool endsDelay)
    {
        yield return Ms(5, 80);
        if (endsDelay && node.Mishap == Mishap.ApplyDelay) node.Mishap = Mishap.None;
        if (mark is not null)
        {
            Pg.FollowMark = mark;
            yield return Ms(1, 10);
        }
        if (Pg.State != Processes.Standby || !Pg.Answers || world.StepFails()) Fail("PostgreSQL does not answer");
        else Pg.Upstream = upstream;
    }

    private IEnumerable<int> Reconfigure(ReconfigureAction change)
    {
        yield return Ms(5, 80);
        if (world.StepFails())
        {
            node.Core.Step(new ConfigUnwritten(node.LocalMs));
            Fail("postgresql.conf cannot be written");
        }
        else if (change.AsStandby && Pg.State == Processes.Standby) Pg.Upstream = change.Upstream;
    }

    /// <summary>How long a step without progress may last.</summary>
    private static long SilentMs(StepLimit limit) => Math.Min(limit.StandstillMs ?? int.MaxValue, limit.TotalMs ?? int.MaxValue);

    private IEnumerable<int> Stop()
    {
        (int checkpointMs, int hookMs) = world.Archive.Tools;
        if (hookMs > SilentMs(limits.BeforeStop)) world.Archive.Disturbed($"before_stop is killed on {node.Name}");
        if (hookMs > 0) yield return hookMs;
        if (!Pg.HasProcesses) yield break;
        int life = Pg.Life;
        world.Data.CheckStops(node);
        if (Pg.State != Processes.Orphans) Pg.BeginStop();
        node.Broken.ReleaseEarly();
        Pg.WritesUntil = world.Now + checkpointMs;
        long totalMs = world.Breaks(Mutation.ShutdownLimited) ? 60_000 : limits.Shutdown.TotalMs ?? int.MaxValue;
        long patience = Math.Min(Pg.WritesUntil + SilentMs(limits.Shutdown), world.Now + totalMs);
        bool slow = world.StepFails();
        if (slow) Pg.WritesUntil = patience;
        yield return Ms(20, 600);
        while (Pg.Life == life && Pg.HasProcesses)
        {
            if (!Pg.IsHung && !slow && world.Now >= Pg.WritesUntil && Pg.State == Processes.Stopping)
            {
                Pg.FinishStop();
                yield break;
            }
            if (world.Now > patience)
            {
                yield return Ms(2, 200);
                Pg.Kill();
                Fail("it did not stop in time and was killed");
                yield break;
            }
            yield return 50;
        }
        if (Pg.HasProcesses) Fail("another life of it runs");
    }

    private IEnumerable<int> Restart(RestartAction action)
    {
        foreach (int pause in Stop()) yield return pause;
        if (Pg.HasProcesses) yield break;
        Failure = null;
        if (action is { TakesRestored: true, AsPrimaryUnder: { } epoch })
        {
            Pg.TakeRestored(node.RestoredCopy!.Value, new(epoch, node.State.LatestPromotion!.Timeline));
            node.RestoredCopy = null;
        }
        foreach (int pause in Start(action.AsPrimaryUnder is not null, action.Upstream, null)) yield return pause;
    }

    /// <summary>The slot as it was on the primary at one moment, for which PostgreSQL is restarted here.</summary>
    private IEnumerable<int> CopySlots(CopySlotsAction copy)
    {
        SimNode from = world.NodeOf(copy.Leader)!;
        yield return Ms(5, 100);
        if (!world.CanReach(node, from) || from.Pg is not { State: Processes.Primary, IsHung: false, Slots.File: { } file } || world.StepFails())
        {
            Fail($"{copy.Leader} does not answer, or has no such slot");
            yield break;
        }
        foreach (int pause in Stop()) yield return pause;
        if (Pg.HasProcesses) yield break;
        Failure = null;
        Pg.Slots.File = file;
        foreach (int pause in Start(false, copy.Upstream, null)) yield return pause;
    }

    private bool IsAsked => node.LastDecision?.Rule == NodeRule.All["operator.reinitialize"];

    private IEnumerable<int> RenewIncarnation()
    {
        yield return Ms(1, 20);
        if (world.StepFails()) Fail("the incarnation cannot be written");
        else Pg.Incarnation = new(world.Rng.Next() | 1);
    }

    private IEnumerable<int> RemoveData(RemoveDataAction action)
    {
        bool isAsked = IsAsked, isKept = action.Permit.Treatment == DataTreatment.SetAside && !world.Breaks(Mutation.RemovedWithoutEvidence);
        world.Oracle.CheckNoProcesses(node, "the data directory is cleared");
        world.Oracle.CheckKept(node);
        yield return Ms(20, 300);
        if (action.ReplacedBy is { } source
            && (world.NodeOf(source) is not { } from || !world.CanReach(node, from) || from.Pg.State is not (Processes.Primary or Processes.Standby)
                || from.Pg.IsHung))
        {
            Fail($"{source} does not answer");
            yield break;
        }
        if (isKept && !node.HasRoom)
        {
            Fail("there is no room for a second copy");
            yield break;
        }
        if (!isKept) world.Data.CheckDestroys(node, isRewind: false, isAsked);
        Pg.Special = new NoData();
    }

    private IEnumerable<int> Clone(CloneAction action)
    {
        NodeName source = action.Source;
        world.Oracle.CheckNoProcesses(node, "a clone is written");
        world.Oracle.CheckKept(node);
        Pg.Special = new UnfinishedData(UnfinishedWork.Clone);
        SimNode? from = world.NodeOf(source);
        int life = from?.Pg.Life ?? 0;
        int steps = Ms(2, 12);
        // A base backup begins with a switch and a checkpoint.
        from?.Pg.LeaveDamagedWal();
        for (int i = 0; i < steps; i++)
        {
            yield return Ms(50, 400);
            if (from is not null && from.Pg.Life == life && !from.Pg.IsHung && from.Pg.State is Processes.Primary or Processes.Standby
                && world.CanReach(node, from) && !world.StepFails()) continue;
            if (world.Rng.Chance(0.5)) Pg.Special = new NoData();
            Fail($"{source} does not answer");
            yield break;
        }
        FollowMark? its = action.FromReplica ? from!.Pg.FollowMark : null;
        Pg.Adopt(from!.Pg.Wal, from.Pg.SystemIdentifier);
        Pg.Sync.CopyFrom(from.Pg.Sync);
        Pg.FollowMark = its is not null && its.Epoch < action.Mark!.Epoch ? its : action.Mark;
        Pg.Control = ControlState.InRecovery;
    }

    /// <summary>pg_rewind as the product runs it: crash recovery first, refused before the leader's first checkpoint, divergence judged by numbers.</summary>
    private IEnumerable<int> Rewind(NodeName leader, FollowMark? mark)
    {
        world.Oracle.CheckNoProcesses(node, "pg_rewind");
        bool again = Pg.Special is UnfinishedData, hadEnded = Pg.Special is UnfinishedData { MustBeCloned: not null };
        SimNode from = world.NodeOf(leader)!;
        bool Answers() => from.Pg is { State: Processes.Primary, IsHung: false } && world.CanReach(node, from);
        yield return Ms(20, 200);
        if (!again && Answers() && world.Breaks(Mutation.RewindBeforeCheckpoint) && from.Pg.CheckpointTimeline != from.Pg.Wal.Timeline)
        {
            node.Broken.BelieveRewind();
            yield break;
        }
        if (!Answers() || from.Pg.CheckpointTimeline != from.Pg.Wal.Timeline || world.StepFails())
        {
            Fail($"{leader} does not answer, or has not written a checkpoint on its timeline");
            yield break;
        }
        if (!again && !Pg.CanStart)
        {
            Fail("crash recovery failed");
            yield break;
        }
        // By numbers: the end of all local WAL against the history of the leader.
        if (!again && Pg.Wal.Whole.CanStreamFrom(from.Pg.Wal)) yield break;
        world.Data.CheckDestroys(node, isRewind: true, isAsked: false);
        Pg.StandbySignal = false;
        if (!hadEnded) Pg.Special = new UnfinishedData(UnfinishedWork.Rewind);
        int life = from.Pg.Life;
        for (int i = Ms(1, 6); i > 0; i--)
        {
            yield return Ms(50, 400);
            if (Answers() && from.Pg.Life == life && !world.StepFails()) continue;
            Fail($"{leader} went away");
            yield break;
        }
        // Until its end is noted nobody can tell that it had finished.
        Pg.Special = new UnfinishedData(UnfinishedWork.Rewind) { MustBeCloned = "pg_rewind was interrupted at its end" };
        world.Nemesis.Moment(node, "the end of pg_rewind");
        yield return Ms(1, 60);
        Pg.Adopt(from.Pg.Wal, from.Pg.SystemIdentifier);
        Pg.IsRuined = hadEnded;
        Pg.Sync.CopyFrom(from.Pg.Sync);
        Pg.FollowMark = mark;
    }

    /// <summary>A replica creation method with <c>no_leader</c>.</summary>
    private IEnumerable<int> RestoreBackup()
    {
        world.Oracle.CheckNoProcesses(node, "a backup is restored");
        if (Pg.HasData) throw new InvariantViolation("y", $"a backup is restored over the data of {node.Name}");
        Pg.Special = new UnfinishedData(UnfinishedWork.Clone);
        yield return Ms(300, 2000);
        if (world.Backup is { } backup) Pg.Adopt(backup, node.State.SystemIdentifier);
        else Fail("the backup repository does not answer");
    }

    private IEnumerable<int> CopyRemote()
    {
        Pg.Special = new UnfinishedData(UnfinishedWork.Clone);
        yield return Ms(300, 2000);
        if (world.Remote!.IsCut || world.StepFails()) Fail("the remote primary does not answer");
        else Pg.Adopt(world.Remote.Wal, world.Remote.SystemIdentifier);
    }

    private IEnumerable<int> RewindToRemote(FollowMark? mark)
    {
        world.Oracle.CheckNoProcesses(node, "pg_rewind");
        RemoteSite remote = world.Remote!;
        yield return Ms(20, 200);
        bool again = Pg.Special is UnfinishedData;
        if (remote.IsCut || world.StepFails())
        {
            Fail("the remote primary does not answer");
            yield break;
        }
        if (!again && Pg.Wal.CanStreamFrom(remote.Wal)) yield break;
        Pg.StandbySignal = false;
        Pg.Special = new UnfinishedData(UnfinishedWork.Rewind);
        yield return Ms(50, 2000);
        if (remote.IsCut || world.StepFails())
        {
            Fail("the remote primary went away");
            yield break;
        }
        Pg.Adopt(remote.Wal, remote.SystemIdentifier);
        Pg.FollowMark = mark;
    }
}
