using Npgsql;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.Postgres.Upgrades;
using Patroni.Raft.StateMachine.Members;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>All checks visit the databases within one budget, and call a database without a result not checked.</summary>
public sealed class DatabaseVisitTests
{
    private const string WaitingLogins = "SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = 'object'";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(Wait.Seconds);

    [Fact]
    public async Task No_check_logs_in_to_a_template_that_is_being_copied_and_none_passes()
    {
        await using TestInstance primary = await StartAsync("app", "spare");
        await (await RunAsync(primary, "CREATE UNLOGGED TABLE cache ()", "app")).DisposeAsync();
        // The copy locks its template, and then waits until it is certain that the name is free.
        await using NpgsqlConnection name = await RunAsync(primary, "BEGIN; ALTER DATABASE spare RENAME TO copy");
        Task<NpgsqlConnection> copy = RunAsync(primary, "CREATE DATABASE copy TEMPLATE app");
        await Wait.UntilAsync("the copy to wait",
            async () => await primary.SqlAsync("SELECT count(*) FROM pg_locks WHERE NOT granted AND locktype = 'transactionid'") is 1L);

        var settings = primary.Settings;
        var doctor = ServerInventory.ReadAsync(settings, default);
        Task<UnloggedSurvey> unlogged = UnloggedSurvey.ReadAsync(settings, default);
        Task<RelationFiles> files = RelationFiles.CheckAsync(settings, default);
        Task<IOException> upgrade = Assert.ThrowsAsync<IOException>(() => OldCluster.ReadAsync(settings, default)),
            inventory = Assert.ThrowsAsync<IOException>(() => UpgradeInventory.ReadCompleteAsync(settings, default));
        Assert.Equal(2, (await doctor).Inventory?.UnreadDatabases);
        Assert.Single((await unlogged).Unread);
        Assert.True(await files is { IsUnfinished: true, NotChecked.Count: 2, Damage: null });
        Assert.All([await upgrade, await inventory], static refusal => Assert.Contains("was not checked", refusal.Message));

        (CollationScanner collations, ExtensionSurvey extensions) = (new(), new());
        int major = (await primary.ControlAsync()).MajorVersion;
        async Task<string?> GapAsync() => (await Wait.ForAsync("a round", () => collations.ScanAsync(settings, major, default))).Gap;
        async Task<RehearsalFailure?> SurveyAsync()
        {
            await using NpgsqlConnection connection = await primary.ConnectAsync();
            await extensions.ContinueAsync(settings, await ServerFacts.ReadAsync(connection, default), default);
            return extensions.Failures.SingleOrDefault();
        }
        Assert.DoesNotContain("pg_hba", await Wait.ForAsync("the gap of the collations", GapAsync));
        Assert.False((await Wait.ForAsync("the gap of the extensions", SurveyAsync)).IsDefinite);
        Assert.Equal(0L, await primary.SqlAsync(WaitingLogins));

        await name.CloseAsync();
        await (await copy).DisposeAsync();
        await Wait.UntilAsync("complete results", async () => await GapAsync() is null && await SurveyAsync() is null);
        Assert.Contains("copy", (await OldCluster.ReadAsync(settings, default)).Databases);
    }

    /// <summary>A lock can begin between the listing and the login.</summary>
    [Fact]
    public async Task Abandoned_logins_count_against_the_budget_until_they_end()
    {
        string[] databases = [.. Enumerable.Range(0, VisitBudget.Connections + 1).Select(static number => $"app{number}")];
        await using TestInstance primary = await StartAsync(databases);
        await using NpgsqlConnection holder = await RunAsync(
            primary, "BEGIN" + string.Concat(databases.Select(static name => $"; ALTER DATABASE {name} RENAME TO new_{name}")));
        var visitor = DatabaseVisitor.Of(primary.Settings, Limit);
        Task VisitAsync(string database, CancellationToken cancellation = default) =>
            visitor.RunAsync(DatabaseVisitor.Rows("SELECT ''"), cancellation, database);

        for (long waiting = 1; waiting <= VisitBudget.Connections; waiting++)
        {
            await VisitAsync("postgres");
            using var patience = new CancellationTokenSource();
            Task abandoned = VisitAsync(databases[waiting - 1], patience.Token);
            await Wait.UntilAsync("the login to wait", async () => waiting.Equals(await primary.SqlAsync(WaitingLogins)));
            await patience.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => abandoned);
            await Assert.ThrowsAsync<NpgsqlException>(() => VisitAsync(databases[0]));
        }
        await Assert.ThrowsAsync<NpgsqlException>(() => VisitAsync(databases[^1]));
        Assert.Equal((long)VisitBudget.Connections, await primary.SqlAsync(WaitingLogins));

