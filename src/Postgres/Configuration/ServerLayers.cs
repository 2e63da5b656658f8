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
        IEnumerable<string> ofInitdb = MachineTuning.OverInitdb(files.Tuned, files.User.Own).Select(static value => value.Key);
        UserFileReading user = files.User with { Own = files.User.Own.RemoveRange(ofInitdb) };
        return Merge(
        [
            new(ServerLayer.Tuning, files.Tuned),
            .. Around(user, new PostgresqlConf(inRole).Values(files.MajorVersion, files.SegmentBytes)),
            new(ServerLayer.Runtime, files.Runtime),
            new(ServerLayer.CommandLine, EnforcedParameters.Configured(inRole, files.MajorVersion)),
        ], static name => !PostgresqlConf.IsRecoveryOfAgent(name));
    }

    /// <summary>The lasting value of one parameter, or null for the default. Reads the operator's files.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="name">A parameter that is neither on the command line nor tuned.</param>
    /// <param name="configured">The value that the agent writes or would write, or null.</param>
    internal static string? ValueOf(PostgresSettings settings, string name, string? configured) => Merge(
        Around(UserFileReading.Read(settings), configured is null ? [] : [new(name, configured)]),
        other => other.Equals(name, StringComparison.OrdinalIgnoreCase)).GetValueOrDefault(name)?.Value;

    private static Layer[] Around(UserFileReading user, IEnumerable<KeyValuePair<string, string>> configured) =>
    [
        new(ServerLayer.OwnFile, user.Own),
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
