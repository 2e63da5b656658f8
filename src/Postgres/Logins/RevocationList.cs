using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Patroni.Raft.Linux;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// Reads PEM certificate revocation lists (RFC 5280, section 5.1). The operator's file is trusted like the root
/// certificate, so its signature is not checked. An expired list still applies and does not lock the agent out.
/// </summary>
internal static class RevocationList
{
    /// <summary>Whether the file lists one of the certificates. As in libpq, a file that cannot be loaded is ignored.</summary>
    public static bool RevokesAny(string file, X509Certificate2[] certificates)
    {
        try
        {
            for (ReadOnlySpan<char> text = DurableFile.TryRead(file); PemEncoding.TryFind(text, out PemFields pem); text = text[pem.Location.End..])
            {
                if (text[pem.Label] is "X509 CRL" && Lists(Convert.FromBase64String(text[pem.Base64Data].ToString()), certificates))
                    return true;
            }
            return false;
        }
        catch (AsnContentException)
        {
            return false;
        }
    }

    private static bool Lists(byte[] encoded, X509Certificate2[] certificates)
    {
        AsnReader list = new AsnReader(encoded, AsnEncodingRules.BER).ReadSequence().ReadSequence();
        // The fields that are sequences: signature algorithm, issuer and, if there are any, the revoked certificates.
        List<ReadOnlyMemory<byte>> sequences = [];
        while (list.HasData)
        {
            if (list.PeekTag() == Asn1Tag.Sequence) sequences.Add(list.PeekEncodedValue());
            list.ReadEncodedValue();
        }
        if (sequences is not [_, var name, var revoked]) return false;
        string issuer = new X500DistinguishedName(name.Span).Name;
        for (AsnReader entries = new AsnReader(revoked, AsnEncodingRules.BER).ReadSequence(); entries.HasData;)
        {
            ReadOnlyMemory<byte> serial = entries.ReadSequence().ReadIntegerBytes();
            if (certificates.Any(one => one.SerialNumberBytes.Span.SequenceEqual(serial.Span) && one.IssuerName.Name == issuer))
                return true;
        }
        return false;
    }
}
