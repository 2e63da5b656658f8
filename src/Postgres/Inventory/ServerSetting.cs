using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>The server-wide value of a parameter, without the overrides of a role, a database or a session.</summary>
/// <param name="Value">The value as a configuration file accepts it.</param>
/// <param name="Type">pg_settings.vartype.</param>
/// <param name="Unit">pg_settings.unit.</param>
/// <param name="IsSet">False for a built-in or computed default.</param>
public sealed record ServerSetting(string Value, string Type, string Unit, bool IsSet)
{
    // SHOW prints "(disabled)" for archive_command, and the state of this session's socket for tcp_*.
    private const string SettingsSql = """
        SELECT name, CASE WHEN name = 'archive_command' OR name LIKE 'tcp\_%' THEN reset_val ELSE current_setting(name) END,
          vartype, unit, source, boot_val
        FROM pg_settings WHERE context <> 'internal'
        """;

    internal bool HasValue(string other) => Value == other || ParameterValue.Same(Type, Unit.Length > 0 ? Unit : null, Value, other);

    /// <summary>Reads all parameters. Needs a superuser.</summary>
    internal static async Task<Dictionary<string, ServerSetting>> ReadAllAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        List<string[]> rows = await TextRows.ReadAsync(connection, SettingsSql, cancellation);
        Dictionary<string, string> written = await ReadWrittenAsync(connection, cancellation);
        Dictionary<string, ServerSetting> settings = new(StringComparer.OrdinalIgnoreCase);
        foreach (string[] row in rows)
        {
            (string name, string source, string builtIn) = (row[0], row[4], row[5]);
            ServerSetting shown = new(row[1], row[2], row[3], IsSet: false);
            settings[name] = source switch
            {
                "default" or "override" => shown,
                "configuration file" or "command line" => shown with { IsSet = true },
                // Before version 15, the limit that is computed from the stack size has this source.
                "environment variable" => shown with { IsSet = name != "max_stack_depth" },
                _ => shown with { Value = written.GetValueOrDefault(name, builtIn), IsSet = written.ContainsKey(name) },
            };
        }
        // pg_settings omits a custom parameter, such as app.tenant, unless a loaded library defines it.
        foreach ((string name, string value) in written.Where(static entry => entry.Key.Contains('.')))
            settings.TryAdd(name, new(value, "string", "", IsSet: true));
        return settings;
    }

    /// <summary>The values in the configuration files and on the postmaster's command line. The last value wins.</summary>
    private static async Task<Dictionary<string, string>> ReadWrittenAsync(NpgsqlConnection connection, CancellationToken cancellation)
    {
        const string FilesSql = "SELECT lower(name), setting FROM pg_file_settings WHERE name IS NOT NULL ORDER BY seqno";
        Dictionary<string, string> written = new(StringComparer.OrdinalIgnoreCase);
        foreach (string[] row in await TextRows.ReadAsync(connection, FilesSql, cancellation)) written[row[0]] = row[1];
        string options = await InventoryReader.FileAsync(connection, "'postmaster.opts'", cancellation);
        foreach ((string name, string value) in ParameterOverrides.OnCommandLine(options)) written[name] = value;
        return written;
    }
}
