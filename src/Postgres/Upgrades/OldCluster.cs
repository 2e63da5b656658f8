using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>What the running server says about the cluster that is to be upgraded.</summary>
internal sealed record OldCluster(bool IsStandby, string InstallUser, string Encoding, string Collate, string Ctype, bool InstallUserLogsIn)
{
    private static readonly TimeSpan QueryLimit = TimeSpan.FromMinutes(2);

    /// <summary>The parameters that are set, with the file that sets each.</summary>
    public Dictionary<string, (string Value, string File)> Settings { get; } = [];

    /// <summary>The databases that use each extension.</summary>
    public SortedDictionary<string, List<string>> Extensions { get; } = new(StringComparer.Ordinal);

    /// <summary>The libraries of functions, of logical slots and of sessions.</summary>
    public SortedSet<string> Modules { get; } = new(StringComparer.Ordinal);

    /// <summary>One example of each option of a table column, as <c>name=value</c>.</summary>
    public SortedSet<string> ColumnOptions { get; } = new(StringComparer.Ordinal);

    public List<string> Databases { get; } = [];

    /// <summary>For each database, the number of tables and sequences, which pg_dump locks.</summary>
    public List<long> DumpLocks { get; } = [];

    /// <summary>The replication origins that belong to no subscription.</summary>
    public SortedSet<string> Origins { get; } = new(StringComparer.Ordinal);

    /// <summary>The user's objects in system schemas, which pg_dump leaves out.</summary>
    public List<(string Name, bool HasRows)> Omitted { get; } = [];

    /// <summary>The objects whose options name the data directory.</summary>
    public SortedSet<string> NamingData { get; } = new(StringComparer.Ordinal);

    /// <summary>The relations that pg_upgrade creates again.</summary>
    public long Relations { get; private set; }

    public long LargeObjects { get; private set; }

    public long CatalogBytes { get; private set; }

    /// <summary>The parameters that load and find libraries.</summary>
    public IEnumerable<KeyValuePair<string, string>> Libraries => Settings
        .Where(static setting => setting is { Key: "shared_preload_libraries" or "dynamic_library_path" or "output_plugin_libraries", Value.File.Length: > 0 })
        .Select(static setting => KeyValuePair.Create(setting.Key, setting.Value.Value));

