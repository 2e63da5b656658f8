using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// A password that must be equal on all nodes, as fingerprints. A weak password can be guessed from its fingerprint, so
/// only administrators may read fingerprints.
/// </summary>
/// <param name="Name">raft, restapi, superuser, replication or rewind.</param>
/// <param name="Fingerprint">Of the password; null if none is set.</param>
/// <param name="SecondFingerprint">Of the second password; null if none is set.</param>
public sealed record LoadedSecret(string Name, string? Fingerprint, string? SecondFingerprint)
{
    /// <summary>More than the 4,096 rounds of the SCRAM exchanges that PostgreSQL sends over the same network.</summary>
    private const int Rounds = 10_000;

    /// <summary>Which password the role has in this node's PostgreSQL; null for a secret that is no role's password.</summary>
    public StoredPassword? Stored { get; init; }

    /// <summary>Makes the fingerprints. They are equal on all nodes of a scope, and differ between names.</summary>
    public static LoadedSecret Of(string scope, string name, string? password, string? second)
    {
        byte[] salt = Encoding.UTF8.GetBytes($"Patroni.Raft fingerprint\n{scope}\n{name}");
        return new(name, Hash(password), Hash(second));

        string? Hash(string? secret) =>
            secret is null ? null : Convert.ToHexStringLower(Rfc2898DeriveBytes.Pbkdf2(secret, salt, Rounds, HashAlgorithmName.SHA256, 4));
    }
}
