using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Signs the HTTP requests between nodes, and of operators about the Raft group, with a key derived from the same password as the Raft port's keys. The key
/// never leaves its process: what crosses the wire proves one request (method, target, body) to one process, once. That process gives the nonce, so that
/// nobody's clock counts but its own.
/// </summary>
public sealed class NodeKey
{
    /// <summary>Header of answers: what the next request to the same node may be signed with.</summary>
    public const string NonceHeader = "Raft-Nonce";

    /// <summary>Header of requests: the nonce, a colon, and the signature in hexadecimal digits.</summary>
    public const string SignatureHeader = "Raft-Signature";

    /// <summary>One key for each password. Clients keep this object, so a reload replaces the keys in it.</summary>
    private volatile byte[][] keys = [];

    private NodeKey(RaftSecurity.SharedPassword passwords) => Use(passwords);

    /// <summary>The number of passwords: 1, or 2 during a password change.</summary>
    internal int Count => keys.Length;

    /// <summary>The key of a password; null for the other kinds of security, which share no secret.</summary>
    public static NodeKey? Of(RaftSecurity security) => security is RaftSecurity.SharedPassword passwords ? new NodeKey(passwords) : null;

    internal void Use(RaftSecurity.SharedPassword passwords)
        => keys = [.. DerivedSecrets.Of(passwords).Select(static secrets => secrets.Derive("http request signature", 32))];

    /// <summary>The value of <see cref="SignatureHeader"/>.</summary>
    /// <param name="nonce">As given by the node that is asked.</param>
    /// <param name="method">HTTP method.</param>
    /// <param name="target">Path and query as they are sent.</param>
    /// <param name="body">The body; empty for none.</param>
    /// <param name="withSecond">Whether to sign with the second password, if there is one.</param>
    public string Sign(string nonce, string method, string target, ReadOnlySpan<byte> body, bool withSecond = false)
        => $"{nonce}:{Convert.ToHexStringLower(HMACSHA256.HashData(withSecond ? keys[^1] : keys[0], Signed(nonce, method, target, body)))}";

    /// <summary>Whether a holder of the key signed this request with this nonce; in constant time. Whether the nonce counts is another question.</summary>
    /// <param name="signature">The value of <see cref="SignatureHeader"/>.</param>
    /// <param name="method">HTTP method.</param>
    /// <param name="target">Path and query as they came.</param>
    /// <param name="body">The body; empty for none.</param>
    public bool Verify(string signature, string method, string target, ReadOnlySpan<byte> body)
    {
        if (Split(signature) is not var (nonce, proof))
        {
            return false;
        }

        var signed = Signed(nonce, method, target, body);
        return keys.Any(key => CryptographicOperations.FixedTimeEquals(proof, HMACSHA256.HashData(key, signed)));
    }

    /// <summary>The nonce and the proof of a signature; null when it is none.</summary>
    public static (string Nonce, byte[] Proof)? Split(string? signature)
    {
        var parts = signature?.Split(':');
        if (parts is not [{ Length: > 0 } nonce, { Length: 2 * HMACSHA256.HashSizeInBytes } digits] || !digits.All(char.IsAsciiHexDigit))
        {
            return null;
        }

        return (nonce, Convert.FromHexString(digits));
    }

    // Neither a nonce nor a method nor a target can hold a line break, so that no two requests give one text.
    private static byte[] Signed(string nonce, string method, string target, ReadOnlySpan<byte> body)
        => Encoding.UTF8.GetBytes(string.Create(
            CultureInfo.InvariantCulture, $"patroni-raft request 1\n{nonce}\n{method}\n{target}\n{Convert.ToHexStringLower(SHA256.HashData(body))}"));
}
