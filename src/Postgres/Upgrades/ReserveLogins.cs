using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Upgrades;

/// <summary>
/// Remembers the agent's logins before an upgrade. The stopped reserve misses later password changes, and a rollback would
/// replace a healthy primary with a server that rejects the agents.
/// </summary>
public static class ReserveLogins
{
    private const int Iterations = 4096;

    /// <summary>Checks that each role is still configured with a password from before the upgrade.</summary>
    /// <exception cref="IOException">One is not.</exception>
    public static void Check(PostgresSettings settings)
    {
        if (DurableFile.ReadOrNull(FileOf(settings))?.Split('\n') is not [var salt, .. var known]) return;
        if (RolesOf(settings).FirstOrDefault(role => !DigestsOf(role, salt).Intersect(known).Any()) is not { } changed) return;
        throw new IOException($"the login of {changed.Username} has changed since the upgrade, and the old data has the former password. On every node, "
            + $"configure that password as second_password, and run 'patroni-raft reload CLUSTER'. If the login needs no password, delete {FileOf(settings)}");
    }

    internal static void Save(PostgresSettings settings)
    {
        string salt = RandomNumberGenerator.GetHexString(32);
        DurableFile.Write(FileOf(settings), string.Join('\n', RolesOf(settings).SelectMany(role => DigestsOf(role, salt)).Prepend(salt)));
    }

    private static string FileOf(PostgresSettings settings) => Path.Combine(settings.StateDirectory, "before-upgrade.logins");

    private static Credentials[] RolesOf(PostgresSettings settings) => [settings.Superuser, settings.Replication, settings.RewindCredentials];

    private static IEnumerable<string> DigestsOf(Credentials role, string salt) => new[] { role.Password ?? "", role.SecondPassword }.OfType<string>()
        .Select(password => Rfc2898DeriveBytes.Pbkdf2(password, Encoding.UTF8.GetBytes(salt + role.Username), Iterations, HashAlgorithmName.SHA256, 32))
        .Select(Convert.ToHexString);
}
