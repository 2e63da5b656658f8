using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>Knows the extensions in use. It visits one database in each round, so many databases cost no more than one.</summary>
public sealed class ExtensionSurvey
{
    private const long RejectedPauseMs = 3_600_000;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);
    private Dictionary<string, (long DueMs, string[] Extensions)> databases = [];

    private string? broken;

    /// <summary>The failures of a database in which every login ends in an internal or a system error.</summary>
    public IReadOnlyList<RehearsalFailure> BrokenDatabase { get; private set; } = [];

    /// <summary>Returns each known extension with one database that has it. One call runs at a time.</summary>
    public async Task<IReadOnlyDictionary<string, string>> ContinueAsync(
        PostgresSettings settings, ServerFacts server, CancellationToken cancellation)
    {
        databases = server.Lists["database"].Distinct().ToDictionary(static name => name, name => databases.GetValueOrDefault(name, (0, [])));
        // A broken database is visited until it works, so that the failure is confirmed and ends in time.
        string? again = broken is not null && databases.ContainsKey(broken) ? broken : null;
        (broken, BrokenDatabase) = (null, []);
        if ((again ?? databases.Keys.MinBy(name => databases[name].DueMs)) is { } next && databases[next].DueMs <= BootClock.NowMs)
            await VisitAsync(settings, next, cancellation);
        Dictionary<string, string> used = server.Lists["extension"].Distinct().ToDictionary(static name => name, _ => settings.Database);
        foreach ((string database, (_, string[] extensions)) in databases)
            foreach (string name in extensions) used.TryAdd(name, database);
        return used;
    }

    private async Task VisitAsync(PostgresSettings settings, string database, CancellationToken cancellation)
    {
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.ForVisit(settings, database, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            List<string[]> rows = await InventoryReader.RowsAsync(connection, "SELECT extname::text FROM pg_extension", timeout.Token);
            databases[database] = (BootClock.NowMs, [.. rows.Select(static row => row[0])]);
            // The rehearsal of the server reports a library that every session loads.
            if (await BrokenLibrary.FindAsync(server, connection, timeout.Token)
                is { IsForDatabase: true, IsForRole: false } library)
            {
                broken = database;
                BrokenDatabase =
                [
                    new(ProblemCodes.Installation, $"logins to the database {database} fail on this member because of a "
                        + $"preloaded library ({ErrorText.Of(library.Error)}); {library.Advice}"),
                ];
            }
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // A database without its directory "does not exist". A dropped one leaves the list before a round confirms this.
            if (error is PostgresException { SqlState: var code }
                && (LoginErrors.IsBreakage(code) || code == PostgresErrorCodes.InvalidCatalogName))
            {
                broken = database;
                const string Advice = "run 'patroni-raft reinit CLUSTER MEMBER', after a switchover if it is the leader";
                BrokenDatabase =
                [
                    new(ProblemCodes.BrokenDatabase,
                        $"logins to the database {database} fail on this member ({ErrorText.Of(error)}); {Advice}"),
                    new(ProblemCodes.UnreadableData, $"files of the database {database} are damaged or missing; {Advice}"),
                ];
            }
            // pg_hba may keep the agent out of a database, and each attempt leaves a line in the log.
            databases[database] = broken is null && LoginRehearsal.IsRejection(error)
                ? (BootClock.NowMs + RejectedPauseMs, [])
                : (BootClock.NowMs, databases[database].Extensions);
        }
    }
}
