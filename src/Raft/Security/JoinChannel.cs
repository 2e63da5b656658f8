using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Encrypts and authenticates the requests of a joining machine and their responses, because the REST API may be plain
/// HTTP. The machine agrees on keys (ECDH on P-256, HKDF-SHA256, AES-256-GCM) with a key pair that every node derives
/// from <c>raft.password</c>. A token therefore cannot decrypt a recorded join, and its holder cannot pose as the cluster.
/// </summary>
public sealed class JoinChannel
{
    private const int KeyBytes = 32, NonceBytes = 12, TagBytes = 16;
    private readonly byte[] sendKey, receiveKey;

    private JoinChannel(ECDiffieHellman own, string peerKey, bool isClient)
    {
        using var peer = ECDiffieHellman.Create();
        peer.ImportSubjectPublicKeyInfo(Convert.FromBase64String(peerKey), out _);
        using ECDiffieHellmanPublicKey peerPublic = peer.PublicKey;
        PublicKey = PublicKeyOf(own);
        string context = isClient ? $"{PublicKey}\n{peerKey}" : $"{peerKey}\n{PublicKey}";
        byte[] keys = HKDF.DeriveKey(HashAlgorithmName.SHA256, own.DeriveRawSecretAgreement(peerPublic), 2 * KeyBytes,
            info: Encoding.UTF8.GetBytes($"patroni-raft join 1\n{context}"));
        (sendKey, receiveKey) = isClient ? (keys[..KeyBytes], keys[KeyBytes..]) : (keys[KeyBytes..], keys[..KeyBytes]);
    }

    /// <summary>The public key of this end, as a SubjectPublicKeyInfo in Base64.</summary>
    public string PublicKey { get; }

    /// <summary>The group's public keys: one for each password, and none without a password.</summary>
    public static IEnumerable<string> GroupKeys(RaftSecurity security) => GroupPairs(security).Select(PublicKeyOf);

    /// <summary>The fingerprint of a public key, as a token contains it.</summary>
    public static string Fingerprint(string publicKey) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(publicKey))[..JoinToken.PartBytes]);

    /// <summary>The joining machine's end. Null if the key does not have the token's fingerprint.</summary>
    public static JoinChannel? Connect(JoinToken token, string groupKey)
    {
        using var own = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);
        return Fingerprint(groupKey) == token.Fingerprint ? Create(own, groupKey, isClient: true) : null;
    }

    /// <summary>The end of a client that has derived the group's key from the password.</summary>
    public static JoinChannel Connect(string groupKey)
    {
        using ECDiffieHellman own = ECDiffieHellman.Create(ECCurve.NamedCurves.nistP256);
        return new(own, groupKey, isClient: true);
    }

    /// <summary>The agent's end. Null if the group has no key with this fingerprint, or if the client's key is invalid.</summary>
    public static JoinChannel? Accept(RaftSecurity security, string fingerprint, string clientKey) => GroupPairs(security)
        .Where(pair => Fingerprint(PublicKeyOf(pair)) == fingerprint).Select(pair => Create(pair, clientKey, isClient: false)).FirstOrDefault();

    /// <summary>Encrypts a message for the other end, as Base64.</summary>
    public string Seal(ReadOnlySpan<byte> message)
    {
        byte[] box = new byte[NonceBytes + TagBytes + message.Length];
        RandomNumberGenerator.Fill(box.AsSpan(0, NonceBytes));
        using var cipher = new AesGcm(sendKey, TagBytes);
        cipher.Encrypt(box.AsSpan(0, NonceBytes), message, box.AsSpan(NonceBytes + TagBytes), box.AsSpan(NonceBytes, TagBytes));
        return Convert.ToBase64String(box);
    }

    /// <summary>Decrypts a message of the other end. Null if it was changed or comes from another sender.</summary>
    public string? Open(string text)
    {
        try
        {
            byte[] box = Convert.FromBase64String(text);
            if (box.Length < NonceBytes + TagBytes) return null;
            byte[] message = new byte[box.Length - NonceBytes - TagBytes];
            using var cipher = new AesGcm(receiveKey, TagBytes);
            cipher.Decrypt(box.AsSpan(0, NonceBytes), box.AsSpan(NonceBytes + TagBytes), box.AsSpan(NonceBytes, TagBytes), message);
            return Encoding.UTF8.GetString(message);
        }
        catch (Exception error) when (error is FormatException or CryptographicException)
        {
            return null;
        }
    }

    private static JoinChannel? Create(ECDiffieHellman own, string peerKey, bool isClient)
    {
        try
        {
            return new(own, peerKey, isClient);
        }
        catch (Exception error) when (error is FormatException or CryptographicException or ArgumentException or PlatformNotSupportedException)
        {
            return null;
        }
    }

    /// <summary>Each pair is valid until the enumeration moves on.</summary>
    private static IEnumerable<ECDiffieHellman> GroupPairs(RaftSecurity security)
    {
        if (security is not RaftSecurity.SharedPassword passwords) yield break;
        foreach (DerivedSecrets secrets in DerivedSecrets.Of(passwords))
        {
            using var pair = ECDiffieHellman.Create(secrets.PrivateKey("join key pair"));
            yield return pair;
        }
    }

    private static string PublicKeyOf(ECDiffieHellman pair) => Convert.ToBase64String(pair.ExportSubjectPublicKeyInfo());
}
