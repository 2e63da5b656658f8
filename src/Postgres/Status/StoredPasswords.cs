using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.Postgres.Logins;

namespace Patroni.Raft.Postgres.Status;

/// <summary>Which of a user's configured passwords the role has.</summary>
public enum StoredPassword
{
    /// <summary>PostgreSQL could not be asked.</summary>
    Unknown,
    /// <summary>PostgreSQL stores no password for the role, as with LDAP.</summary>
    None,
    /// <summary><see cref="Credentials.Password"/>.</summary>
    First,
    /// <summary><see cref="Credentials.SecondPassword"/>.</summary>
    Second,
    /// <summary>A password that is not configured.</summary>
    Other,
}

/// <summary>Compares configured passwords with pg_authid of the local server. A login would not do: pg_hba.conf may trust or reject the user.</summary>
public static class StoredPasswords
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    /// <summary>Asks the local server. The passwords are not sent to it.</summary>
    public static async Task<StoredPassword> ReadAsync(PostgresSettings settings, Credentials user, CancellationToken cancellation)
    {
        try
        {
            await using LocalServer server = LocalServer.Of(settings, Limit);
            string? stored = await server.ScalarAsync(
                $"SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = {Users.Literal(user.Username)}", cancellation, Limit);
            return string.IsNullOrEmpty(stored) ? StoredPassword.None
                : Matches(stored, user.Username, user.Password) ? StoredPassword.First
                : Matches(stored, user.Username, user.SecondPassword) ? StoredPassword.Second
                : StoredPassword.Other;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return StoredPassword.Unknown;
        }
    }

    /// <summary>The formats are those of the manual's page on pg_authid. RFC 5802 defines the server key.</summary>
    internal static bool Matches(string stored, string user, string? password)
    {
        if (password is null) return false;
        if (stored.Split('$', ':') is not ["SCRAM-SHA-256", var count, var salt, _, var serverKey] || !int.TryParse(count, out int rounds) || rounds < 1)
            return stored == "md5" + Convert.ToHexStringLower(MD5.HashData(Encoding.UTF8.GetBytes(password + user)));
        byte[] salted = Rfc2898DeriveBytes.Pbkdf2(SaslPrep.Of(password), Convert.FromBase64String(salt), rounds, HashAlgorithmName.SHA256, 32);
        return serverKey == Convert.ToBase64String(HMACSHA256.HashData(salted, "Server Key"u8));
    }
}
