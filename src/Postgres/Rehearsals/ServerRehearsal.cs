using System.Collections.Immutable;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Postgres.Rehearsals;

/// <summary>
/// One round on the local server: a new login, the files that the next start reads, and the objects that a failover or a clone
/// would not survive. Writes nothing.
/// </summary>
/// <param name="settings">The instance.</param>
/// <param name="isSynchronousPrimary">Whether the server is the primary of a cluster that promises to lose no commit.</param>
public sealed class ServerRehearsal(PostgresSettings settings, bool isSynchronousPrimary)
{
    private const int Execute = 1, Read = 4, NamedSubscriptions = 5;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    // The values that the next start would get. The last line for a parameter wins.
    private static readonly string LibrariesSql = $"""
        SELECT DISTINCT ON (lower(name)) lower(name), setting FROM pg_file_settings
        WHERE lower(name) ~ '^(.*_preload_libraries|archive_library|{PreloadLibraries.PathName})$' ORDER BY lower(name), seqno DESC
        """;

    // The worker uses the subscription's value, whatever the server's synchronous_commit is. The default is off.
    private static readonly string SubscriptionsSql = $"""
        SELECT {CatalogNames.Bytes("quote_ident(s.subname)")}, {CatalogNames.Bytes("quote_ident(d.datname)")}
        FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
        WHERE s.subenabled AND lower(s.subsynccommit) IN ('off', 'false', 'no', '0', 'local') ORDER BY d.datname, s.subname
        """;

    private readonly List<RehearsalFailure> failures = [];

    /// <summary>After the round: whether a file is missing that the agent writes together with the configuration.</summary>
    public bool LacksOwnFile { get; private set; }

    /// <summary>Whether a login ended in an internal error (class XX) or a system error (class 58), which every client gets.</summary>
    public static bool IsBreakage(string sqlState) => sqlState is ['X', 'X', ..] or ['5', '8', ..];

    /// <summary>Runs the round, once. A check that could not be made is no failure.</summary>
    public async Task<ImmutableArray<RehearsalFailure>> RunAsync(CancellationToken cancellation)
    {
        await LogInAsync(cancellation);
        foreach (string program in new[] { "postgres", "pg_controldata" }.Select(settings.Binary).Where(static path => Libc.Access(path, Execute) != 0))
            Fail(ProblemCodes.StartFiles, $"PostgreSQL would not start again, because {program} is missing or not executable; install it again");
        if (settings.UsePgRewind && Rewinder.WhyNoProgram(settings) is { } missing)
            Fail(ProblemCodes.RewindUnusable, $"{missing}, so this member might not rejoin after a failover; install it again");
        IEnumerable<string> tablespaces = AttachedDirectories.Links(settings.DataDir).Where(static link => !link.IsWal).Select(static link => link.Target);
        if (InnerTablespaces.Describe(tablespaces, settings.DataDir) is { } inner) Fail(ProblemCodes.InnerTablespace, inner);
        return [.. failures];
    }

    private async Task LogInAsync(CancellationToken cancellation)
    {
        bool isLoggedIn = false;
        try
        {
            using QueryTimeout timeout = new(Limit, cancellation);
            await using LocalServer server = LocalServer.Of(settings, Limit);
            await using NpgsqlConnection connection = await server.OpenAsync(timeout);
            isLoggedIn = true;
            if (isSynchronousPrimary) CheckSubscriptions(await InventoryReader.RowsAsync(connection, SubscriptionsSql, timeout.Token));
            CheckFiles((await InventoryReader.RowsAsync(connection,
                "SELECT current_setting('config_file'), current_setting('hba_file')", timeout.Token))[0]);
            CheckLibraries(await InventoryReader.RowsAsync(connection, LibrariesSql, timeout.Token), connection.PostgreSqlVersion.Major);
        }
        catch (PostgresException error) when (!isLoggedIn && IsBreakage(error.SqlState))
        {
            Fail(ProblemCodes.LoginsFail, $"PostgreSQL runs, but all new logins fail ({ErrorText.Of(error)}); if the agent does not "
                + "restart it, run 'patroni-raft restart CLUSTER MEMBER', first on the primary. If files in /dev/shm were deleted, "
                + "also set RemoveIPC=no in logind.conf");
        }
        catch (PostgresException error) when (!isLoggedIn && LoginRehearsal.IsRejection(error))
        {
            Fail(ProblemCodes.RefusesAgent, $"PostgreSQL rejects new connections of the agent ({ErrorText.Of(error)}); "
                + LoginRehearsal.Advice(settings.Superuser, "superuser", settings.Name));
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            // The server is slow, full or stopping, so the remaining checks wait for the next round.
        }
    }

    private void CheckSubscriptions(List<string[]> rows)
    {
        if (rows.Count == 0) return;
        string statements = string.Join("; ", rows.Take(NamedSubscriptions)
            .Select(static row => $"in database {row[1]}, run: ALTER SUBSCRIPTION {row[0]} SET (synchronous_commit = on)"));
        string more = rows.Count > NamedSubscriptions ? $"; and {rows.Count - NamedSubscriptions} more" : "";
        Fail(ProblemCodes.Subscription, "a subscription commits without waiting for a synchronous standby, so a failover can lose "
            + $"rows that the publisher will not send again; {statements}{more}");
    }

    private void CheckFiles(string[] paths)
    {
        var own = new UserFiles(settings);
        // A path that is not valid UTF-8 cannot be checked.
        foreach (string path in paths.Where(static path => !path.Contains('\uFFFD') && Libc.Access(path, Read) != 0))
        {
            LacksOwnFile |= !File.Exists(path) && (path == own.Configuration || path == own.Hba);
            Fail(ProblemCodes.StartFiles, $"PostgreSQL would not start again, because {path} is missing or unreadable; "
                + $"restore the file, and let user {Environment.UserName} read it");
        }
    }

    private void CheckLibraries(List<string[]> rows, int majorVersion)
    {
        Dictionary<string, string> values = rows.ToDictionary(static row => row[0], static row => row[1]);
        foreach ((RefusedParameter refused, _) in PreloadLibraries.Check(values, settings.Binary("postgres"), majorVersion))
            Fail(ProblemCodes.StartFiles, $"{refused.Name} is no longer valid ({refused.Reason}); install the library again, or remove it from that setting");
    }

    private void Fail(string code, string message) => failures.Add(new(code, message));
}