        // A backup goes on without its check, and the status session is outside the budget.
        Assert.True(await RelationFiles.CheckAsync(primary.Settings, default) is { IsUnfinished: true, Damage: null });
        Assert.True((await ServerInventory.ReadAsync(primary.Settings, default)).Problem?.IsUnfinished);
        await primary.StatusAsync();

        await holder.CloseAsync();
        foreach (string database in databases)
            await Wait.UntilAsync("a visit to succeed", async () => await Record.ExceptionAsync(() => VisitAsync(database)) is null);
        await Wait.UntilAsync("the late sessions to end",
            async () => await primary.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE datname LIKE 'app%'") is 0L);
    }

    [Fact]
    public async Task Checks_without_time_continue_where_they_stopped()
    {
        await using TestInstance primary = await StartAsync("app1", "app2", "zoo");
        await (await RunAsync(primary, "CREATE EXTENSION tcn", "zoo")).DisposeAsync();

        // Each call has time for one of five databases, which include postgres and template1.
        for (int unread = 4; unread >= 0; unread--)
        {
            ServerInventory? found = (await ServerInventory.ReadAsync(primary.Settings, TimeSpan.Zero, default)).Inventory;
            Assert.Equal((unread, unread == 0), (found?.UnreadDatabases, found?.Extensions.ContainsKey("tcn")));
        }

        var visitor = DatabaseVisitor.Of(primary.Settings, Limit);
        List<string> visited = [];
        var tour = new DatabaseTour<string>((_, connection, _) =>
        {
            visited.Add(connection.Database);
            visitor.Budget.Spend(workMs: 60_000);
            return Task.FromResult("");
        });
        for (int round = 1; round <= 5; round++)
        {
            await tour.ContinueAsync(visitor, static _ => false, static _ => true, default);
            Assert.Equal((round, round is 2 or 3), (visited.Count, tour.DescribeGap("tables", static _ => true) is not null));
        }
        Assert.Equal(["app1", "app2", "postgres", "zoo", "app1"], visited);
    }

    [Fact]
    public async Task Rounds_with_time_for_one_visit_repeat_a_failure_first_and_reach_urgent_databases()
    {
        await using TestInstance primary = await StartAsync("app1", "app2", "zoo");
        var visitor = DatabaseVisitor.Of(primary.Settings, Limit);
        List<string> visited = [];
        var tour = new DatabaseTour<string>((_, connection, _) =>
        {
            visited.Add(connection.Database);
            visitor.Budget.Spend(workMs: 60_000);
            return visited.Count == 1 ? throw new TimeoutException() : Task.FromResult("");
        });
        for (int round = 1; round <= 7; round++)
            await tour.ContinueAsync(visitor, static stop => stop.Database == "zoo", static _ => true, default);
        Assert.Equal(["app1", "app1", "app2", "postgres", "zoo", "app1", "zoo"], visited);
    }

    [Fact]
    public async Task A_visit_that_meets_a_lock_or_its_time_limit_is_unfinished_and_leaves_no_session()
    {
        await using TestInstance primary = await StartAsync();
        await using NpgsqlConnection holder = await RunAsync(primary, "SELECT pg_advisory_lock(1)");
        async Task<VisitObstacle?> ObstacleAsync(string sql, TimeSpan limit) => (await DatabaseVisitor.Of(primary.Settings, limit)
            .VisitAllAsync(DatabaseVisitor.Rows(sql), default).FirstAsync()).Failure?.Obstacle;

        Assert.Equal(VisitObstacle.Locked, await ObstacleAsync("SELECT pg_advisory_lock(1)::text", Limit));
        Assert.Equal(VisitObstacle.TimedOut, await ObstacleAsync("SELECT pg_sleep(600)::text", TimeSpan.FromSeconds(2)));
        await Wait.UntilAsync("the sessions to end",
            async () => await primary.SqlAsync("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'Patroni.Raft'") is 0L);
    }

    [Fact]
    public async Task Used_up_connections_are_not_blamed_on_pg_hba()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("full",
            static settings => settings with { Parameters = settings.Parameters.SetItem("max_connections", "25") });
        List<NpgsqlConnection> sessions = [];
        await Wait.UntilAsync("all connections to be taken", async () =>
        {
            await Record.ExceptionAsync(async () => sessions.Add(await primary.ConnectAsync()));
            return sessions.Count == 25;
        });

