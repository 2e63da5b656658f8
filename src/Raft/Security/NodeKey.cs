using System.Security.Cryptography;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Signs the HTTP requests between nodes, and of operators about the Raft group, with a key derived from the same password as the Raft port's keys. The key
/// never leaves its process: what crosses the wire proves one request (method, target, body) to one process, once. That process gives the nonce, so that
/// nobody's clock counts but its own.
/// </summary>
public sealed class NodeKey : RequestKey
{
    /// <summary>Header of answers: what the next request to the same node may be signed with.</summary>
    public const string NonceHeader = "Raft-Nonce";

    /// <summary>Header of requests: the nonce, a colon, and the signature in hexadecimal digits.</summary>
    public const string SignatureHeader = "Raft-Signature";

    /// <summary>One key for each password. Clients keep this object, so a reload replaces the keys in it.</summary>
    private volatile byte[][] keys = [];

    private NodeKey(RaftSecurity.SharedPassword passwords) => Use(passwords);

    internal override int Count => keys.Length;

    /// <summary>The key of a password; null for the other kinds of security, which share no secret.</summary>
    public static NodeKey? Of(RaftSecurity security) => security is RaftSecurity.SharedPassword passwords ? new NodeKey(passwords) : null;

    internal void Use(RaftSecurity.SharedPassword passwords)
        => keys = [.. DerivedSecrets.Of(passwords).Select(static secrets => secrets.Derive("http request signature", 32))];

    /// <inheritdoc/>
    public override string Sign(string nonce, string method, string target, ReadOnlySpan<byte> body, bool withSecond = false)
        => $"{nonce}:{Convert.ToHexStringLower(HMACSHA256.HashData(withSecond ? keys[^1] : keys[0], Signed(nonce, method, target, body)))}";

    /// <inheritdoc/>
    public override bool Verify(string signature, string method, string target, ReadOnlySpan<byte> body)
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
}
