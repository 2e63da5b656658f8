using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>One line of <c>show-config --effective</c>; secrets are masked.</summary>
/// <param name="Path">The setting.</param>
/// <param name="Value">The value that holds.</param>
/// <param name="Origin">Who decided it.</param>
/// <param name="Note">Why it is not what was written; empty when it is.</param>
public sealed record EffectiveSetting(string Path, string Value, SettingOrigin Origin, string Note = "");

/// <summary>Every value that holds on a node and who decided it.</summary>
public static class EffectiveSettings
{
    /// <summary>The version whose parameter names are shown for a node without data.</summary>
    public const int AssumedMajorVersion = 13;

    private const string EnvironmentSource = "environment variable ";

    /// <summary>The node's own sections, the dynamic settings, then the postgresql section, then its parameters and rules.</summary>
    /// <param name="node">The node's own configuration.</param>
    /// <param name="dynamic">The dynamic configuration.</param>
    /// <param name="facts">The state of the cluster.</param>
    /// <param name="files">The data directory; null for a primary without files.</param>
    public static IReadOnlyList<EffectiveSetting> List(
        NodeConfiguration node, DynamicConfiguration dynamic, ClusterFacts facts = default, ServerFiles? files = null)
    {
        var result = new List<EffectiveSetting>();
        foreach (var setting in LocalConfigurationSchema.Root.Children.Where(c => c.Key is not ("postgresql" or "bootstrap")))
        {
            Local(setting.Key, setting, node.Document[setting.Key], result);
        }

        foreach (var setting in DynamicConfigurationSchema.Root.Children.Where(c => c.Key != "postgresql"))
        {
            var written = dynamic.Document[setting.Key];
            if (written is not null || setting.Default.Length > 0)
            {
                var origin = written is null ? SettingOrigin.Default : SettingOrigin.Dynamic;
                result.Add(Fitted(setting.Key, dynamic) is { } fitted
                    ? new(setting.Key, SettingHints.Seconds(fitted.InForceMs), origin,
                        $"{(fitted.InForceMs > fitted.WrittenMs ? "raised to the minimum" : "fitted to ttl")}, written "
                            + $"{SettingHints.Seconds(fitted.WrittenMs)}")
                    : new(setting.Key, written is null ? setting.Default : Show(written), origin));
            }
        }

        if (node.Postgresql is { } local)
        {
            Postgres(node, local, dynamic, result);
            var sources = new SettingSources(new(node, dynamic, facts), files ?? new(AssumedMajorVersion, IsStandby: false));
            result.AddRange(sources.Parameters().Select(static parameter => Below("postgresql.parameters", parameter)));
            result.AddRange(sources.Rules().Select(static rule => Below("pg_hba", rule)));
        }

        return result;
    }

    /// <summary>A timing that holds otherwise than it was written.</summary>
    private static (long InForceMs, long WrittenMs)? Fitted(string key, DynamicConfiguration dynamic)
    {
        var (inForce, written) = key switch
        {
            "ttl" => (dynamic.TtlMs, dynamic.WrittenTimings.TtlMs),
            "loop_wait" => (dynamic.LoopWaitMs, dynamic.WrittenTimings.LoopWaitMs),
            "retry_timeout" => (dynamic.RetryTimeoutMs, dynamic.WrittenTimings.RetryTimeoutMs),
            _ => (0, 0),
        };
        return inForce == written ? null : (inForce, written);
    }

    private static void Postgres(NodeConfiguration node, LocalPostgres local, DynamicConfiguration dynamic, List<EffectiveSetting> result)
    {
        var effective = EffectivePostgres.Merge(node.Scope, local, dynamic.Postgresql);
        foreach (var entry in effective.Document.Entries)
        {
            var origin = local.Document[entry.Key] is not null && entry.Key != "use_slots" ? SettingOrigin.Local : SettingOrigin.Dynamic;
            Flatten("postgresql." + entry.Key, LocalConfigurationSchema.Root.Known("postgresql")!.Known(entry.Key), entry.Value, origin, result);
        }

        foreach (var setting in PostgresqlSchema.Section.Children.Where(
            c => c.Default.Length > 0 && c.Type != SettingType.Map && effective.Document[c.Key] is null))
        {
            result.Add(new("postgresql." + setting.Key, setting.Default, SettingOrigin.Default));
        }
    }

    private static EffectiveSetting Below(string section, EffectiveSetting setting) =>
        setting with { Path = $"{section}.{setting.Path}", Value = MaskedDocument.WithoutPasswords(setting.Value) };

    /// <summary>A setting that only the node's file and environment decide: what was written, else its default.</summary>
    private static void Local(string path, SettingSchema schema, SettingValue? written, List<EffectiveSetting> result)
    {
        if (schema.Type != SettingType.Map)
        {
            if (written is not null)
            {
                Flatten(path, schema, written, SettingOrigin.Local, result);
            }
            else if (schema.Default.Length > 0)
            {
                result.Add(new(path, schema.Default, SettingOrigin.Default));
            }

            return;
        }

        var map = written as SettingMap;
        foreach (var child in schema.Children.Where(c => map?[c.Key] is not null || (c.Type != SettingType.Map && c.Default.Length > 0)))
        {
            Local($"{path}.{child.Key}", child, map?[child.Key], result);
        }

        foreach (var own in map?.Entries.Where(e => schema.Known(e.Key) is null && e.Value is not SettingNull) ?? [])
        {
            Flatten($"{path}.{own.Key}", schema.UserKeys, own.Value, SettingOrigin.Local, result);
        }
    }

    private static void Flatten(string path, SettingSchema? schema, SettingValue value, SettingOrigin origin, List<EffectiveSetting> result)
    {
        if (value is SettingMap map)
        {
            foreach (var entry in map.Entries)
            {
                Flatten(path + "." + entry.Key, schema?.Child(entry.Key, entry.Value), entry.Value, origin, result);
            }
        }
        else
        {
            var from = origin == SettingOrigin.Local && value.Source?.StartsWith(EnvironmentSource, StringComparison.Ordinal) == true
                ? SettingOrigin.Environment
                : origin;
            result.Add(new(path, schema?.Type == SettingType.Secret ? "***" : Show(value), from));
        }
    }

    private static string Show(SettingValue value) => value is SettingScalar scalar ? scalar.Text : SettingJson.Write(value);
}