        VisitFailure? failure = (await ServerInventory.ReadAsync(primary.Settings, default)).Problem;
        Assert.True(failure is { Obstacle: VisitObstacle.NoConnections, IsUnfinished: true });
        Assert.DoesNotContain("pg_hba", failure.Describe("the server"));
        var collations = new CollationScanner();
        for (int round = 0; round < 3; round++) Assert.Null((await collations.ScanAsync(primary.Settings, 15, default))?.Gap);
        foreach (NpgsqlConnection session in sessions) await session.DisposeAsync();
    }

    [Fact]
    public async Task Database_that_takes_the_name_of_another_is_checked_again()
    {
        await using TestInstance primary = await StartAsync("app");
        DatabaseTour<List<string[]>> tour = new(DatabaseVisitor.Rows("SELECT oid::text FROM pg_database WHERE datname = current_database()"));
        var visitor = DatabaseVisitor.Of(primary.Settings, Limit);
        await tour.CatchUpAsync(visitor, Limit, default);
        await primary.SqlAsync("ALTER DATABASE app RENAME TO old");
        await primary.SqlAsync("CREATE DATABASE app");

        await tour.CatchUpAsync(visitor, Limit, default, repeats: false);
        Assert.Equal(await primary.SqlAsync("SELECT oid::text FROM pg_database WHERE datname = 'app'"),
            tour.Stops.Single(static stop => stop.Database == "app").Value![0][0]);
    }

    [Fact]
    public async Task Upgrade_counts_the_locks_of_sequences_and_the_shared_catalogs_once()
    {
        await using TestInstance primary = await StartAsync("app1", "app2");
        OldCluster before = await OldCluster.ReadAsync(primary.Settings, default);
        await primary.SqlAsync("CREATE TABLE orders (id serial PRIMARY KEY)");
        await primary.SqlAsync("DO $$ BEGIN FOR i IN 1..5000 LOOP EXECUTE format('CREATE ROLE r%s', i); END LOOP; END $$");
        long roles = (long)(await primary.SqlAsync("SELECT pg_total_relation_size('pg_authid')"))!;

        OldCluster after = await OldCluster.ReadAsync(primary.Settings, default);
        Assert.Equal(2, after.DumpLocks.Sum());
        Assert.InRange(after.CatalogBytes - before.CatalogBytes, roles / 2, roles * 3 / 2);
    }

    [Fact]
    public async Task Locked_database_does_not_fail_the_advice_after_an_upgrade()
    {
        await using TestInstance primary = await StartAsync("app");
        await using NpgsqlConnection holder = await RunAsync(primary, "BEGIN; LOCK pg_class", "app");
        Assert.Contains("the database app were not checked", Assert.Single(await UpgradeFollowUp.AdviseOnExtensionsAsync(primary.Settings, default)));
    }

    [Fact]
    public async Task Registration_of_a_proxy_continues_where_its_time_ended()
    {
        await using TestInstance primary = await StartAsync("app", "shop");
        const string role = "patroni_raft_proxy_1", hasRole = $"SELECT to_regrole('{role}') IS NOT NULL";
        Task<PoolerRoleChange> RegisterAsync(TimeSpan round) =>
            PoolerRoles.CreateAsync(primary.Settings, role, "secret", inAllDatabases: true, default, round: round);

        foreach (int pending in new[] { 3, 2, 1 }) Assert.Equal(new(null, pending), await RegisterAsync(TimeSpan.Zero));
        Assert.Equal(false, await primary.SqlAsync(hasRole));
        Assert.Equal(PoolerRoleChange.Done, await RegisterAsync(TimeSpan.Zero));
        Assert.Equal(true, await primary.SqlAsync(hasRole));
        foreach (string database in new[] { "app", "postgres", "shop", "template1" })
            await (await RunAsync(primary, "DROP FUNCTION patroni_raft.pooler_login", database)).DisposeAsync();

        Assert.Equal(PoolerRoleChange.Done, await RegisterAsync(Limit));
        await (await RunAsync(primary, "SELECT patroni_raft.pooler_login('')", "app")).DisposeAsync();
    }

    /// <summary>Autovacuum would wait for the locks too.</summary>
    private static async Task<TestInstance> StartAsync(params string[] databases)
    {
        TestInstance primary = await TestInstance.PrimaryAsync("visited");
        await primary.SqlAsync("ALTER SYSTEM SET autovacuum = off");
        await primary.SqlAsync("SELECT pg_reload_conf()");
        foreach (string database in databases) await primary.SqlAsync($"CREATE DATABASE {database}");
        return primary;
    }

    /// <summary>Runs statements in a new session, which the caller ends.</summary>
    private static async Task<NpgsqlConnection> RunAsync(TestInstance instance, string sql, string database = "postgres")
    {
        NpgsqlConnection connection = await instance.ConnectAsync(database);
        await using NpgsqlCommand command = new(sql, connection) { CommandTimeout = 0 };
        await command.ExecuteNonQueryAsync();
        return connection;
    }
}