    public static async Task<OldCluster> ReadAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        string[] first = (await QueryAsync(settings, """
            SELECT pg_is_in_recovery()::text, pg_get_userbyid(10)::text, pg_encoding_to_char(encoding)::text, datcollate::text, datctype::text,
                (SELECT rolcanlogin::text FROM pg_roles WHERE oid = 10)
            FROM pg_database WHERE datname = 'template0'
            """, cancellation)).FirstOrDefault() ?? throw new IOException("the database template0 does not exist");
        var cluster = new OldCluster(first[0] == "true", first[1], first[2], first[3], first[4], first[5] == "true");
        foreach (string[] row in await QueryAsync(settings, "SELECT name, setting, coalesce(sourcefile, '') FROM pg_settings WHERE setting <> ''",
            cancellation))
            cluster.Settings[row[0]] = (row[1], row[2]);
        foreach ((string database, List<string[]>? found, VisitFailure? failure) in await QueryEachAsync(settings, """
            SELECT 'extension', extname::text FROM pg_extension
            UNION SELECT 'module', probin FROM pg_proc WHERE prolang = 13 AND probin IS NOT NULL AND oid >= 16384
            UNION SELECT 'option', min(o) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid, unnest(attoptions) o
                WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'm') AND relpersistence <> 't' GROUP BY split_part(o, '=', 1)
            UNION SELECT 'module', plugin::text FROM pg_replication_slots WHERE plugin IS NOT NULL
            UNION SELECT 'module', btrim(library, ' "') FROM (SELECT unnest(setconfig) FROM pg_db_role_setting
                UNION SELECT name || '=' || setting FROM pg_file_settings WHERE applied) s (line),
                unnest(string_to_array(substring(line FROM '^session_preload_libraries=(.*)'), ',')) library WHERE btrim(library, ' "') <> ''
            UNION SELECT kind, pg_describe_object(o.tableoid, o.oid, 0) FROM (SELECT 'omitted', tableoid, oid, pronamespace FROM pg_proc
                UNION ALL SELECT 'omitted', tableoid, oid, oprnamespace FROM pg_operator
                UNION ALL SELECT CASE relkind WHEN 'r' THEN 'omitted table' ELSE 'omitted' END, tableoid, oid, relnamespace FROM pg_class
                    WHERE relkind IN ('r', 'v', 'm', 'S')) o (kind, tableoid, oid, schema) JOIN pg_namespace n ON n.oid = schema
                WHERE o.oid >= 16384 AND n.oid < 16384 AND nspname IN ('pg_catalog', 'information_schema')
                    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = o.tableoid AND objid = o.oid AND deptype IN ('e', 'i'))
            UNION SELECT 'origin', roname FROM pg_replication_origin WHERE roname !~ '^pg_'
            UNION SELECT 'naming', name FROM (SELECT 'the subscription ' || subname, subconninfo FROM pg_subscription
                UNION SELECT 'the foreign server ' || srvname, srvoptions::text FROM pg_foreign_server
                UNION SELECT 'a user mapping', umoptions::text FROM pg_user_mapping
                UNION SELECT 'the foreign table ' || ftrelid::regclass, ftoptions::text FROM pg_foreign_table
                UNION SELECT 'a setting of a role or database', setconfig::text FROM pg_db_role_setting) o (name, options)
                WHERE strpos(options, current_setting('data_directory') || '/') > 0
            UNION SELECT 'relations', count(*)::text FROM pg_class WHERE oid >= 16384
            UNION SELECT 'locks', count(*)::text FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p', 'S') AND relpersistence <> 't'
            UNION SELECT 'objects', count(*)::text FROM pg_largeobject_metadata
            UNION SELECT 'bytes', sum(pg_total_relation_size(oid))::text FROM pg_class WHERE oid < 16384 AND relkind = 'r' AND relname <> 'pg_largeobject'
                AND (NOT relisshared OR current_database() = 'template1')
            """, cancellation))
        {
            List<string[]> rows = failure is null ? found! : throw NotChecked(database, failure);
            ILookup<string, string> facts = rows.ToLookup(static row => row[0], static row => row[1]);
            foreach (string extension in facts["extension"]) cluster.Extensions[extension] = [.. cluster.Extensions.GetValueOrDefault(extension, []), database];
            cluster.Modules.UnionWith(facts["module"]);
            cluster.ColumnOptions.UnionWith(facts["option"]);
            cluster.Origins.UnionWith(facts["origin"]);
            cluster.NamingData.UnionWith(facts["naming"]);
            cluster.Omitted.AddRange(rows.Where(static row => row[0] is "omitted" or "omitted table")
                .Select(row => ($"the {row[1]} in the database {database}", row[0] == "omitted table")));
            cluster.Databases.Add(database);
            cluster.DumpLocks.Add(facts["locks"].Sum(long.Parse));
            cluster.Relations += facts["relations"].Sum(long.Parse);
            cluster.LargeObjects += facts["objects"].Sum(long.Parse);
            cluster.CatalogBytes += facts["bytes"].Sum(long.Parse);
        }
        return cluster;
    }

    /// <summary>Runs a query in every database that accepts connections.</summary>
    /// <exception cref="IOException">The databases cannot be listed.</exception>
    public static Task<List<Visit<List<string[]>>>> QueryEachAsync(PostgresSettings settings, string sql, CancellationToken cancellation) =>
        RequireAsync(settings, DatabaseVisitor.Of(settings, QueryLimit)
            .VisitAllAsync(DatabaseVisitor.Rows(sql), cancellation).ToListAsync(cancellation).AsTask(), cancellation);

    public static Task<List<string[]>> QueryAsync(PostgresSettings settings, string sql, CancellationToken cancellation) =>
        QueryAsync(settings, sql, makesChanges: false, cancellation);

    /// <summary>Runs a query. Only one that <paramref name="makesChanges"/> is visible to pgaudit.</summary>
    public static Task<List<string[]>> QueryAsync(PostgresSettings settings, string sql, bool makesChanges, CancellationToken cancellation) =>
        RequireAsync(settings, DatabaseVisitor.Of(settings, QueryLimit, makesChanges).QueryAsync(sql, cancellation), cancellation);

    private static async Task<T> RequireAsync<T>(PostgresSettings settings, Task<T> work, CancellationToken cancellation)
    {
        try
        {
            return await work;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error) && !cancellation.IsCancellationRequested)
        {
            throw NotChecked(settings.Database, VisitFailure.Of(error));
        }
    }

    private static IOException NotChecked(string database, VisitFailure failure) =>
        new($"{failure.Describe($"the database {database}")}. Then repeat the command", failure.Error);
}
