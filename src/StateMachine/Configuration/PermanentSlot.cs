using System.Buffers;
using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>A slot of the section <c>slots</c>: it exists on every node that may lead, and survives a failover.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Database">Database of a logical slot; empty for a physical one.</param>
/// <param name="Plugin">Output plugin of a logical slot; empty for a physical one.</param>
/// <param name="ClusterType">In which kind of cluster it is kept, <c>primary</c> or <c>standby</c>; empty for both.</param>
public sealed record PermanentSlot(string Name, string Database, string Plugin, string ClusterType)
{
    private const int MaximumLength = 63;
    private static readonly SearchValues<char> Letters = SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789_");

    /// <summary>Whether it is a logical slot.</summary>
    public bool IsLogical => Plugin.Length > 0;

    /// <summary>Whether PostgreSQL takes the name: 1 to 63 of a-z, 0-9 and underscore (ReplicationSlotValidateName).</summary>
    public static bool IsName(string name) => name.Length is > 0 and <= MaximumLength && !name.AsSpan().ContainsAnyExcept(Letters);

    /// <summary>
    /// Whether a value is Patroni's short form of a physical slot: whatever Python takes for nothing (<c>name: 0</c>, <c>name: ''</c>, <c>name:</c>).
    /// </summary>
    public static bool IsShortForm(SettingValue value) => value switch
    {
        SettingNull => true,
        SettingScalar { Kind: SettingScalarKind.Text, Text: var text } => text.Length == 0,
        SettingScalar { Kind: SettingScalarKind.Number } number => SettingReader.Number(number) == 0,
        SettingScalar flag => SettingReader.Boolean(flag) == false,
        _ => false,
    };

    /// <summary>The slots of a section, by name; what cannot be one is left out, because an earlier version may have accepted it.</summary>
    public static ImmutableArray<PermanentSlot> Read(SettingMap section)
    {
        if (section.Entries.IsEmpty) return [];
        var slots = ImmutableArray.CreateBuilder<PermanentSlot>();
        foreach (SettingEntry entry in section.Entries)
        {
            if (IsName(entry.Key) && Read(entry.Key, entry.Value) is { } slot) slots.Add(slot);
        }
        slots.Sort(static (a, b) => string.CompareOrdinal(a.Name, b.Name));
        return slots.ToImmutable();
    }

    private static PermanentSlot? Read(string name, SettingValue value)
    {
        if (value is not SettingMap map) return IsShortForm(value) ? new(name, "", "", "") : null;
        string type = Word(map, "type"), clusterType = Word(map, "cluster_type");
        if (type is "" or "physical") return new(name, "", "", clusterType);
        return type == "logical" && SettingReader.Text(map["database"]) is { Length: > 0 } database
            && SettingReader.Text(map["plugin"]) is { Length: > 0 } plugin
            ? new(name, database, plugin, clusterType)
            : null;
    }

    private static string Word(SettingMap map, string key) => SettingReader.Text(map[key])?.ToLowerInvariant() ?? "";
}

/// <summary>An entry of <c>ignore_slots</c>: a slot that matches every given key is never dropped.</summary>
/// <param name="Name">Its name; null for any.</param>
/// <param name="Type"><c>physical</c> or <c>logical</c>; empty for both.</param>
/// <param name="Database">Database of a logical slot; empty for any.</param>
/// <param name="Plugin">Output plugin of a logical slot; empty for any.</param>
public sealed record SlotMatcher(string? Name, string Type, string Database, string Plugin)
{
    /// <summary>The entries of the list.</summary>
    public static ImmutableArray<SlotMatcher> Read(SettingValue? list) => list is SettingList { Items: { IsEmpty: false } items }
        ? [.. items.OfType<SettingMap>().Select(ReadOne)]
        : [];

    /// <summary>Whether a slot is meant.</summary>
    public bool Matches(ReplicationSlot slot) =>
        (Name is null || Name == slot.Name)
        && (Type.Length == 0 || Type == (slot.IsPhysical ? "physical" : "logical"))
        && (Database.Length == 0 || Database == slot.Database)
        && (Plugin.Length == 0 || Plugin == slot.Plugin);

    private static SlotMatcher ReadOne(SettingMap map) =>
        new(SettingReader.Text(map["name"]), Text(map, "type").ToLowerInvariant(), Text(map, "database"), Text(map, "plugin"));

    private static string Text(SettingMap map, string key) => SettingReader.Text(map[key]) ?? "";
}
