using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// The text that lets a machine join a cluster. The fingerprint proves the cluster to the machine, and the secret proves
/// the machine to the cluster.
/// </summary>
/// <param name="Scope">The name of the cluster.</param>
/// <param name="Api">The REST API of the node that issued the token.</param>
/// <param name="Fingerprint">Of the group's public key, in hexadecimal. See <see cref="JoinChannel"/>.</param>
/// <param name="Secret">Random, in hexadecimal.</param>
public sealed record JoinToken(string Scope, Uri Api, string Fingerprint, string Secret)
{
    /// <summary>The length of the secret and of the fingerprint.</summary>
    internal const int PartBytes = 16;

    private const string Prefix = "join1_";
    private const int CheckBytes = 3;

    /// <summary>The name of the members' configuration file and systemd instance, if it is not the scope.</summary>
    public string? Instance { get; init; }

    /// <summary>A new secret, or a new claim.</summary>
    public static string NewSecret() => RandomNumberGenerator.GetHexString(2 * PartBytes, lowercase: true);

    /// <summary>The form in which the Raft log stores a secret or a claim.</summary>
    public static string Hash(string secret) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(secret)));

    /// <summary>Reads a token, ignoring the line breaks that a terminal or a mail adds. Null if it is incomplete or mistyped.</summary>
    public static JoinToken? Parse(string text)
    {
        text = string.Concat(text.Where(static c => !char.IsWhiteSpace(c) && c != '\uFEFF'));
        if (!text.StartsWith(Prefix, StringComparison.Ordinal) || !Base64Url.IsValid(text.AsSpan(Prefix.Length))) return null;
        byte[] bytes = Base64Url.DecodeFromChars(text.AsSpan(Prefix.Length));
        if (bytes.Length < (2 * PartBytes) + CheckBytes || !bytes.AsSpan()[^CheckBytes..].SequenceEqual(Check(bytes[..^CheckBytes]))) return null;
        // A scope contains no slash.
        return Encoding.UTF8.GetString(bytes[(2 * PartBytes)..^CheckBytes]).Split(' ', 2) is [var url, var names]
            && names.Split('/', 2) is [var scope, .. var instance]
            && Uri.TryCreate(url, UriKind.Absolute, out Uri? api) && api.Scheme is "http" or "https"
            ? new(scope, api, Convert.ToHexStringLower(bytes[..PartBytes]), Convert.ToHexStringLower(bytes[PartBytes..(2 * PartBytes)]))
            { Instance = instance.FirstOrDefault() }
            : null;
    }

    /// <summary>The token as one word that needs no quoting in a shell.</summary>
    public string Format()
    {
        string names = Instance is null ? Scope : $"{Scope}/{Instance}";
        byte[] bytes = [.. Convert.FromHexString(Fingerprint + Secret), .. Encoding.UTF8.GetBytes($"{Api.GetLeftPart(UriPartial.Authority)} {names}")];
        return Prefix + Base64Url.EncodeToString([.. bytes, .. Check(bytes)]);
    }

    /// <summary>Describes the token without its secret.</summary>
    public override string ToString() => $"join token for {Scope} at {Api}";

    private static byte[] Check(byte[] bytes) => SHA256.HashData(bytes)[..CheckBytes];
}
