using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>Reduces the parameters with which a production server reserves memory or disk space.</summary>
internal static class SandboxLimits
{
    private const long Page = 8192, Kilobyte = 1024, Megabyte = 1024 * 1024;

    /// <summary>The largest value of each parameter, and the unit of a value that has none.</summary>
    private static readonly Dictionary<string, (string Most, long Unit)> Limits = new(StringComparer.OrdinalIgnoreCase)
    {
        ["shared_buffers"] = ("128MB", Page),
        ["wal_buffers"] = ("16MB", Page),
        ["maintenance_work_mem"] = ("256MB", Kilobyte),
        ["autovacuum_work_mem"] = ("256MB", Kilobyte),
        ["min_dynamic_shared_memory"] = ("0", Megabyte),
        ["min_wal_size"] = ("80MB", Megabyte),
        ["max_wal_size"] = ("1GB", Megabyte),
        ["wal_keep_size"] = ("1GB", Megabyte),
        ["wal_keep_segments"] = ("64", 1),
        ["max_connections"] = ("1000", 1),
        ["max_prepared_transactions"] = ("1000", 1),
        ["max_locks_per_transaction"] = ("512", 1),
        ["max_pred_locks_per_transaction"] = ("128", 1),
    };

    /// <summary>Returns the reduced parameters, and adds a phrase for each change.</summary>
    public static SettingMap Apply(SettingMap parameters, List<string> changes)
    {
        foreach (SettingEntry entry in parameters.Entries)
        {
            if (entry.Value is not SettingScalar value || Reduced(entry.Key, value) is not { } reduced) continue;
            changes.Add($"{entry.Key} from {value.Text} to {reduced}");
            parameters = parameters.With(entry.Key, Text(reduced));
        }
        return parameters;
    }

    private static string? Reduced(string name, SettingScalar value)
    {
        if (name.Equals("huge_pages", StringComparison.OrdinalIgnoreCase)) return SettingReader.Boolean(value) == true ? "try" : null;
        return Limits.TryGetValue(name, out var limit) && Size(value, limit.Unit) > Size(Text(limit.Most), limit.Unit) ? limit.Most : null;
    }

    private static decimal? Size(SettingScalar value, long unit) => (SettingReader.Number(value) * unit) ?? SettingReader.Bytes(value);

    private static SettingScalar Text(string text) => new(text, SettingScalarKind.Text);
}
