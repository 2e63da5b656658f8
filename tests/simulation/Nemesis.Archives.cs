using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>The acts of <see cref="Plot.Archives"/> and <see cref="Plot.Slowness"/>. Each begins with a whole cluster.</summary>
internal sealed partial class Nemesis
{
    private NodeName? expectedLeader;

    private void ActSlowly()
    {
        ClusterState state = world.Log.State;
        bool isSettled = world.Oracle.IsWhole() && state is { Handover: null, Archive: not null }
            && world.Nodes.TrueForAll(static node => node.Request == NodeRequest.None && node.LastDecision?.IsSteady != false);
        if (Primary is not { } primary || !isSettled || (Plot == Plot.Archives && !StandbysCanInherit(primary)))
        {
            world.After(500, Next);
            return;
        }
        ArchiveModel archive = world.Archive;
        if (expectedLeader is { } expected && expected != primary.Name) archive.Disturbed($"{primary.Name} leads instead of {expected}");
        if (archive.LongestArchiveMs < 100)
        {
            (archive.LongestArchiveMs, archive.LongestRestoreMs) = (world.Rng.Between(100, 20_000), world.Rng.Between(50, 20_000));
            archive.IsCalm = Plot == Plot.Slowness;
        }
        archive.Tools = Plot == Plot.Slowness ? (world.Rng.Pick([0, 5_000, 70_000]), world.Rng.Pick([0, 0, 35_000])) : default;
        world.After(world.Rng.Between(1000, 40_000), () =>
        {
            if (over) return;
            if (Plot == Plot.Slowness || world.Rng.Chance(0.3)) ChangeAsPlanned(primary);
            else if (world.Options.Synchronous || world.Rng.Chance(0.5)) LoseForGood(primary);
            else LoseAheadOfStandbys(primary);
        });
    }

    /// <summary>A fresh clone lacks the older unarchived WAL. If that WAL is lost with its last copy, no rule can help.</summary>
    private bool StandbysCanInherit(SimNode primary) => world.Breaks(Mutation.StandbysRetainNothing)
        ? world.Log.State.Lineage.Length == 1
        : ArchiveModel.FilesOf(primary.Pg.Wal).All(needed => world.Archive.Get(needed.File) is not null
            || world.Nodes.Exists(node => node != primary && node.Pg.Archiver.Has(needed.File)
                && node.Pg.Slots.Seen.Any(slot => needed.File.First == 0
                    || Wal.LengthAt(slot.RestartLsn!.Value) < ArchiveModel.StartOf(needed.File.First + 1))));

    private void ChangeAsPlanned(SimNode primary)
    {
        SyncState sync = world.Log.State.Sync;
        SimNode other = world.Rng.Pick(
            world.Nodes.Where(node => node != primary && (sync.Standbys.IsEmpty || sync.Contains(node.Name, node.Pg.Incarnation))).ToArray());
        SimNode? restarted = world.Rng.Pick([null, null, primary, other]);
        Say(restarted is null ? $"switchover to {other.Name}" : $"restart of {restarted.Name}");
        expectedLeader = restarted is null ? other.Name : primary.Name;
        if (restarted is null) primary.Post(new RequestHandover(HandoverKind.Switchover, primary.Name, other.Name, null, null));
        else restarted.Request = NodeRequest.Restart;
        world.After(3000, Next);
    }

    private void LoseForGood(SimNode primary)
    {
        Say($"{primary.Name} is lost with its disk, and with {primary.Pg.Archiver.Waiting} unarchived files");
        primary.CrashHost();
        primary.Pg.Archiver.LoseDisk();
        primary.Pg.Special = new NoData();
        world.After(world.Rng.Between(30_000, 60_000), () =>
        {
            if (!primary.HostUp) primary.Reboot();
            Next();
        });
    }

    /// <summary>The standbys are cut off until the archive has two segments that they lack.</summary>
    private void LoseAheadOfStandbys(SimNode primary, SegmentRange? awaited = null)
    {
        if (over || Primary != primary) return;
        awaited ??= SegmentRange.Of(primary.Pg.Wal.Timeline, ArchiveModel.SegmentOf(primary.Pg.Wal.Length) + 1);
        primary.Pg.RefusesUntil = world.Now + 1000;
        if (world.Archive.Get(awaited) is not { } branch || Wal.LengthAt(world.Log.State.Lease!.KnownLsn) < ArchiveModel.StartOf(awaited.End))
        {
            world.After(200, () => LoseAheadOfStandbys(primary, awaited));
            return;
        }
        world.Archive.Owed = Wal.Of(branch, ArchiveModel.StartOf(awaited.End));
        LoseForGood(primary);
    }
}
