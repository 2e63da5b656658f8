using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>
/// The replication of a new cluster. The choice is written into its first dynamic configuration, because an absent
/// <c>synchronous_mode</c> means asynchronous replication in every stored configuration.
/// </summary>
public static class DefaultReplication
{
    /// <summary>The key that chooses the mode.</summary>
    public const string ModeKey = "synchronous_mode";

    /// <summary>The parameter that the agent manages in synchronous mode.</summary>
    public const string NamesParameter = "synchronous_standby_names";

    private static readonly string[] ParameterSections =
        ["parameters", "parameters_primary", "parameters_replica", "base_parameters"];

    /// <summary>The replication of <c>init</c> and of the sandbox.</summary>
    public static SettingMap Profile { get; } = SettingJson.ParseObject("""
        {"synchronous_mode": "quorum", "synchronous_mode_strict": "auto", "synchronous_cross_site": "prefer_remote",
         "manage_subscriptions": true}
        """, [])!;

    /// <summary>Whether a node's file or a dynamic configuration says how commits are confirmed.</summary>
    public static bool IsChosen(SettingMap settings) => settings[ModeKey] is not null
        || ParameterSections.SelectMany(section => settings.Section($"postgresql.{section}").Entries)
            .Any(static parameter => parameter.Key.Equals(NamesParameter, StringComparison.OrdinalIgnoreCase));

    /// <summary>
    /// The first configuration of a cluster from a file. The mode is not <c>quorum</c>, which would empty the load
    /// balancers that check <c>/sync</c> and <c>/async</c>.
    /// </summary>
    /// <param name="file">The node's file.</param>
    /// <param name="featureLevel">The highest level that all members support.</param>
    public static SettingMap ForFile(SettingMap file, int featureLevel = FeatureLevels.SupportedFeatureLevel)
    {
        SettingMap written = file.Section("bootstrap.dcs");
        SettingMap WithDefault(SettingMap settings, string key) =>
            featureLevel < FeatureLevels.ProfileLevel ? settings : settings.With(key, settings[key] ?? Profile[key]!);

        if (!IsChosen(written) && !IsChosen(file.Without(ModeKey)))
            written = WithDefault(written.With(ModeKey, new SettingScalar("true", SettingScalarKind.Boolean)), "synchronous_mode_strict");
        bool isSynchronous = written[ModeKey] is { } mode && SettingReader.Boolean(mode) != false;
        return isSynchronous ? WithDefault(written, "manage_subscriptions") : written;
    }

    /// <summary>The settings of a cluster that is made from another, with exactly the replication of that source.</summary>
    /// <param name="defaults">The settings for the keys that the source lacks.</param>
    /// <param name="source">The source's dynamic configuration.</param>
    public static SettingMap Inherit(SettingMap defaults, SettingMap source) =>
        Profile.Entries.Aggregate(defaults, static (rest, entry) => rest.Without(entry.Key)).Merge(source)
            .With(ModeKey, source[ModeKey] ?? new SettingScalar("false", SettingScalarKind.Boolean));
}
