using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using static Patroni.Raft.Cli.Generation.ConfigurationTemplate;

namespace Patroni.Raft.Cli.Migration;

/// <summary>
/// Converts the dynamic configuration for a rollback to Patroni. Patroni takes a value that it does not know for the
/// default, which for the synchronous settings is off. It ignores unknown keys, so those stay.
/// </summary>
public static class PatroniExport
{
    private const int FirstWithQuorum = 4;

    /// <summary>The dynamic configuration with the same effect under a major version of Patroni.</summary>
    public static SettingMap Of(ClusterState state, int major)
    {
        SettingMap settings = InBaseUnits(state.Config.Settings.Document, DynamicConfigurationSchema.Root);
        DynamicConfiguration own = state.Config.OwnSettings;
        if (own.SynchronousModeStrict == Strictness.Auto) settings = settings.With("synchronous_mode_strict", Flag(StrictRules.IsStrict(state)));
        return own.SynchronousMode == SynchronousMode.Quorum && major < FirstWithQuorum
            ? settings.With(DefaultReplication.ModeKey, Flag(true))
            : settings;
    }

    /// <summary>Patroni reads whole seconds and bytes, without a unit.</summary>
    private static SettingMap InBaseUnits(SettingMap map, SettingSchema schema) =>
        map.Entries.Aggregate(map, (converted, entry) => (schema.Known(entry.Key), entry.Value) switch
        {
            ({ } section, SettingMap below) => converted.With(entry.Key, InBaseUnits(below, section)),
            ({ Type: SettingType.Duration }, var value) when SettingReader.Milliseconds(value) is { } ms =>
                converted.With(entry.Key, Number((long)Math.Ceiling(ms / 1000.0))),
            ({ Type: SettingType.Bytes }, var value) when SettingReader.Bytes(value) is { } bytes =>
                converted.With(entry.Key, Number(bytes)),
            _ => converted,
        });
}
