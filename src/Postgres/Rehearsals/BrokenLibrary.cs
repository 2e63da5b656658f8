using Npgsql;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>A preloaded library that ends the logins of the agent's role in one database.</summary>
/// <param name="Error">The error of a login with the library.</param>
/// <param name="Reset">The statement that removes the setting, or null if the setting is in a file.</param>
/// <param name="IsForRole">Whether the setting applies only to the agent's role.</param>
/// <param name="IsForDatabase">Whether the setting applies only to this database.</param>
internal sealed record BrokenLibrary(PostgresException Error, string? Reset, bool IsForRole, bool IsForDatabase)
{
    // The most specific setting is in effect.
    private static readonly string SettingSql = $"""
        SELECT {CatalogNames.Bytes("reset")}, for_role::text, for_database::text FROM (
          SELECT 'ALTER ROLE ' || CASE s.setrole WHEN 0 THEN 'ALL' ELSE quote_ident(session_user) END
              || CASE s.setdatabase WHEN 0 THEN '' ELSE ' IN DATABASE ' || quote_ident(current_database()) END
              || ' RESET ' || split_part(setting, '=', 1),
            s.setrole <> 0, s.setdatabase <> 0
          FROM pg_db_role_setting s, unnest(s.setconfig) setting
          WHERE setting ~ '^(session|local)_preload_libraries=.'
            AND s.setrole IN (0, (SELECT oid FROM pg_roles WHERE rolname = session_user))
            AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
          ORDER BY s.setrole = 0, s.setdatabase = 0 LIMIT 1
        ) found (reset, for_role, for_database)
        """;

    private const string FileSql =
        "SELECT name FROM pg_file_settings WHERE name ~* '^(session|local)_preload_libraries$' AND setting <> ''";

    /// <summary>Whether every role in every database loads the library.</summary>
    public bool AffectsAll => !IsForRole && !IsForDatabase;

    /// <summary>The next step. The operator's own login fails too, so it needs the options that the agent has used.</summary>
    public string Advice => Reset is null
        ? "install the library on this member, or remove it from session_preload_libraries or local_preload_libraries"
        : $"install the library on this member, or start psql on the primary with PGOPTIONS='{SessionOptions.NoLibraries}' "
            + $"and run: {Reset}";

    /// <summary>Finds the setting, if <paramref name="server"/> had to open the connection without its libraries.</summary>
    public static async Task<BrokenLibrary?> FindAsync(
        LocalServer server, NpgsqlConnection connection, CancellationToken cancellation)
    {
        if (server.LibraryError is not { } error) return null;
        List<string[]> rows = await TextRows.ReadAsync(connection, SettingSql, cancellation);
        if (rows is [[var reset, var forRole, var forDatabase]])
            return new(error, reset, forRole == "true", forDatabase == "true");
        // Without any library, the first login has failed for another reason, which has passed.
        return await TextRows.ReadAsync(connection, FileSql, cancellation) is []
            ? null
            : new(error, null, IsForRole: false, IsForDatabase: false);
    }
}
