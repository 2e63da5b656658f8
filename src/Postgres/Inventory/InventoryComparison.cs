using Patroni.Raft.Postgres.Configuration;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>Compares two inventories. Pure.</summary>
public static class InventoryComparison
{
    // The agent changes these parameters with the role of the node and with the state of the cluster.
    private static readonly string[] Managed =
    [
        "synchronous_standby_names", "synchronized_standby_slots", "sync_replication_slots", "hot_standby_feedback", "wal_recycle",
        "config_file", "data_directory", "hba_file", "ident_file", "external_pid_file", "stats_temp_directory",
    ];

    // Any other text can be a command, a connection string or a key of an application.
    private static readonly string[] PublicTexts =
    [
        "search_path", "TimeZone", "log_timezone", "DateStyle", "default_text_search_config", "default_tablespace", "temp_tablespaces", "cluster_name",
        "shared_preload_libraries", "session_preload_libraries", "lc_messages", "lc_monetary", "lc_numeric", "lc_time", "listen_addresses",
        "unix_socket_directories", "log_directory", "log_destination", .. InventoryReader.FileSettings,
    ];

    /// <summary>One line for each difference. No line contains a value that can be a secret.</summary>
    /// <param name="before">The expected state.</param>
    /// <param name="after">The state that was found.</param>
    /// <param name="moved">Directories that have moved. A value may name the old or the new path.</param>
    public static IReadOnlyList<string> Differences(InstanceInventory before, InstanceInventory after, params (string From, string To)[] moved)
    {
        IEnumerable<string> Spellings(string value) =>
            [value, .. moved.Select(move => value.Replace(move.From, move.To, StringComparison.Ordinal))];
        string[] unread = [.. before.UnreadDatabases.Union(after.UnreadDatabases)];
        bool IsUnread(InventoryItem item) => unread.Contains(item.Database);
        return
        [
            .. OfSettings(before, after, Spellings),
            .. OfItems(before.Without(IsUnread), after.Without(IsUnread), Spellings),
            .. unread.Select(static name => $"the database {name} was not compared, because it was locked, refused the login or was not read in time"),
        ];
    }

    /// <summary>Whether the value of a parameter may be shown.</summary>
    public static bool IsPublic(string name, ServerSetting setting) => setting.Type != "string" || setting.Value.Length == 0 || PublicTexts.Contains(name);

    private static IEnumerable<string> OfSettings(InstanceInventory before, InstanceInventory after, Func<string, IEnumerable<string>> spellings)
    {
        foreach (string name in before.Settings.Keys.Union(after.Settings.Keys).Except(Managed).Order(StringComparer.OrdinalIgnoreCase))
        {
            (ServerSetting? old, ServerSetting? now) = (before.Settings.GetValueOrDefault(name), after.Settings.GetValueOrDefault(name));
            // Defaults depend on the version and on the machine.
            if (PostgresqlConf.RecoveryParameters.Contains(name) || (old is not { IsSet: true } && now is not { IsSet: true })) continue;
            if (old is null && before.Major != after.Major) continue;
            if (ServerCertificate.IsManaged(old?.Value) && ServerCertificate.IsManaged(now?.Value)) continue;
            // A new version can change the type, as with log_connections.
            if (old is not null && now is not null && (old.HasValue(now.Value) || spellings(old.Value).Any(now.HasValue))) continue;
            yield return now is null ? $"the setting {name} is missing"
                : old is null ? $"the setting {name} is additional"
                : $"the setting {name} {Change(old.Value, now.Value, IsPublic(name, old) && IsPublic(name, now))}";
        }
    }

    private static IEnumerable<string> OfItems(InstanceInventory before, InstanceInventory after, Func<string, IEnumerable<string>> spellings)
    {
        ILookup<string, InventoryItem> old = before.Items.ToLookup(static item => $"{item}"), now = after.Items.ToLookup(static item => $"{item}");
        foreach (InventoryItem item in old.Select(static same => same.First()))
        {
            if (now[$"{item}"].FirstOrDefault() is not { } found) yield return $"the {item} is missing";
            else if (!spellings(item.Value).Contains(found.Value) && (item.Kind != InventoryItem.Extension || before.Major == after.Major))
                yield return $"the {item} {Change(item.Value, found.Value, item.Kind != InventoryItem.Rule)}";
        }
        foreach (IGrouping<string, InventoryItem> added in now.Where(same => !old.Contains(same.Key))) yield return $"the {added.Key} is additional";
        if (!Rules(before).Intersect(Rules(after)).SequenceEqual(Rules(after).Intersect(Rules(before)))) yield return "the pg_hba rules have another order";
    }

    private static IEnumerable<string> Rules(InstanceInventory inventory) =>
        inventory.Items.Where(static item => item.Kind == InventoryItem.Rule).Select(static item => item.Name);

    private static string Change(string old, string now, bool isPublic) => isPublic ? $"is '{now}' instead of '{old}'" : "has another value";
}
