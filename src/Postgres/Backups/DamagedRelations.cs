using System.Data.Common;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Backups;

/// <summary>Names the relations in whose files a backup found invalid page checksums.</summary>
public static partial class DamagedRelations
{
    private const int MostNames = 5;
    private static readonly TimeSpan QueryLimit = TimeSpan.FromSeconds(10);

    /// <summary>The first few relations of a backup, as the primary knows them now.</summary>
    /// <exception cref="IOException">The repository cannot be read.</exception>
    public static async Task<string> DescribeAsync(PostgresSettings settings, string label, CancellationToken cancellation)
    {
        IReadOnlyList<string> files =
            (await new PgBackRest(settings.Repository!).ReadDetailsAsync(label, cancellation))?.DamagedFiles ?? [];
        List<string> names = [];
        foreach (string file in files.Take(MostNames))
            names.Add(await FindAsync(settings, file, cancellation) is { Length: > 0 } name ? $"{name} (file {file})" : $"the file {file}");
        return string.Join(", ", names) + (files.Count > MostNames ? $" and {files.Count - MostNames} more files" : "");
    }

    /// <summary>Null if the relation is gone, or its database cannot be queried. The damage can be in a catalog.</summary>
    private static async Task<string?> FindAsync(PostgresSettings settings, string file, CancellationToken cancellation)
    {
        if (RelationFile().Match(file) is not { Success: true, Groups: var parts }) return null;
        try
        {
            await using LocalServer server = LocalServer.Of(settings, QueryLimit);
            string? database = !parts["database"].Success ? settings.Database
                : await server.ScalarAsync($"SELECT datname::text FROM pg_catalog.pg_database WHERE oid = {parts["database"]}", cancellation);
            if (string.IsNullOrEmpty(database)) return null;
            string space = parts["space"].Success ? parts["space"].Value : parts["database"].Success ? "1663" : "1664";
            await using LocalServer owner = LocalServer.ForPolling(settings, QueryLimit).Visiting(settings, database);
            return await owner.ScalarAsync($"""
                SELECT pg_catalog.format('%s.%I in the database %I', relnamespace::regnamespace, relname, pg_catalog.current_database())
                FROM pg_catalog.pg_class WHERE oid = pg_catalog.pg_filenode_relation({space}::oid, {parts["node"]}::oid)
                """, cancellation);
        }
        catch (Exception error) when (error is DbException or SocketException or TimeoutException)
        {
            return null;
        }
    }

    [GeneratedRegex(@"^(?:global|(?:base|(?:pg_tblspc/)?(?<space>[0-9]+)/PG_[^/]+)/(?<database>[0-9]+))/(?<node>[0-9]+)")]
    private static partial Regex RelationFile();
}
