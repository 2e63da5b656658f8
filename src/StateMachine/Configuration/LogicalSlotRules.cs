using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// What permanent logical slots need: <c>wal_level</c> logical and slots of members. Asked before a change is proposed, as <see cref="UnsupportedSettings"/>.
/// </summary>
public static class LogicalSlotRules
{
    private const string WalLevel = "postgresql.parameters.wal_level", UseSlots = "postgresql.use_slots";

    /// <summary>The problems of logical slots that are asked for.</summary>
    /// <param name="asked">Where they are asked for: the configuration, or what is merged into it.</param>
    /// <param name="whole">The configuration as it is to be.</param>
    /// <param name="before">The configuration that holds, whose slots need not be judged again; null to judge all.</param>
    public static IEnumerable<ConfigurationProblem> Of(SettingMap asked, SettingMap whole, SettingMap? before) =>
        from section in DynamicConfigurationRules.SlotSections
        let why = WhyNot(whole)
        where why is not null
        from slot in asked.Section(section).Entries
        where IsLogical(slot.Value) && !(before?.Section(section)[slot.Key] is { } held && SettingJson.Write(held) == SettingJson.Write(slot.Value))
        select new ConfigurationProblem($"{section}.{slot.Key}", why, ConfigurationProblemKind.NotAllowedHere, slot.KeyLine, slot.Value.Source);

    /// <summary>
    /// Why a change must not take away what logical slots need, or null. PostgreSQL would not start with a logical slot and a lower <c>wal_level</c>, and
    /// standbys would keep copies that nobody may drop.
    /// </summary>
    /// <param name="whole">The configuration as it is to be.</param>
    /// <param name="before">The configuration that holds.</param>
    public static ConfigurationProblem? Taken(SettingMap whole, SettingMap before)
    {
        if (SlotsIn(whole).FirstOrDefault() is not { } slot) return null;
        string? path = IsWalLogical(before) && !IsWalLogical(whole) ? WalLevel : AreSlotsUsed(before) && !AreSlotsUsed(whole) ? UseSlots : null;
        return path is null ? null
            : new(path, $"cannot be changed while the logical slot {slot} is configured: remove the slot from 'slots' first",
                ConfigurationProblemKind.Conflict, 0, null);
    }

    /// <summary>Whether standbys are to have copies of logical slots: the configuration asks for some, or tells the server itself to copy.</summary>
    internal static bool AreCopied(DynamicConfiguration read) =>
        !read.IsStandbyCluster && IsWalLogical(read.Document) && AreSlotsUsed(read.Document)
        && (read.PermanentSlots.Any(static slot => slot.IsLogical && slot.ClusterType != "standby")
            || SettingReader.Boolean(read.Document.Find("postgresql.parameters.sync_replication_slots")) == true);

    /// <summary>Whether logical consumers wait for the standbys.</summary>
    internal static bool AreAwaited(DynamicConfiguration read) => AreCopied(read)
        || (SettingReader.Boolean(read.Document["manage_synchronized_standby_slots"]) == true
            && read.SynchronousMode != SynchronousMode.Off && AreSlotsUsed(read.Document));

    private static string? WhyNot(SettingMap whole) =>
        !IsWalLogical(whole) ? $"a logical slot needs {WalLevel}: logical, and PostgreSQL must be restarted after that change"
        : !AreSlotsUsed(whole) ? $"a logical slot needs {UseSlots}: true"
        : SlotsIn(whole).Count() > Limits.SlotPositionCapacity ? $"a cluster keeps at most {Limits.SlotPositionCapacity} logical slots: remove another logical slot first"
        : null;

    private static IEnumerable<string> SlotsIn(SettingMap document) =>
        DynamicConfigurationRules.SlotSections.SelectMany(section => document.Section(section).Entries).Where(static slot => IsLogical(slot.Value))
            .Select(static slot => slot.Key);

    private static bool IsLogical(SettingValue slot) =>
        slot is SettingMap map && string.Equals(SettingReader.Text(map["type"]), "logical", StringComparison.OrdinalIgnoreCase);

    private static bool IsWalLogical(SettingMap document) =>
        string.Equals(SettingReader.Text(document.Find("postgresql.parameters.wal_level"))?.Trim('\''), "logical", StringComparison.OrdinalIgnoreCase);

    private static bool AreSlotsUsed(SettingMap document) => SettingReader.Boolean(document.Find("postgresql.use_slots")) != false;
}
