using Npgsql;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Single rounds of the rehearsals on one server.</summary>
public sealed class ServerRehearsalTests
{
    [Fact]
    public async Task Broken_library_is_reported_with_its_setting_and_never_asks_for_a_restart()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("rehearsed");
        await using NpgsqlConnection open = await primary.ConnectAsync();
        (string Target, string Code)[] cases =
        [
            ("ROLE postgres", ProblemCodes.RefusesAgent), ("DATABASE postgres", ProblemCodes.RefusesAgent),
            ("ROLE ALL", ProblemCodes.LoginsFail),
        ];
        foreach ((string target, string code) in cases)
        {
            await RunAsync(open, $"ALTER {target} SET session_preload_libraries = 'a,b'");
            RehearsalFailure failure = Assert.Single(await RoundAsync(primary));
            Assert.Equal((code, false), (failure.Code, failure.RestartHelps));
            Assert.Equal(code == ProblemCodes.LoginsFail, await ServerRehearsal.IsLoginBrokenAsync(primary.Settings, default));

            await using LocalServer agent = LocalServer.Of(primary.Settings, null);
            await agent.ScalarAsync(failure.Message.Split("and run: ")[1], default);
            Assert.Empty(await RoundAsync(primary));
        }

        await RunAsync(open, "CREATE DATABASE app");
        await RunAsync(open, "ALTER DATABASE app SET session_preload_libraries = missing");
        Assert.Equal(ProblemCodes.Installation, (await SurveyAsync(primary))[0].Code);
        await RunAsync(open, "ALTER DATABASE app RESET ALL");
        object? oid = await primary.SqlAsync("SELECT oid FROM pg_database WHERE datname = 'app'");
        Directory.Delete(Path.Combine(primary.Settings.DataDir, "base", $"{oid}"), recursive: true);
        Assert.Equal(ProblemCodes.BrokenDatabase, (await SurveyAsync(primary))[0].Code);

