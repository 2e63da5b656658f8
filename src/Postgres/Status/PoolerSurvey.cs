using Npgsql;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What the setup of a PgBouncer needs to know about the server.</summary>
/// <param name="Major">The major version.</param>
/// <param name="Connections">The connections that are not reserved for superusers.</param>
/// <param name="Roles">The roles that can log in through PgBouncer.</param>
/// <param name="Databases">The databases that accept connections, by OID.</param>
/// <param name="HasLogin">Whether the proxy's role has its password, and can call the function in the agent's database.</param>
public sealed record PoolerSurvey(int Major, int Connections, int Roles, IReadOnlyList<(string Oid, string Name)> Databases, bool HasLogin)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>Asks the local server, and changes nothing. Null if the server does not answer.</summary>
    public static async Task<PoolerSurvey?> TakeAsync(PostgresSettings settings, Credentials role, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.ForCheck(settings, Limit);
            using QueryTimeout timeout = new(Limit, cancellation);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            await using NpgsqlCommand login = new($"""
                SELECT rolpassword FROM pg_authid WHERE rolname = {Users.Literal(role.Username)} AND rolcanlogin
                    AND has_function_privilege(oid, to_regprocedure('patroni_raft.pooler_login(text)')::oid, 'EXECUTE')
                """, connection);
            bool hasLogin = await login.ExecuteScalarAsync(timeout.Token) is string stored
                && StoredPasswords.Matches(stored, role.Username, role.Password);
            await using NpgsqlCommand query = new($"""
                SELECT current_setting('server_version_num')::int / 10000,
                    current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
                    (SELECT count(*)::int FROM pg_authid WHERE {PoolerRoles.IsClient(settings)}), oid::text, datname::text
                FROM pg_database WHERE {PoolerRoles.AcceptsConnections} ORDER BY oid
                """, connection);
            await using NpgsqlDataReader rows = await query.ExecuteReaderAsync(timeout.Token);
            List<(string, string)> databases = [];
            PoolerSurvey? survey = null;
            while (await rows.ReadAsync(timeout.Token))
            {
                survey ??= new(rows.GetInt32(0), rows.GetInt32(1), rows.GetInt32(2), databases, hasLogin);
                databases.Add((rows.GetString(3), rows.GetString(4)));
            }
            return survey;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return null;
        }
    }
}
