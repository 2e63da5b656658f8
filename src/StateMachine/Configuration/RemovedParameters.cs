using System.Collections.Frozen;
using System.Collections.Immutable;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>The server parameters that PostgreSQL has removed (release notes, "Migration"), and what a major upgrade does with them.</summary>
public static class RemovedParameters
{
    /// <summary>The first major version without each parameter.</summary>
    public static FrozenDictionary<string, int> Since { get; } = new (int Version, string Names)[]
    {
        (10, "min_parallel_relation_size sql_inheritance"),
        (13, "wal_keep_segments"),
        (14, "operator_precedence_warning vacuum_cleanup_index_scale_factor"),
        (15, "stats_temp_directory"),
        (16, "force_parallel_mode promote_trigger_file vacuum_defer_cleanup_age"),
        (17, "db_user_namespace old_snapshot_threshold trace_recovery_messages"),
        (19, "escape_string_warning io_workers"),
    }.SelectMany(static row => row.Names.Split(' ').Select(name => KeyValuePair.Create(name, row.Version)))
        .ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <summary>Whether a major version no longer has the parameter.</summary>
    public static bool IsGone(string name, int major) => Since.TryGetValue(name, out int since) && major >= since;

    /// <summary>The patches that translate a dynamic configuration for a new version and back, and a sentence for each change.</summary>
    internal static (string Patch, string Undo, ImmutableArray<string> Report) Translate(SettingMap document, int major)
    {
        (SettingMap patch, SettingMap undo, ImmutableArray<string> report) = (SettingMap.Empty, SettingMap.Empty, []);
        foreach ((string section, SettingValue value, _) in document.Section("postgresql").Entries)
        {
            if (value is not SettingMap parameters || !(section == "recovery_conf" || section.StartsWith("parameters", StringComparison.Ordinal))) continue;
            // The agent converts wal_keep_segments each time it writes postgresql.conf.
            foreach ((string name, SettingValue old, _) in parameters.Entries.Where(entry =>
                IsGone(entry.Key, major) && !PostgresqlSchema.IsKeptWal(entry.Key)))
            {
                string? successor = name.Equals("force_parallel_mode", StringComparison.OrdinalIgnoreCase) ? "debug_parallel_query" : null;
                (patch, undo) = (Set(patch, section, name, new SettingNull()), Set(undo, section, name, old));
                if (successor is not null) (patch, undo) = (Set(patch, section, successor, old), Set(undo, section, successor, new SettingNull()));
                report = report.Add(successor is null
                    ? $"postgresql.{section}.{name} is removed from the dynamic configuration, because PostgreSQL {major} does not have it"
                    : $"postgresql.{section}.{name} is renamed to {successor} in the dynamic configuration");
            }
        }
        return (Write(patch), Write(undo), report);
    }

    private static SettingMap Set(SettingMap map, string section, string name, SettingValue value) => map.With(section, map.Section(section).With(name, value));

    private static string Write(SettingMap sections) => sections.Entries.IsEmpty ? "{}" : SettingJson.Write(SettingMap.Empty.With("postgresql", sections));
}
