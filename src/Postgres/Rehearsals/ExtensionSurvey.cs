using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Knows the extensions in use, and the databases whose logins are broken. Each round continues a tour.</summary>
public sealed class ExtensionSurvey
{
    private const long RejectedPauseMs = 3_600_000;
    private const string Reinit = "run 'patroni-raft reinit CLUSTER MEMBER', after a switchover if it is the leader";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);
    private DatabaseTour<Found> tour = new(ReadAsync);

    /// <summary>The failures of the first database whose logins are broken, or the reason why databases are not checked.</summary>
    public IReadOnlyList<RehearsalFailure> Failures { get; private set; } = [];

    /// <summary>Returns each known extension with one database that has it. One call runs at a time.</summary>
    public async Task<IReadOnlyDictionary<string, string>> ContinueAsync(
        PostgresSettings settings, ServerFacts server, CancellationToken cancellation)
    {
        string? gap = null;
        try
        {
            // A broken database is visited until it works, so that the failure is confirmed and ends in time.
            if (!server.Lists.Contains("database")) tour = new(ReadAsync);
            else await tour.ContinueAsync(DatabaseVisitor.Of(settings, Limit), IsUrgent, MayRepeat, cancellation);
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            gap = VisitFailure.Of(error).Describe("the list of the databases");
        }
        // The rehearsal of the server covers the agent's database, and the collation check reports rejected logins.
        TourStop<Found>[] others = [.. tour.Stops.Where(stop => stop.Database != settings.Database)];
        gap ??= tour.DescribeGap("extensions", static failure => failure.IsUnfinished);
        // Only a failure of the same database confirms an earlier one, because each round can meet another dropped database.
        Failures = others.Select(static stop => Array.ConvertAll(BreakageOf(stop), failure => failure with { Subject = stop.Oid }))
            .FirstOrDefault(static found => found.Length > 0)
            ?? (gap is null ? [] : [RehearsalFailure.NotChecked(ProblemCodes.Installation, gap)]);
        Dictionary<string, string> used = server.Lists["extension"].Distinct().ToDictionary(static name => name, _ => settings.Database);
        foreach (TourStop<Found> stop in others.Where(static stop => stop.Failure?.Obstacle != VisitObstacle.Rejected))
            foreach (string name in stop.Value?.Extensions ?? []) used.TryAdd(name, stop.Database);
        return used;
    }

    private static async Task<Found> ReadAsync(LocalServer server, NpgsqlConnection connection, CancellationToken cancellation) => new(
        [.. (await TextRows.ReadAsync(connection, "SELECT extname::text FROM pg_extension", cancellation)).Select(static row => row[0])],
        await BrokenLibrary.FindAsync(server, connection, cancellation));

    private static bool IsUrgent(TourStop<Found> stop) => stop.Failure is { IsUnfinished: true } || BreakageOf(stop).Length > 0;

    /// <summary>pg_hba may keep the agent out of a database, and each attempt leaves a line in the log.</summary>
    private static bool MayRepeat(TourStop<Found> stop) => stop.Failure?.Error is not { } error
        || !LoginRehearsal.IsRejection(error) || IsUrgent(stop) || BootClock.NowMs - stop.TriedMs >= RejectedPauseMs;

    private static RehearsalFailure[] BreakageOf(TourStop<Found> stop) => stop switch
    {
        // A database without its directory "does not exist". A dropped one leaves the list before a round confirms this.
        { Failure.Error: PostgresException error } when LoginErrors.IsBreakage(error.SqlState)
            || error.SqlState == PostgresErrorCodes.InvalidCatalogName =>
        [
            new(ProblemCodes.BrokenDatabase, $"logins to the database {stop.Database} fail on this member ({ErrorText.Of(error)}); {Reinit}"),
            new(ProblemCodes.UnreadableData, $"files of the database {stop.Database} are damaged or missing; {Reinit}"),
        ],
        // The rehearsal of the server reports a library that every session loads.
        { Failure: null, Value.Library: { IsForDatabase: true, IsForRole: false } library } =>
        [
            new(ProblemCodes.Installation, $"logins to the database {stop.Database} fail on this member because of a "
                + $"preloaded library ({ErrorText.Of(library.Error)}); {library.Advice}"),
        ],
        _ => [],
    };

    private sealed record Found(string[] Extensions, BrokenLibrary? Library);
}
