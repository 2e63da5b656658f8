using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Slots;

/// <summary>How much WAL is kept for a member that does not fetch it.</summary>
public static class SlotRules
{
    /// <summary>A slot that nobody uses may keep this many times of what is left on the disk.</summary>
    public const long KeptTimesFree = 4;

    /// <summary>A working archiver or consumer is often behind by fewer segments than this.</summary>
    internal const int NotableSegments = 4;

    /// <summary>
    /// Whether a node gives a slot up, so that a member which is away cannot fill its disk: the member may have to be cloned again, which is better than no
    /// primary.
    /// </summary>
    /// <param name="data">The node's disk. Only the volume of <c>pg_wal</c> counts, because a slot holds no space elsewhere.</param>
    /// <param name="segmentBytes">The size of a WAL segment. PostgreSQL keeps a few segments without any slot.</param>
    /// <param name="isActive">Whether somebody streams from the slot.</param>
    /// <param name="restart">From where on it keeps WAL; null when it keeps none.</param>
    /// <param name="end">End of the node's WAL.</param>
    public static bool GivesUp(DiskHealth data, int segmentBytes, bool isActive, Lsn? restart, Lsn end) =>
        !isActive && restart is { IsValid: true } from && data.FreeBytes >= 0
        && Lsn.Lag(from, end) >= (long)NotableSegments * segmentBytes
        && Lsn.Lag(from, end) / KeptTimesFree > (data.Volumes?.Wal.FreeBytes ?? data.FreeBytes);

    /// <summary>
    /// What operators must know of a slot: one that would fill the disk and that nobody but them may give up, because it is no member's, or a change feed that
    /// ended; empty when there is none.
    /// </summary>
    /// <param name="world">The node.</param>
    /// <param name="data">Its disk.</param>
    public static string Trouble(NodeObservation world, DiskHealth data)
    {
        Lsn? end = world.Server switch { PrimaryServer primary => primary.WriteLsn, StandbyServer standby => standby.ReplayLsn, _ => null };
        foreach (ReplicationSlot slot in world.Slots.All)
        {
            if (end is { } known && GivesUp(data, world.Postgres.SegmentBytes, slot.Active, slot.KeptFrom, known)
                && !IsOfMember(world.State, slot))
                return $"inactive replication slot {slot.Name} retains WAL and will fill the disk; if the slot is no longer needed, run: patroni-raft slots --drop "
                    + $"{slot.Name}";
        }
        return FeedSlots.Trouble(world);
    }

    private static bool IsOfMember(ClusterState state, ReplicationSlot slot) => state.Members.Keys.Any(member => SlotNames.Of(member) == slot.Name);
}
