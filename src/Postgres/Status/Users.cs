using System.Collections.Immutable;
using Npgsql;

namespace Patroni.Raft.Postgres.Status;

/// <summary>What became of passwords that are stored for md5.</summary>
/// <param name="Renewed">Users of the agent whose password is stored for SCRAM now.</param>
/// <param name="Left">Users whose password is stored for md5 still.</param>
public sealed record SecretsRenewal(ImmutableArray<string> Renewed, ImmutableArray<string> Left);

/// <summary>Creates or updates the users of <c>postgresql.authentication</c>.</summary>
internal static class Users
{
    // What pg_rewind calls on its source (manual, pg_rewind, "Notes").
    internal static readonly string[] RewindFunctions =
    [
        "pg_ls_dir(text, boolean, boolean)", "pg_stat_file(text, boolean)",
        "pg_read_binary_file(text)", "pg_read_binary_file(text, bigint, bigint, boolean)",
    ];

    // Passwords are literals in the statements below: they must not reach the server's log, by whichever of the ways that lead there. Not with FATAL either,
    // which an end in the middle is. pg_stat_statements, which monitoring users may read, keeps such statements word for word. Some of these settings are
    // younger than the oldest version, or an extension's.
    internal const string Silence = """
        SELECT pg_catalog.set_config(s.name, v.value, false) FROM pg_catalog.pg_settings s JOIN (VALUES
          ('log_statement', 'none'), ('log_min_duration_statement', '-1'), ('log_min_duration_sample', '-1'), ('log_transaction_sample_rate', '0'),
          ('log_min_error_statement', 'panic'), ('debug_print_parse', 'off'), ('debug_print_rewritten', 'off'), ('debug_print_plan', 'off'),
          ('pg_stat_statements.track_utility', 'off'), ('auto_explain.log_min_duration', '-1'), ('pgaudit.log', 'none')) v (name, value) USING (name)
        """;

    internal static async Task CreateAsync(LocalServer server, PostgresSettings settings, CancellationToken cancellation)
    {
        await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
        await ExecuteAsync(connection, Silence, cancellation);
        // Before version 14 the default is md5, with which a line of pg_hba.conf that asks for scram-sha-256 lets nobody in; one that asks for md5 takes both.
        await ExecuteAsync(connection, """
            SELECT pg_catalog.set_config('password_encryption', 'scram-sha-256', false) FROM pg_catalog.pg_settings
            WHERE name = 'password_encryption' AND source = 'default'
            """, cancellation);
        if (settings.Superuser.Password is not null) await EnsureAsync(connection, settings.Superuser, "SUPERUSER LOGIN", cancellation);
        await EnsureAsync(connection, settings.Replication, "REPLICATION LOGIN", cancellation);
        if (settings.Rewind is not { } rewind || rewind.Username == settings.Superuser.Username) return;
        await EnsureAsync(connection, rewind, "LOGIN", cancellation);
        foreach (string function in RewindFunctions)
            await ExecuteAsync(connection, $"GRANT EXECUTE ON FUNCTION pg_catalog.{function} TO {Identifier(rewind.Username)}", cancellation);
    }

    /// <summary>
    /// Stores the passwords of the agent's users for SCRAM where they are stored for md5 and are those of the configuration: nothing changes but which rules
    /// of pg_hba.conf let them in.
    /// </summary>
    internal static async Task<SecretsRenewal> RenewAsync(NpgsqlConnection connection, PostgresSettings settings, CancellationToken cancellation)
    {
        await ExecuteAsync(connection, Silence, cancellation);
        // A commit must not wait for standbys that wait for the rules which come after it.
        await ExecuteAsync(connection, """
            SELECT pg_catalog.set_config('password_encryption', 'scram-sha-256', false), pg_catalog.set_config('synchronous_commit', 'local', false),
              pg_catalog.set_config('default_transaction_read_only', 'off', false)
            """, cancellation);
        var renewed = ImmutableArray.CreateBuilder<string>();
        Credentials[] users = [settings.Superuser, settings.Replication, settings.RewindCredentials];
        foreach ((Credentials user, string password) in users.DistinctBy(static user => user.Username)
            .SelectMany(static user => new[] { user.Password, user.SecondPassword }.OfType<string>(), static (user, password) => (user, password)))
        {
            await using NpgsqlCommand same = new("""
                SELECT 1 FROM pg_catalog.pg_authid WHERE rolname = $1::text AND rolpassword = 'md5' || pg_catalog.md5($2::text || $1::text)
                """, connection);
            same.Parameters.Add(new() { Value = user.Username });
            same.Parameters.Add(new() { Value = password });
            if (await same.ExecuteScalarAsync(cancellation) is null) continue;
            await ExecuteAsync(connection, $"ALTER ROLE {Identifier(user.Username)} PASSWORD {Literal(password)}", cancellation);
            renewed.Add(user.Username);
        }
        await using NpgsqlCommand others = new(
            "SELECT rolname::text FROM pg_catalog.pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%' ORDER BY rolname", connection);
        await using NpgsqlDataReader reader = await others.ExecuteReaderAsync(cancellation);
        var left = ImmutableArray.CreateBuilder<string>();
        while (await reader.ReadAsync(cancellation)) left.Add(reader.GetString(0));
        return new(renewed.ToImmutable(), left.ToImmutable());
    }

    internal static async Task EnsureAsync(NpgsqlConnection connection, Credentials user, string options, CancellationToken cancellation)
    {
        await using NpgsqlCommand exists = new("SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = $1", connection);
        exists.Parameters.Add(new() { Value = user.Username });
        string verb = await exists.ExecuteScalarAsync(cancellation) is null ? "CREATE" : "ALTER";
        // A role that is both superuser and replication user (one name for both) keeps what it has: ALTER only adds.
        string password = user.Password is null ? "" : $" PASSWORD {Literal(user.Password)}";
        await ExecuteAsync(connection, $"{verb} ROLE {Identifier(user.Username)} WITH {options}{password}", cancellation);
    }

    internal static async Task ExecuteAsync(NpgsqlConnection connection, string sql, CancellationToken cancellation)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    internal static string Identifier(string name) => $"\"{name.Replace("\"", "\"\"")}\"";

    // E'' is read the same whatever standard_conforming_strings says.
    internal static string Literal(string value) => $"E'{value.Replace("\\", @"\\").Replace("'", "''")}'";
}
