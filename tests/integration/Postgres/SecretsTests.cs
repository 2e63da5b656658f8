using System.Collections.Immutable;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.Postgres.Status;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>Where passwords are not.</summary>
public sealed class SecretsTests
{
    /// <summary>As initdb does when the server cannot carry out the statement that sets the password: it prints the statement.</summary>
    [Fact]
    public async Task An_initdb_that_fails_cannot_tell_the_superusers_password()
    {
        string root = Directory.CreateTempSubdirectory("initdb-").FullName;
        try
        {
            string program = Path.Combine(root, "initdb");
            await File.WriteAllTextAsync(program, """
                #!/bin/sh
                for argument; do case "$argument" in --pwfile=*) echo "STATEMENT:  ALTER USER postgres WITH PASSWORD E'$(cat "${argument#--pwfile=}")'" >&2;; esac; done
                exit 1
                """);
            File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
            await using var instance = new TestInstance("a", change: settings => settings with
            {
                BinName = ImmutableDictionary<string, string>.Empty.Add("initdb", program),
                Superuser = TestInstance.Superuser with { Password = "hunter2-hunter2" },
            });
            BootstrapResult.Failed failed = Assert.IsType<BootstrapResult.Failed>(await instance.Bootstrap.RunAsync());
            Assert.Contains("ALTER USER", failed.Reason);
            Assert.DoesNotContain("hunter2", failed.Reason);
        }
        finally
        {
            Directory.Delete(root, true);
        }
    }

    private static string Log(TestInstance instance) => File.ReadAllText(instance.Controller.LogFile);

    /// <summary>A statement that is printed as a tree is broken into lines at colons, and what is special in it is escaped.</summary>
    private static string AssertNone(string text)
    {
        string bare = string.Concat(text.Where(static letter => !char.IsWhiteSpace(letter) && letter != '\\'));
        Assert.Contains("set_config", bare);
        Assert.DoesNotContain("s3:cret'", bare);
        Assert.DoesNotContain("rep:l'", bare);
        return bare;
    }

    /// <summary>
    /// With authentication from the first moment on, and everything logged: the password works, and PostgreSQL's log has none. From version 16 on a server can
    /// print all statements as trees.
    /// </summary>
    [Theory]
    [InlineData(null)]
    [InlineData(18)]
    public async Task The_users_passwords_work_and_are_in_no_log(int? major)
    {
        string? binaries = major is { } other ? await OtherPostgres.BinariesAsync(other) : null;
        await using TestInstance instance = await TestInstance.PrimaryAsync("a", settings => settings with
        {
            BinDir = binaries ?? settings.BinDir,
            InitdbOptions = [.. settings.InitdbOptions, new("auth", "scram-sha-256")],
            Parameters = settings.Parameters.SetItem("log_statement", "all").SetItem("log_transaction_sample_rate", "1").SetItem("log_min_duration_sample", "0")
                .SetItem("log_min_duration_statement", "0").SetItem("debug_print_parse", "on").SetItem("debug_print_rewritten", "on")
                .SetItem("debug_print_plan", "on")
                .SetItem("shared_preload_libraries", "pg_stat_statements,auto_explain").SetItem("auto_explain.log_min_duration", "0"),
        });
        Assert.Equal("postgres", (await instance.SqlAsync("SELECT current_user"))?.ToString());
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(instance.Controller.LogFile));
        string log = Log(instance);
        Assert.Contains("SELECT current_user", log);
        AssertNone(log);
        // Kept over the restart that ends a bootstrap, for everybody who may read statistics.
        await instance.SqlAsync("CREATE EXTENSION pg_stat_statements");
        await instance.StatusAsync();
        string statements = (await instance.SqlAsync("SELECT string_agg(query, ' ') FROM pg_stat_statements"))!.ToString()!;
        Assert.Contains("CREATE EXTENSION", statements);
        Assert.DoesNotContain("PASSWORD E", statements);
        // What the agent asks all the time is not counted: it would wait while the counter tidies up, and the server look as if it hung.
        Assert.DoesNotContain("pg_control_recovery", statements);

        // Stored as versions before 14 do, and then for SCRAM.
        await instance.SqlAsync(
            $"SET password_encryption = 'md5'; ALTER ROLE replicator PASSWORD "
                + $"'{TestInstance.Replication.Password!.Replace("'", "''", StringComparison.Ordinal)}'");
        string stored = (string)(await instance.SqlAsync("SELECT rolpassword FROM pg_authid WHERE rolname = 'replicator'"))!;
        int before = Log(instance).Length;
        SecretsRenewal? renewal = await instance.Commands.RenewSecretsAsync(TimeSpan.FromSeconds(Wait.Seconds), default);
        Assert.Equal(TestInstance.Replication.Username, Assert.Single(renewal!.Renewed));
        // What is stored for md5 opens as much as the password. Plans have texts as the numbers of their bytes.
        Assert.DoesNotContain(string.Concat(stored.Select(static letter => (int)letter)), AssertNone(Log(instance)[before..]));
    }

    /// <summary>A server writes down the statement that it refuses.</summary>
    [Fact]
    public async Task A_password_that_PostgreSQL_refuses_is_told_to_nobody()
    {
        await using var instance = new TestInstance("a", change: static settings => settings with
        {
            Replication = TestInstance.Replication with { Password = "Hunt-2!" },
            Parameters = settings.Parameters.SetItem("shared_preload_libraries", "passwordcheck"),
        });
        BootstrapResult.Failed failed = Assert.IsType<BootstrapResult.Failed>(await instance.Bootstrap.RunAsync());
        Assert.Contains("password is too short", failed.Reason);
        Assert.DoesNotContain("Hunt-2!", failed.Reason);
        string log = Log(instance);
        Assert.Contains("password is too short", log);
        Assert.DoesNotContain("Hunt-2!", log);
    }
}
