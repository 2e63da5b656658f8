using System.Collections.Concurrent;
using Npgsql;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// Chooses between the two passwords of a user during a password change. A role has one password, but servers can differ: a standby learns of ALTER ROLE late,
/// and a failover can lose the change. The choice is kept for the whole process, because settings and connections are made anew at every reload.
/// </summary>
internal static class PasswordChoice
{
    /// <summary>The password that succeeded after the other was rejected. The entry without a server is the guess for a new server.</summary>
    private static readonly ConcurrentDictionary<(string User, PostgresAddress? Server), string> Accepted = new();

    /// <summary>The password to use first at a server, and the only one that a password file can hold.</summary>
    public static string? For(PostgresAddress server, Credentials user) =>
        user.SecondPassword is { } second
        && (Accepted.GetValueOrDefault((user.Username, server)) ?? Accepted.GetValueOrDefault((user.Username, null))) == second
            ? second
            : user.Password;

    /// <summary>Logs in with the likelier password, and with the other one if the server rejects the login.</summary>
    public static async Task<T> LoginAsync<T>(PostgresAddress server, Credentials user, Func<string?, Task<T>> login)
    {
        string? likelier = For(server, user);
        try
        {
            return await login(likelier);
        }
        // With sslmode prefer, Npgsql repeats a rejected login without TLS, so the error can be a refusal by pg_hba.conf.
        catch (PostgresException refusal) when (user is { Password: { } first, SecondPassword: { } second }
            && refusal.SqlState is PostgresErrorCodes.InvalidPassword or PostgresErrorCodes.InvalidAuthorizationSpecification)
        {
            string other = likelier == first ? second : first;
            T connection = await login(other);
            Accepted[(user.Username, server)] = Accepted[(user.Username, null)] = other;
            return connection;
        }
    }
}
