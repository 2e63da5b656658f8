using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Primary;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Node;

/// <summary>Takes an observation into the memory of every feature. Trackers read the observation, never a view that is half built.</summary>
internal static class MemoryUpdate
{
    public static NodeMemory Of(
        NodeMemory known, NodeObservation world, ServerView server, LeaseKeeper lease, ArmingChange arming, WalPosition? missing)
    {
        long now = world.NowMs, lookedMs = world.Postgres.LookedMs;
        StallTracker stall = known.Stall.Observe(
            world, world.Postgres.PortProbe, lookedMs, world.Raft.Timers.LeaseAtMs, known.Sync.IsFailing(now));
        return known with
        {
            Lease = OfLease(known.Lease, world, lease, stall),
            Actions = known.Actions.Observe(world, arming),
            Replication = known.Replication.Observe(world, server, missing, known.Actions.Last?.EndedMs),
            Slots = OfSlots(known.Slots, world, server),
            Sync = SyncKeeper.Observe(world, known.Sync, lookedMs, world.Sync.Contacts, known.Routine.RenewedAtMs),
            Task = TaskTracker.Observe(known.Task, world, known.Configuration.Version == world.State.Config.Version),
            Stall = stall,
            RemoteOutage = RemoteOutage.Observe(known.RemoteOutage, world),
            CandidateLag = SwitchoverDecisions.ObserveCandidateLag(known.CandidateLag, world),
            CandidateReplay = ReplayWait.Observe(known.CandidateReplay, world),
            Successor = SuccessorWait.Observe(known.Successor, world),
            ArchiveFailover = ArchiveFailoverDecisions.Observe(known.ArchiveFailover, world),
            Disks = known.Disks.Observe(world.Directory.DiskProbe, world.Raft.DiskProbe, now, world.State.Settings.TtlMs,
                StallLimits.LimitMs(world)),
            Operation = world.Raft.LeadsGroup ? OperationProgress.Observe(known.Operation, new(world.State, world.UnixNowMs)) : null,
            Switchover = AutomaticSwitchover.Observe(known.Switchover, world),
            DemotionMark = DemotionDecisions.ObserveMark(known.DemotionMark, world),
            Clients = known.Clients.Observe(world.State, now),
        };
    }

    private static LeaseMemory OfLease(LeaseMemory known, NodeObservation world, LeaseKeeper lease, StallTracker stall) => known with
    {
        Keeper = lease,
        Clocks = world.Agent.Clocks is { } read ? known.Clocks.Observe(read.BootMs, read.UnixMs) : known.Clocks,
        SeenMs = world.NowMs,
        Service = ServiceTracker.Observe(known.Service, world, stall),
        UnrenewedSinceMs = QuorumDecisions.IsUnrenewed(world, lease.Held) ? known.UnrenewedSinceMs ?? world.NowMs : null,
    };

    private static SlotMemory OfSlots(SlotMemory known, NodeObservation world, ServerView server)
    {
        SlotWatch watch = known.Watch.Observe(world.Slots.All, world.NowMs).Observe(server, world.Slots.All, world.NowMs);
        return known with
        {
            Watch = watch,
            FeedStandbys = FeedStandbys.Of(world, watch, known.FeedStandbys),
            Copies = known.Copies.Observe(world),
            Consumed = world.State.Lease is { OwnRenewal: true } held && held.Holder != world.Self ? held.Slots : known.Consumed,
        };
    }
}
