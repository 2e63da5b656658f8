using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Simulation;

/// <summary>
/// Reads from a permanent physical slot, as pg_receivewal does: it has WAL up to some point, and asks whoever leads for what comes behind it. (r): a node of
/// which the cluster says that the reader could go on there has that.
/// </summary>
internal sealed class ReceiverModel(World world)
{
    public const string Slot = "archive";
    private Wal? received;
    private (SimHost Node, int Server)? source;
    private long restsUntil;

    /// <summary>It is away for a while.</summary>
    public void Rest(int forMs) => restsUntil = world.Now + forMs;

    /// <summary>How far it has received what a host sends; null while it is not connected there.</summary>
    public Lsn? PositionAt(SimHost host) =>
        source is { } from && from.Node == host && from.Server == host.Pg.Life && world.Now >= restsUntil ? received?.End : null;

    public void Tick()
    {
        if (world.Options.Plot != Plot.Slots || world.Log.State.Leadership is not Led { Lease.Holder: var holder }) return;
        SimNode node = world.NodeOf(holder)!;
        if (node is not { HostUp: true, HostIsFrozen: false, Pg: { State: Processes.Primary, IsHung: false } pg }
            || pg.Slots.Seen.FirstOrDefault(static slot => slot.Name == Slot)?.RestartLsn is not { } kept) return;
        // What a failover has lost people take away again.
        Wal had = received?.CommonWith(pg.Wal) ?? Wal.Of(pg.Wal.Branch, Wal.LengthAt(kept));
        if (kept > had.End)
        {
            if (source == (node, pg.Life)) throw new InvariantViolation("r", $"{node.Name} keeps WAL from {kept} on for who has {had}");
            // An error, now or when it comes back, that people answer by beginning anew.
            had = Wal.Of(pg.Wal.Branch, Wal.LengthAt(kept));
        }
        source = (node, pg.Life);
        received = world.Now < restsUntil ? had : Wal.Of(pg.Wal.Branch, Math.Min(pg.Wal.Length, had.Length + world.Rng.Between(1, 40)));
    }

    /// <summary>Holds a standby to what it says of its copy.</summary>
    public void CheckReady(SimHost standby, ImmutableArray<SlotDuty> plan)
    {
        if (standby.Pg.State != Processes.Standby || received is not { } had
            || plan.FirstOrDefault(static duty => duty.Name == Slot) is not { IsReady: true, Present.RestartLsn: { } kept }) return;
        // Who has left the history that was read will be rewound, and its slots go with that.
        if (!had.IsPrefixOf(standby.Pg.Wal) && !standby.Pg.Wal.IsPrefixOf(had)) return;
        if (kept > had.End)
            throw new InvariantViolation("r",
                $"{standby.Name} says that the reader of {Slot} could go on there, which has {had}, and keeps WAL from {kept} on");
    }
}
