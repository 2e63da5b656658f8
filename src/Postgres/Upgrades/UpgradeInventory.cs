using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Slots;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>Names what a major upgrade cannot carry over, and compares each member with its state before the upgrade.</summary>
public static class UpgradeInventory
{
    /// <summary>From this version on, pg_upgrade keeps logical slots and the state of subscriptions.</summary>
    private const int KeepsLogicalMajor = 17;

    /// <summary>Returns one line for each difference. A member that has joined since has nothing to compare.</summary>
    /// <exception cref="IOException">The server cannot be read.</exception>
    public static async Task<string> CompareAsync(PostgresSettings settings, UpgradeRecord record, ClusterState state, CancellationToken cancellation)
    {
        if (InstanceInventory.Load(FileOf(settings)) is not { } before) return "";
        bool IsRecreated(InventoryItem item) => item.Kind == InventoryItem.Slot && IsManaged(item.Name, state);
        // After post_upgrade, the archive settings return with a reload that may still be under way.
        for (int attempts = settings.PreparesArchive ? 10 : 1; ; await Task.Delay(TimeSpan.FromMilliseconds(300), cancellation))
        {
            IReadOnlyList<string> differences = InventoryComparison.Differences(before.Without(IsRecreated),
                (await ReadAsync(settings, cancellation)).Without(IsRecreated), [.. record.Paths.Select(static move => (move.Key, move.Value))]);
            if (differences.Count == 0) return "the settings and objects are the same as before the upgrade";
            if (--attempts == 0) return string.Join('\n', differences.Select(static line => $"differs from before the upgrade: {line}"));
        }
    }

    internal static string FileOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "before-upgrade.json");

    private static async Task<InstanceInventory> ReadAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        (InstanceInventory? inventory, string? problem) = await InventoryReader.ReadAsync(settings, TimeSpan.MaxValue, cancellation);
        return inventory ?? throw new IOException($"cannot read the settings and objects of the server: {problem}");
    }

    /// <summary>The reasons to refuse the upgrade.</summary>
    internal static IEnumerable<string> Obstacles(InstanceInventory inventory) => inventory.Items
        .Where(item => item.Kind == InventoryItem.Subscription && inventory.Major < KeepsLogicalMajor)
        .Select(item => $"the {item} would skip rows, because pg_upgrade keeps its state only from PostgreSQL {KeepsLogicalMajor} on. "
            + "Disable the subscription, note its position, set its slot_name to NONE and drop it. After the upgrade, create it again on the same slot. "
            + "See 'Subscriptions' in docs/upgrades.md");

    /// <summary>Reads the inventory before an upgrade. A database that was not checked may have an obstacle, on any member.</summary>
    /// <exception cref="IOException">The inventory is incomplete.</exception>
    internal static async Task<InstanceInventory> ReadCompleteAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        InstanceInventory inventory = await ReadAsync(settings, cancellation);
        return inventory.UnreadDatabases is not [var first, ..] ? inventory
            : throw new IOException($"the database {first} was not checked, because it was locked, refused the login or did not "
                + "answer in time. Check pg_locks and the PostgreSQL log, and repeat the command");
    }

    /// <summary>What happens to an item, or null if it is simply kept.</summary>
    internal static string? Describe(InventoryItem item, int from, bool isStandby, ClusterState state)
    {
        if (item.Kind == InventoryItem.Subscription && !isStandby)
            return $"the {item} continues. After 'upgrade rollback' it would lack the changes since the upgrade, and must be synchronized again";
        if (item.Kind != InventoryItem.Slot) return null;
        bool isManaged = IsManaged(item.Name, state);
        if (item.Value == "physical")
            return isManaged ? null : $"the physical slot {item.Name} is lost. Create it again afterwards, or list it under 'slots'. Its consumer must start anew";
        if (isStandby) return isManaged ? null : $"the logical slot {item.Name} is lost on this standby, unless it is synchronized from the primary";
        if (from >= KeepsLogicalMajor)
            return $"the logical slot {item.Name} is copied if its consumer has read all changes when the primary stops; otherwise the upgrade rolls back";
        return isManaged
            ? $"the logical slot {item.Name} is created again, and loses the changes that its consumer has not read"
            : $"the logical slot {item.Name} is lost, because pg_upgrade copies logical slots only from PostgreSQL {KeepsLogicalMajor} on";
    }

    private static bool IsManaged(string slot, ClusterState state) => slot == SlotPlan.Keeper
        || state.Members.Keys.Any(node => SlotNames.Of(node) == slot) || state.Settings.PermanentSlots.Any(permanent => permanent.Name == slot);
}