        RehearsalFailure? dropped = await LoginRehearsal.OfRewindAsync(
            primary.Settings.Name, primary.Settings.ConnectAddress, primary.Settings with { Database = "dropped" }, default);
        Assert.Contains("postgresql.database", dropped?.Message);
        Assert.DoesNotContain("pg_hba", dropped?.Message);
    }

    [Fact]
    public async Task Primary_reports_the_end_of_its_connections_and_what_holds_back_vacuum()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("crowded", static settings => settings with
        { Parameters = settings.Parameters.SetItem("max_connections", "25").SetItem("max_prepared_transactions", "1") });
        await primary.SqlAsync("CREATE USER app PASSWORD 'app'");
        await using NpgsqlConnection open = await primary.ConnectAsync();
        var app = new NpgsqlConnectionStringBuilder(open.ConnectionString) { Username = "app", Password = "app", Pooling = false };
        List<NpgsqlConnection> sessions = [];
        await Wait.UntilAsync("a full server", async () =>
        {
            sessions.Add(new(app.ConnectionString));
            return await Record.ExceptionAsync(sessions[^1].OpenAsync) is PostgresException { SqlState: "53300" }
                && (await RoundAsync(primary)).Any(static failure => failure.Code == ProblemCodes.NoConnections);
        });
        foreach (NpgsqlConnection session in sessions) await session.DisposeAsync();
        await Wait.UntilAsync("free connections", async () => await RoundAsync(primary) is []);

        Assert.Null(await CapacityRehearsal.OfWraparoundAsync(open, CapacityRehearsal.OldAge, default));
        await RunAsync(open, "BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'it''s old'");
        await RunAsync(open, "DO $$ BEGIN FOR i IN 1..200 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$");
        RehearsalFailure? old = await CapacityRehearsal.OfWraparoundAsync(open, oldAge: 100, default);
        Assert.Contains("the prepared transaction 'it''s old'", old?.Message);
    }

    [Fact]
    public async Task Edit_of_a_generated_file_is_reported_without_secrets_and_saved_before_it_is_lost()
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync(
            "rehearsed", static settings => settings with { PgIdent = ["map system database"] });
        string rules = Path.Combine(primary.Settings.DataDir, "pg_hba.conf");
        Assert.Empty(await EditsAsync(primary));
        File.AppendAllText(rules, "host  app app 10.0.0.0/8 ldap ldapserver=a ldapbasedn=b ldapbinddn=c ldapbindpasswd=hidden\n");
        RehearsalFailure edit = Assert.Single(await EditsAsync(primary));
        Assert.Contains("removes \"host app app 10.0.0.0/8 ldap ...\"", edit.Message);
        Assert.DoesNotContain("hidden", edit.Message);

        string edited = File.ReadAllText(rules);
        primary.Configuration.Write(new ConfiguredRole.Primary(), (await primary.ControlAsync()).MajorVersion);
        Assert.Contains(edited, Directory.GetFiles(new GeneratedFiles(primary.Settings).Edits).Select(File.ReadAllText));
        Assert.Equal(ProblemCodes.NotLoaded, Assert.Single(await EditsAsync(primary)).Code);
        await primary.SqlAsync("SELECT pg_reload_conf()");
        await Wait.UntilAsync("the reload", async () => await EditsAsync(primary) is []);

        string[] pasted = ["hidden", "hidden0==", "hidden pass phrase here"];
        foreach (string file in new[] { "postgresql.conf", "pg_ident.conf" })
            File.AppendAllLines(Path.Combine(primary.Settings.DataDir, file), pasted);
        RehearsalFailure[] reports = [.. EditRehearsal.Run(primary.Settings, null)];
        Assert.Equal(2, reports.Length);
        Assert.All(reports, static report => Assert.DoesNotContain("hidden", report.Message));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Log_returns_after_it_was_deleted_or_renamed(bool isDeleted)
    {
        await using TestInstance primary = await TestInstance.PrimaryAsync("rehearsed");
        string log = primary.Controller.LogFile, renamed = log + ".old", descriptor = $"/proc/{primary.Controller.Current!.Pid}/fd/2";
        string before = File.ReadAllText(log);
        if (isDeleted) File.Delete(log);
        else File.Move(log, renamed);
        var follower = new DetachedLog(log);
        follower.Follow(primary.Controller.Current.Pid);

        await primary.SqlAsync($"DO $$ BEGIN RAISE LOG 'first % last', repeat('x', {DetachedLog.TruncatedBytes}); END $$");
        follower.Follow(primary.Controller.Current.Pid);
        Assert.Contains("x last", File.ReadAllText(log));
        Assert.DoesNotContain("x last", File.ReadAllText(descriptor));
        if (!isDeleted) Assert.StartsWith(before, File.ReadAllText(renamed));
    }

    private static async Task RunAsync(NpgsqlConnection connection, string sql)
    {
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync();
    }

    private static async Task<RehearsalFailure[]> RoundAsync(TestInstance instance) =>
        [.. await new ServerRehearsal(instance.Settings, isPrimary: true, isSynchronous: false).RunAsync(default)];

    private static Task<ServerFacts> FactsAsync(TestInstance instance) => Wait.ForAsync("the server's facts", async () =>
    {
        var rehearsal = new ServerRehearsal(instance.Settings, isPrimary: true, isSynchronous: false);
        await rehearsal.RunAsync(default);
        return rehearsal.Facts;
    });

    private static async Task<RehearsalFailure[]> EditsAsync(TestInstance instance) =>
        [.. EditRehearsal.Run(instance.Settings, await FactsAsync(instance))];

    private static async Task<IReadOnlyList<RehearsalFailure>> SurveyAsync(TestInstance instance)
    {
        var survey = new ExtensionSurvey();
        await survey.ContinueAsync(instance.Settings, await FactsAsync(instance), default);
        return survey.Failures;
    }
}
