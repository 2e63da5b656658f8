using System.Numerics;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Directories;

/// <summary>The state file of a replication slot (ReplicationSlotOnDisk in PostgreSQL's slot.c).</summary>
internal static class SlotState
{
    // The format of PostgreSQL 17 to 19.
    private const int Version = 5, Length = 200, ChecksumAt = 4, VersionAt = 8, SyncedAt = 193;

    // The same in all supported versions.
    private const int DatabaseAt = 80, RestartAt = 96;

    /// <summary>The kind and the restart position of a slot; null if the file is damaged or has an unknown format.</summary>
    internal static ReplicationSlot? Read(string name, byte[] state)
    {
        if (state.Length < RestartAt + sizeof(ulong) || BitConverter.ToInt32(state, VersionAt) > Version
            || BitConverter.ToUInt32(state, ChecksumAt) != Checksum(state)) return null;
        var restart = new Lsn(BitConverter.ToUInt64(state, RestartAt));
        return new(name, IsPhysical: BitConverter.ToUInt32(state, DatabaseAt) == 0, null, null, Active: false, restart.IsValid ? restart : null, null, null);
    }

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
