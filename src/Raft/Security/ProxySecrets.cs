using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// The passwords of the proxies. Every member derives them from <c>raft.password</c>, so they are stored only on the proxy
/// hosts. The password of one proxy reveals neither that of another proxy nor a secret of the cluster.
/// </summary>
public static class ProxySecrets
{
    /// <summary>The password of a proxy. There are two during a change of <c>raft.password</c>, and none without it.</summary>
    public static string[] OfProxy(RaftSecurity security, string address) => Derive(security, $"proxy password {address}");

    /// <summary>The fingerprints of the group's keys, in the order of the passwords.</summary>
    public static string[] Fingerprints(RaftSecurity security) => [.. JoinChannel.GroupKeys(security).Select(JoinChannel.Fingerprint)];

    /// <summary>The secret that replaces a join token on a member.</summary>
    public static string[] OfOperator(RaftSecurity security) => Derive(security, "proxy operator");

    /// <summary>Compares in constant time.</summary>
    public static bool Include(string[] secrets, string given) => secrets.Any(secret =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(secret), Encoding.UTF8.GetBytes(given)));

    private static string[] Derive(RaftSecurity security, string purpose) => security is RaftSecurity.SharedPassword passwords
        ? [.. DerivedSecrets.Of(passwords).Select(keys => Convert.ToHexStringLower(keys.Derive(purpose, JoinToken.PartBytes)))]
        : [];
}
