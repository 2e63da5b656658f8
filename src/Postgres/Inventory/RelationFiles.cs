using Npgsql;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>
/// The result of a search for relations without a main file. PostgreSQL notices such a loss only when a query needs the
/// file, and a backup copies the files that exist. No relation is read or locked.
/// </summary>
/// <param name="Missing">The missing files and directories, for messages.</param>
/// <param name="NotChecked">The databases that could not be searched, each with the cause.</param>
internal sealed record RelationFiles(IReadOnlyList<string> Missing, IReadOnlyList<string> NotChecked)
{
    private const int MostNames = 5;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The databases with their directories. A connection limit of -2 marks a database whose DROP DATABASE has begun.
    /// </summary>
    internal const string Databases = $"""
        SELECT datname::text AS name, datallowconn AS is_open, datconnlimit <> -2 AS is_valid,
          CASE dattablespace WHEN 1663 THEN 'base' ELSE 'pg_tblspc/' || dattablespace || {VersionDirectory} END || '/' || oid AS path
        FROM pg_database
        """;

    /// <summary>The directory of this server's version inside a tablespace, with a leading slash.</summary>
    internal const string VersionDirectory = """
        (SELECT '/PG_' || current_setting('server_version_num')::int / 10000 || '_' || catalog_version_no FROM pg_control_system())
        """;

    // No login is possible without these two files.
    private const string Directories = $"""
        SELECT name, coalesce((
          SELECT min(path || file) FROM unnest(ARRAY['', '/PG_VERSION', '/pg_filenode.map']) file
          WHERE (pg_stat_file(path || file, true)).size IS NULL), '')
        FROM ({Databases}) d WHERE is_open AND is_valid ORDER BY 1
        """;

    // A table access method other than heap may keep its data elsewhere.
    private const string Relations = """
        SELECT path || CASE WHEN relisshared THEN '' ELSE format(' (%s in the database %I)', oid::regclass, current_database()) END
        FROM pg_class, pg_relation_filepath(oid) path
        WHERE relpersistence = 'p' AND (relkind IN ('i', 'S') OR relam = 2)
          AND path IS NOT NULL AND (pg_stat_file(path, true)).size IS NULL
        """;

    /// <summary>The first few missing files, or null.</summary>
    public string? Damage => Missing.Count == 0 ? null : Brief(Missing);

    /// <summary>The end of a run's description if a database was not checked. Otherwise empty.</summary>
    public string Remark => NotChecked.Count == 0 ? "" : $"; not checked for missing files: {Brief(NotChecked)}";

    /// <summary>Whether a lock or a time limit has kept a database from being searched.</summary>
    public bool IsUnfinished { get; private init; }

    /// <summary>Searches all valid databases of the local instance that allow connections.</summary>
    /// <exception cref="NpgsqlException">The databases cannot be listed.</exception>
    public static Task<RelationFiles> CheckAsync(PostgresSettings settings, CancellationToken cancellation) =>
        CheckAsync(DatabaseVisitor.Of(settings, Limit), cancellation);

    /// <summary>The same for a restored copy, which runs with a private socket directory.</summary>
    public static Task<RelationFiles> CheckAsync(string sockets, PostgresSettings settings, CancellationToken cancellation) =>
        CheckAsync(new DatabaseVisitor(LocalServer.InPrivate(sockets, settings), Limit, new VisitBudget()), cancellation);

    private static async Task<RelationFiles> CheckAsync(DatabaseVisitor visitor, CancellationToken cancellation)
    {
        RelationFiles found = await SearchAsync(visitor, cancellation);
        if (found.Missing.Count == 0) return found;
        // On a primary, a relation can be dropped or rewritten during a search.
        RelationFiles again = await SearchAsync(visitor, cancellation);
        return again with { Missing = [.. again.Missing.Intersect(found.Missing)] };
    }

    private static async Task<RelationFiles> SearchAsync(DatabaseVisitor visitor, CancellationToken cancellation)
    {
        List<(string Database, string File)> missing = [];
        List<(string Subject, VisitFailure Failure)> failures = [];
        try
        {
            string[][] absent = [.. (await visitor.QueryAsync(Directories, cancellation)).Where(static row => row[1].Length > 0)];
            missing.AddRange(absent.Select(static row => (row[0], $"{row[1]} (the database {row[0]})")));
            await foreach ((string database, List<string[]>? rows, VisitFailure? failure) in visitor.VisitAsync(DatabaseVisitor.Rows(Relations),
                all => all.Where(one => one.IsOpen && absent.All(row => row[0] != one.Name)), static _ => true, cancellation))
            {
                if (failure is null) missing.AddRange(rows!.Select(relation => (database, relation[0])));
                // A missing library has the same code, but only the storage manager opens the files of the catalogs.
                else if (failure.Error is PostgresException { SqlState: PostgresErrorCodes.UndefinedFile, File: "md.c" } error)
                    missing.Add((database, $"a catalog of the database {database} ({error.MessageText})"));
                else failures.Add(($"the database {database}", failure));
            }
        }
        catch (Exception error) when (VisitFailure.Of(error) is { IsUnfinished: true } failure && !cancellation.IsCancellationRequested)
        {
            failures.Add(("the remaining databases", failure));
        }
        string[] files = [.. missing.OrderBy(static one => one.Database, StringComparer.Ordinal).Select(static one => one.File).Distinct()];
        return new(files, [.. failures.Select(static one => $"{one.Subject}, because {one.Failure.Cause}")])
        {
            IsUnfinished = failures.Exists(static one => one.Failure.IsUnfinished),
        };
    }

    private static string Brief(IReadOnlyList<string> items) =>
        string.Join(", ", items.Take(MostNames)) + (items.Count > MostNames ? $" and {items.Count - MostNames} more" : "");
}
