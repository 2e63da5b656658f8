using Npgsql;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Parameters with which nobody could log in, and what the agent's own sessions have otherwise.</summary>
public sealed class LoginTrialTests
{
    [Theory]
    [InlineData("transaction_timeout", "30", true)]
    [InlineData("transaction_timeout", "30s", false)]
    [InlineData("transaction_timeout", "0", false)]
    [InlineData("db_user_namespace", "on", true)]
    [InlineData("db_user_namespace", "off", false)]
    [InlineData("session_preload_libraries", "nobody can be asked", false)]
    public async Task What_keeps_everybody_out_is_refused_without_a_server_only_where_that_is_certain(string name, string value, bool isRefused)
    {
        PostgresSettings settings = new()
        {
            Name = new("n"), Scope = "s", DataDir = "/nonexistent", StateDirectory = "/nonexistent", ConnectAddress = new("h", 5432), PgPass = "/nonexistent",
            Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
            UseUnixSocket = true, UnixSocketDirectories = ["/nonexistent"],
        };
        Assert.Equal(isRefused, !(await LoginTrial.RunAsync(settings, ServerParameters.Of([new(name, value)]))).IsEmpty);
    }

    /// <summary>A server lets nobody in who names a parameter that it does not know.</summary>
    [Theory]
    [InlineData(0, false, false)]
    [InlineData(13, false, false)]
    [InlineData(14, true, false)]
    [InlineData(17, true, true)]
    public void Sessions_of_the_agent_have_no_limit_that_the_version_knows(int version, bool idle, bool transaction)
    {
        string options = SessionOptions.Of(version);
        Assert.Equal((idle, transaction), (options.Contains("idle_session_timeout=0"), options.Contains("transaction_timeout=0")));
    }

    /// <summary>A trigger at the login may refuse everybody by the hour, as the manual's example does, or write, which a standby refuses.</summary>
    [Theory]
    [InlineData(0, false)]
    [InlineData(16, false)]
    [InlineData(17, true)]
    [InlineData(18, true)]
    public void No_trigger_at_the_login_shuts_the_superuser_out(int version, bool isKnown)
    {
        Assert.Equal(isKnown, SessionOptions.OfSuperuser(version).EndsWith(" -c event_triggers=off", StringComparison.Ordinal));
        // Nobody else may say so, and would be refused for it.
        Assert.DoesNotContain("event_triggers", SessionOptions.Of(version));
        Assert.DoesNotContain("pg_stat_statements", SessionOptions.Of(version));
    }

    /// <summary>Every promotion changes the settings. A look that began with the former ones would report that a server which runs refuses its agent.</summary>
    [Fact]
    public async Task Who_still_connects_by_former_settings_hears_of_the_server_alone()
    {
        await using LocalServer server = LocalServer.At(new("127.0.0.1", 1), new() { Username = "postgres" }, "postgres", null);
        await Assert.ThrowsAnyAsync<NpgsqlException>(async () => await server.OpenAsync(default));
        await server.DisposeAsync();
        await Assert.ThrowsAnyAsync<NpgsqlException>(async () => await server.OpenAsync(default));
    }

    /// <summary>The owner of a database may choose its path, and before version 15 everybody may make an operator in one of its schemas.</summary>
    [Fact]
    public async Task Sessions_of_the_agent_run_no_operators_of_other_people()
    {
        await using LocalServer server = LocalServer.At(new("h", 5432), new() { Username = "postgres" }, "shop", null);
        Assert.EndsWith(" -c search_path=pg_catalog", new NpgsqlConnectionStringBuilder(server.ConnectionString).Options);
    }

    /// <summary>Each of them writes statements down for others to read, and passwords are literals in some.</summary>
    [Theory]
    [InlineData("log_statement")]
    [InlineData("pg_stat_statements.track_utility")]
    [InlineData("auto_explain.log_min_duration")]
    [InlineData("pgaudit.log")]
    public void What_writes_statements_down_is_silent_while_passwords_are_stored(string parameter) => Assert.Contains($"('{parameter}', ", Users.Silence);
}
