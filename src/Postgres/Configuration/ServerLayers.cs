using System.Collections.Immutable;

namespace Patroni.Raft.Postgres.Configuration;

/// <summary>The places from which PostgreSQL takes a setting. A later one wins.</summary>
public enum ServerLayer
{
    /// <summary>The values of <see cref="MachineTuning"/>.</summary>
    Tuning,
    /// <summary>postgresql.base.conf, or <c>custom_conf</c>.</summary>
    OwnFile,
    /// <summary>The postgresql.conf that the agent writes.</summary>
    Configured,
    /// <summary>The files that postgresql.conf includes at its end.</summary>
    Runtime,
    /// <summary>postgresql.auto.conf.</summary>
    AlterSystem,
    /// <summary>The postmaster's command line.</summary>
    CommandLine,
}

/// <summary>A value, and the layer that has won.</summary>
public sealed record LayeredValue(string Value, ServerLayer Layer);

/// <summary>The last stage of the settings resolver: combines the agent's settings with the operator's files as PostgreSQL does.</summary>
public static class ServerLayers
{
    /// <summary>Every setting that is not at its default, apart from the upstream and the recovery target. Pure.</summary>
    public static IReadOnlyDictionary<string, LayeredValue> Resolve(PostgresSettings settings, ServerFiles files)
    {
        PostgresSettings inRole = settings.In(files.IsStandby);
        return Merge(
        [
            .. Around(files.Tuned, files.User, new PostgresqlConf(inRole).Values(files.MajorVersion, files.SegmentBytes)),
            new(ServerLayer.Runtime, files.Runtime),
            new(ServerLayer.CommandLine, EnforcedParameters.Configured(inRole, files.MajorVersion)),
        ], static name => !PostgresqlConf.IsRecoveryOfAgent(name));
    }

    /// <summary>The value of <c>shared_preload_libraries</c>, if it comes from a layer below the configuration. Reads the files.</summary>
    public static string? BaseLibraries(PostgresSettings settings) =>
        ServerFiles.Read(settings) is { } files && Resolve(settings, files).GetValueOrDefault("shared_preload_libraries")
            is { Layer: < ServerLayer.Configured, Value.Length: > 0 } found ? found.Value : null;

    /// <summary>The values of the lasting layers, without those that the agent decides at each start or while it runs. Pure.</summary>
    /// <param name="tuned">The values of <see cref="MachineTuning"/>.</param>
    /// <param name="user">The operator's files.</param>
    /// <param name="configured">The values that the agent writes or would write.</param>
    internal static SortedDictionary<string, LayeredValue> Lasting(
        IReadOnlyDictionary<string, string> tuned, UserFileReading user, IEnumerable<KeyValuePair<string, string>> configured) =>
        Merge(Around(tuned, user, configured), static _ => true);

    /// <summary>The values without their layers.</summary>
    internal static ImmutableSortedDictionary<string, string> Plain(IEnumerable<KeyValuePair<string, LayeredValue>> values) =>
        ServerParameters.Of(values.Select(static one => KeyValuePair.Create(one.Key, one.Value.Value)));

    /// <summary>The lasting value of one parameter, or null for the default. Reads the operator's files.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="name">A parameter that is neither on the command line nor tuned.</param>
    /// <param name="configured">The value that the agent writes or would write, or null.</param>
    internal static LayeredValue? Find(PostgresSettings settings, string name, string? configured) =>
        Lasting(ServerParameters.None, UserFileReading.Read(settings), configured is null ? [] : [new(name, configured)])
            .GetValueOrDefault(name);

    /// <inheritdoc cref="Find"/>
    internal static string? ValueOf(PostgresSettings settings, string name, string? configured) =>
        Find(settings, name, configured)?.Value;

    private static Layer[] Around(
        IReadOnlyDictionary<string, string> tuned, UserFileReading user, IEnumerable<KeyValuePair<string, string>> configured) =>
    [
        new(ServerLayer.Tuning, tuned),
        new(ServerLayer.OwnFile, user.Own.RemoveRange(MachineTuning.OverInitdb(tuned, user.Own).Select(static value => value.Key))),
        new(ServerLayer.Configured, configured),
        new(ServerLayer.AlterSystem, user.AlterSystem),
    ];

    private static SortedDictionary<string, LayeredValue> Merge(Layer[] layers, Func<string, bool> isWanted)
    {
        SortedDictionary<string, LayeredValue> result = new(StringComparer.OrdinalIgnoreCase);
        foreach (Layer layer in layers.OrderBy(static layer => layer.Place))
        {
            foreach ((string name, string value) in layer.Values)
                if (isWanted(name)) result[name] = new(value, layer.Place);
        }
        return result;
    }

    private sealed record Layer(ServerLayer Place, IEnumerable<KeyValuePair<string, string>> Values);
}
