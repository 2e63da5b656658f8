using System.Collections.Immutable;
using Npgsql;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>
/// Reads the versions of the collations in use. One query covers the default collations of all databases. Other
/// collations need a login to each database, so a round visits a bounded number of databases. Not thread-safe.
/// </summary>
public sealed class CollationScanner
{
    /// <summary>The most databases that one round visits for the first time.</summary>
    internal const int FirstVisits = 50;
    private const int RepeatedVisits = 5;

    /// <summary>Every report carries the libraries, and a few ICU locales show another ICU as well as all of them.</summary>
    private const int MostLibraries = 8;

    // pg_depend omits built-in collations such as "unicode", and pg_index omits collations inside expressions.
    // The name of the column with the ICU locale depends on the major version.
    private const string UsedSql = """
        SELECT collname::text, collversion, pg_collation_actual_version(oid), collprovider::text,
          coalesce(to_jsonb(c) ->> 'colllocale', to_jsonb(c) ->> 'colliculocale', collcollate::text)
        FROM pg_collation c
        WHERE collversion IS NOT NULL AND collprovider <> 'd' AND oid IN (
          SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass AND deptype = 'n'
          UNION SELECT unnest(indcollation::oid[]) FROM pg_index UNION SELECT unnest(partcollation::oid[]) FROM pg_partitioned_table)
        ORDER BY 1
        """;

    private const string LibcSql = """
        SELECT (SELECT pg_collation_actual_version(oid) FROM pg_collation WHERE collprovider = 'c' AND collversion IS NOT NULL LIMIT 1)
        FROM pg_database WHERE datallowconn AND datcollate !~* '^(C|C\..*|POSIX)$' LIMIT 1
        """;

    // CREATE, ALTER and DROP DATABASE wait 5 s for other sessions to end, so a visit must be shorter.
    private static readonly TimeSpan StatementLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan VisitPause = TimeSpan.FromMilliseconds(50), AnswerLimit = TimeSpan.FromSeconds(10);
    private Dictionary<string, Visit> visits = [];
    private long round, firstRound = 1;

    private sealed record Visit(long Round, CollationVersion[] Used, int Failures = 0);

    /// <summary>Whether every database has had its turn since the last <see cref="Restart"/>.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether a visit has failed once. Only a second visit tells a lasting obstacle from a passing one.</summary>
    public bool HasNewFailure => visits.Values.Any(visit => visit.Failures == 1 && visit.Round == round);

    /// <summary>Visits all databases again. The result of each database stays until its next visit.</summary>
    public void Restart() => (firstRound, IsComplete) = (round + 1, false);

    /// <summary>Runs one round. Returns null if the server cannot be queried.</summary>
    public async Task<CollationFacts?> ScanAsync(PostgresSettings settings, int majorVersion, CancellationToken cancellation)
    {
        if (await QueryAsync(settings, DatabasesSql(majorVersion), cancellation) is not { } databases) return null;
        if ((majorVersion >= 15 ? [] : await QueryAsync(settings, LibcSql, cancellation)) is not { } libc) return null;
        round++;
        visits = databases.Select(static row => row[0]).Distinct().ToDictionary(static name => name, name => visits.GetValueOrDefault(name) ?? new(0, []));
        foreach (string name in Choose(databases.Where(static row => row[3] == "true").Select(static row => row[0])))
        {
            await Task.Delay(VisitPause, cancellation);
            List<string[]>? used = await QueryAsync(settings with { Database = name }, UsedSql, cancellation);
            visits[name] = used is null
                ? visits[name] with { Round = round, Failures = visits[name].Failures + 1 }
                : new(round, [.. used.Select(row => new CollationVersion(name, row[0], row[1], row[2]) { Library = LibraryOf(row[3], row[4]) })]);
        }
        CollationVersion[] all = [.. databases.SelectMany(row => visits[row[0]].Used
            .Prepend(new(row[0], "default", row[1], row[2]) { Library = LibraryOf(row[4], row[5]) }))];
        string? libcVersion = libc switch
        {
            [] => null,
            [[{ Length: > 0 } version]] => version,
            _ => await ReadHostLibcAsync(cancellation),
        };
        return new([.. all.Where(static one => one.Recorded.Length > 0 && one.Recorded != one.Actual)], libcVersion)
        {
            Libraries = LibrariesOf(all, libcVersion),
            UnreadDatabases = [.. visits.Where(static visit => visit.Value.Failures > 1).Select(static visit => visit.Key)],
        };
    }

