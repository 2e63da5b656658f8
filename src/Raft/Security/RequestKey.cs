using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Signs HTTP requests with the secret that protects the Raft port. A signature begins with the nonce and a colon, and
/// proves one request to the process that gave the nonce.
/// </summary>
public abstract class RequestKey
{
    private protected RequestKey()
    {
    }

    /// <summary>The number of secrets: 1, or 2 during a password change.</summary>
    internal virtual int Count => 1;

    /// <summary>The key for a kind of security; null if the Raft port is not protected.</summary>
    /// <exception cref="RaftStartException">The certificate files cannot be used.</exception>
    public static RequestKey? For(RaftSecurity security) =>
        security is RaftSecurity.CertificateFiles ? new CertificateKey(PeerTls.Create(security)!) : NodeKey.Of(security);

    /// <summary>The nonce of a signature; null if the text is no signature.</summary>
    public static string? NonceOf(string? signature) => signature?.Split(':') is [{ Length: > 0 } nonce, _, ..] ? nonce : null;

    /// <summary>The value of <see cref="NodeKey.SignatureHeader"/>.</summary>
    /// <param name="nonce">As given by the node that is asked.</param>
    /// <param name="method">HTTP method.</param>
    /// <param name="target">Path and query as they are sent.</param>
    /// <param name="body">The body; empty for none.</param>
    /// <param name="withSecond">Whether to sign with the second password, if there is one.</param>
    public abstract string Sign(string nonce, string method, string target, ReadOnlySpan<byte> body, bool withSecond = false);

    /// <summary>Whether a holder of the secret signed this request with this nonce. The caller checks the nonce.</summary>
    /// <param name="signature">The value of <see cref="NodeKey.SignatureHeader"/>.</param>
    /// <param name="method">HTTP method.</param>
    /// <param name="target">Path and query as they came.</param>
    /// <param name="body">The body; empty for none.</param>
    public abstract bool Verify(string signature, string method, string target, ReadOnlySpan<byte> body);

    // Neither a nonce nor a method nor a target can hold a line break, so that no two requests give one text.
    private protected static byte[] Signed(string nonce, string method, string target, ReadOnlySpan<byte> body)
        => Encoding.UTF8.GetBytes(string.Create(
            CultureInfo.InvariantCulture, $"patroni-raft request 1\n{nonce}\n{method}\n{target}\n{Convert.ToHexStringLower(SHA256.HashData(body))}"));
}
