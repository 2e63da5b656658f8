using System.Numerics;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>The state file of a replication slot (ReplicationSlotOnDisk in PostgreSQL's slot.c).</summary>
internal static class SlotState
{
    // The format of PostgreSQL 17 to 19.
    private const int Version = 5, Length = 200, ChecksumAt = 4, VersionAt = 8, SyncedAt = 193;

    /// <summary>
    /// Clears the flag <c>synced</c>, which a slot keeps after a promotion. A standby refuses to advance or drop a slot
    /// with that flag. Returns false, and changes nothing, if the format is unknown.
    /// </summary>
    internal static bool TryClearSynced(byte[] state)
    {
        if (state.Length != Length || BitConverter.ToInt32(state, VersionAt) != Version || state[SyncedAt] != 1
            || BitConverter.ToUInt32(state, ChecksumAt) != Checksum(state)) return false;
        state[SyncedAt] = 0;
        return BitConverter.TryWriteBytes(state.AsSpan(ChecksumAt), Checksum(state));
    }

    private static uint Checksum(byte[] state) => ~state.Skip(VersionAt).Aggregate(uint.MaxValue, BitOperations.Crc32C);
}