    private static string LibraryOf(string provider, string locale) =>
        provider switch { "c" => CollationFacts.Libc, "i" => $"ICU for locale {locale}", _ => "" };

    /// <summary>The locales C and POSIX have no version, because they sort by bytes with every library.</summary>
    private static ImmutableSortedDictionary<string, string> LibrariesOf(CollationVersion[] used, string? libcVersion)
    {
        ImmutableSortedDictionary<string, string> libraries = CollationFacts.NoLibraries.AddRange(used
            .Where(static one => one.Library.Length > 0 && (one.Actual.Length > 0 || one.Recorded.Length > 0))
            .DistinctBy(static one => one.Library)
            .OrderBy(static one => one.Library != CollationFacts.Libc).ThenBy(static one => one.Library, StringComparer.Ordinal)
            .Take(MostLibraries)
            .Select(static one => KeyValuePair.Create(one.Library, one.Actual.Length > 0 ? one.Actual : "none")));
        return libcVersion is null ? libraries : libraries.SetItem(CollationFacts.Libc, libcVersion);
    }

    /// <summary>A refresh or a new index changes the result without a restart, so the oldest visits are repeated.</summary>
    private string[] Choose(IEnumerable<string> databases)
    {
        string[] byAge = [.. databases.OrderBy(name => visits[name].Round)];
        string[] unvisited = [.. byAge.Where(name => visits[name].Round < firstRound)];
        IsComplete = unvisited.Length <= FirstVisits;
        return [.. unvisited.Take(FirstVisits).Union(byAge.Take(1)).Union(byAge.Where(name => visits[name].Used.Length > 0).Take(RepeatedVisits))
            .Union(byAge.Where(name => visits[name].Failures > 0).Take(RepeatedVisits))];
    }

    // A session in a template delays CREATE DATABASE. A login would wait for a locked catalog, or for a copy of its database.
    private static string DatabasesSql(int majorVersion) => $"""
        SELECT {CatalogNames.Bytes("datname::text")},
          {(majorVersion >= 15 ? "datcollversion, pg_database_collation_actual_version(oid)" : "'', ''")},
          (NOT datistemplate AND oid NOT IN (
            SELECT coalesce(objid, database) FROM pg_locks WHERE (relation < 16384 AND mode = 'AccessExclusiveLock')
              OR (locktype = 'object' AND classid = 'pg_database'::regclass AND mode IN ('ShareLock', 'AccessExclusiveLock'))))::text,
          {majorVersion switch { < 15 => "'', ''", < 17 => "datlocprovider::text, daticulocale", _ => "datlocprovider::text, datlocale" }}
        FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname
        """;

    /// <summary>For a catalog without a libc collation, because the locale was installed after initdb.</summary>
    private static async Task<string?> ReadHostLibcAsync(CancellationToken cancellation) =>
        await HostProgram.RunAsync("getconf", ["GNU_LIBC_VERSION"], AnswerLimit, cancellation) is { IsSuccess: true } result
            ? result.Output.Trim().Split(' ')[^1]
            : null;

    private static async Task<List<string[]>?> QueryAsync(PostgresSettings settings, string sql, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.ForVisit(settings, settings.Database, StatementLimit);
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(AnswerLimit);
            return await InventoryReader.RowsAsync(connection, sql, limit.Token);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The database was dropped, the server stops, or pg_hba.conf keeps the agent out. A later round tries again.
            return null;
        }
    }
}
