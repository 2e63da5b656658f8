using System.Collections.Immutable;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;

namespace Patroni.Raft.Postgres.Inventory;

/// <summary>
/// Reads the versions of the collations in use. One query covers the default collations of all databases. Other
/// collations need a login to each database, so a round continues a tour of the databases. Not thread-safe.
/// </summary>
public sealed class CollationScanner
{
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
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(10);
    private readonly DatabaseTour<List<string[]>> tour = new(DatabaseVisitor.Rows(UsedSql));
    private CollationFacts latest = CollationFacts.Unread;
    private int unfinishedRounds;

    /// <summary>Whether every database has had its turn, and no failure waits for its confirmation.</summary>
    public bool IsSettled => tour is { IsComplete: true, HasNewFailure: false };

    /// <summary>Visits all databases again. The result of each database stays until its next visit.</summary>
    public void Restart() => tour.Restart();

    /// <summary>Runs one round. Returns null if the server cannot be queried.</summary>
    public async Task<CollationFacts?> ScanAsync(PostgresSettings settings, int majorVersion, CancellationToken cancellation)
    {
        var visitor = DatabaseVisitor.Of(settings, StatementLimit);
        List<string[]> databases, libc;
        try
        {
            databases = await visitor.QueryAsync(DefaultsSql(majorVersion), cancellation);
            libc = majorVersion >= 15 ? [] : await visitor.QueryAsync(LibcSql, cancellation);
            // A refresh or a new index changes the result without a restart.
            await tour.ContinueAsync(visitor, static stop => stop.Value is [_, ..] || stop.Failures > 0, static _ => true, cancellation);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The rehearsal of the server reports a server that refuses the agent or has no free connection.
            VisitFailure failure = VisitFailure.Of(error);
            if (!failure.IsUnfinished || failure.Obstacle == VisitObstacle.NoConnections) return null;
            return ++unfinishedRounds > 1 ? latest with { Gap = failure.Describe("the list of the collations") } : null;
        }
        unfinishedRounds = 0;
        ILookup<string, CollationVersion> used = tour.Stops
            .SelectMany(static stop => (stop.Value ?? []).Select(row =>
                new CollationVersion(stop.Database, row[0], row[1], row[2]) { Library = LibraryOf(row[3], row[4]) }))
            .ToLookup(static one => one.Database);
        CollationVersion[] all = [.. databases.SelectMany(row => used[row[0]]
            .Prepend(new(row[0], "default", row[1], row[2]) { Library = LibraryOf(row[3], row[4]) }))];
        string? libcVersion = libc switch
        {
            [] => null,
            [[{ Length: > 0 } version]] => version,
            _ => await ReadHostLibcAsync(cancellation),
        };
        return latest = new([.. all.Where(static one => one.Recorded.Length > 0 && one.Recorded != one.Actual)], libcVersion)
        {
            Libraries = LibrariesOf(all, libcVersion),
            Gap = tour.DescribeGap("collations", static _ => true),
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

    private static string DefaultsSql(int majorVersion) => $"""
        SELECT {CatalogNames.Bytes("datname::text")},
          {(majorVersion >= 15 ? "datcollversion, pg_database_collation_actual_version(oid)" : "'', ''")},
          {majorVersion switch { < 15 => "'', ''", < 17 => "datlocprovider::text, daticulocale", _ => "datlocprovider::text, datlocale" }}
        FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname
        """;

    /// <summary>For a catalog without a libc collation, because the locale was installed after initdb.</summary>
    private static async Task<string?> ReadHostLibcAsync(CancellationToken cancellation) =>
        await HostProgram.RunAsync("getconf", ["GNU_LIBC_VERSION"], AnswerLimit, cancellation) is { IsSuccess: true } result
            ? result.Output.Trim().Split(' ')[^1]
            : null;
}
