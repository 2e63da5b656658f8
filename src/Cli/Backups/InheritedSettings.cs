using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Backups;

/// <summary>The one list of the backup's dynamic settings that a cluster from <c>init --from-repo</c> does not inherit.</summary>
internal static class InheritedSettings
{
    // The new cluster must not write to the old cluster's archive.
    private static readonly string[] Never =
    [
        "backup", "pause", "cluster_stopped", "standby_cluster", "postgresql.recovery_conf", "postgresql.create_replica_methods",
        "postgresql.create_replica_method",
        "postgresql.parameters.archive_mode", "postgresql.parameters.archive_command", "postgresql.parameters.archive_library",
        "postgresql.parameters.restore_command",
    ];

    // These commands act on the systems around the original, and no consumer would ever read these slots.
    private static readonly string[] NotByCopy =
    [
        "slots", "permanent_slots", "permanent_replication_slots", "postgresql.parameters.synchronized_standby_slots",
        "postgresql.callbacks", "postgresql.pre_promote", "postgresql.before_stop", "postgresql.post_upgrade",
        "postgresql.parameters.archive_cleanup_command", "postgresql.parameters.recovery_end_command",
    ];

    /// <summary>The dynamic configuration of the new cluster.</summary>
    /// <param name="settings">The dynamic configuration of the backup.</param>
    /// <param name="isCopy">Whether the new cluster has another name, and runs beside the original.</param>
    public static SettingMap Apply(SettingMap settings, bool isCopy) => Inherited(settings, isCopy).Merge(BackupSettings.IdleArchiver);

    /// <summary>Two lines that name the inherited settings and the others.</summary>
    public static IEnumerable<string> Describe(SettingMap settings, bool isCopy)
    {
        SettingMap inherited = Inherited(settings, isCopy);
        string[] kept =
        [
            .. inherited.Without("postgresql").Entries.Select(static entry => entry.Key),
            .. inherited.Section("postgresql").Entries.Select(static entry => $"postgresql.{entry.Key}"),
        ];
        string[] dropped = [.. Dropped(isCopy).Where(path => settings.Find(path) is not null)];
        if (kept.Length > 0) yield return $"Inherited: {string.Join(", ", kept)}.";
        if (dropped.Length > 0) yield return $"Not inherited: {string.Join(", ", dropped)}. 'patroni-raft edit-config' can set them again.";
    }

    private static IEnumerable<string> Dropped(bool isCopy) => isCopy ? Never.Concat(NotByCopy) : Never;

    private static SettingMap Inherited(SettingMap settings, bool isCopy) =>
        Dropped(isCopy).Aggregate(settings, static (rest, path) => Without(rest, path.Split('.')));

    private static SettingMap Without(SettingMap map, ReadOnlySpan<string> path) => path.Length == 1 ? map.Without(path[0])
        : map[path[0]] is SettingMap below ? map.With(path[0], Without(below, path[1..]))
        : map;
}
