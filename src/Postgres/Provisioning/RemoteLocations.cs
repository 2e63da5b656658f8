using System.Collections.Immutable;
using Npgsql;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Provisioning;

/// <summary>Asks another member's PostgreSQL about its tablespaces and its WAL directory.</summary>
public static class RemoteLocations
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);

    /// <summary>The rewind user may read only relative paths, which lead through the links.</summary>
    private const string MarkerQuery = """
        SELECT pg_catalog.count((pg_catalog.pg_stat_file(directory || '/' || $1, true)).size) > 0
        FROM (SELECT 'pg_tblspc/' || oid FROM pg_catalog.pg_tablespace UNION ALL SELECT 'pg_wal') t(directory)
        """;

    /// <summary>The server's tablespace locations; empty if it does not answer.</summary>
    public static Task<ImmutableArray<string>> TablespacesAsync(
        PostgresAddress address, PostgresSettings settings, CancellationToken cancellation) =>
        LeaderInspection.TablespacesAsync(address, settings, Limit, cancellation);

    /// <summary>Whether the server sees this member's marker; null without an answer.</summary>
    public static async Task<bool?> HasMarkerAsync(
        PostgresAddress address, PostgresSettings settings, long token, CancellationToken cancellation) =>
        (await LeaderInspection.AskAsync(address, Limit, cancellation, async timeout =>
        {
            await using LocalServer server = LocalServer.ForRewind(address, settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            await using NpgsqlCommand command = new(MarkerQuery, connection);
            command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = LocationMarkers.NameOf(settings.Name, token) });
            return (await command.ExecuteScalarAsync(timeout.Token), (string?)null);
        })).Answer as bool?;
}
