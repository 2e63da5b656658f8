using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Patroni.Raft.Raft.Security;

/// <summary>
/// Signs requests with the private key of <c>raft.tls</c>. A signature has the form NONCE:PROOF:CERTIFICATE, followed by
/// the intermediate certificates, each in Base64. It is valid if the Raft port would accept the certificate.
/// </summary>
internal sealed class CertificateKey(PeerTls tls) : RequestKey
{
    public override string Sign(string nonce, string method, string target, ReadOnlySpan<byte> body, bool withSecond = false)
    {
        X509Certificate2[] chain = tls.OwnChain;
        byte[] text = Signed(nonce, method, target, body);
        using RSA? rsa = chain[0].GetRSAPrivateKey();
        using ECDsa? curve = chain[0].GetECDsaPrivateKey();
        byte[] proof = rsa?.SignData(text, HashAlgorithmName.SHA256, RSASignaturePadding.Pss)
            ?? curve?.SignData(text, HashAlgorithmName.SHA256) ?? [];
        IEnumerable<byte[]> parts = chain.Select(static certificate => certificate.RawData).Prepend(proof);
        return $"{nonce}:{string.Join(':', parts.Select(static part => Convert.ToBase64String(part)))}";
    }

    public override bool Verify(string signature, string method, string target, ReadOnlySpan<byte> body)
    {
        if (signature.Split(':') is not [var nonce, var encodedProof, .. { Length: > 0 } encodedChain]) return false;
        List<X509Certificate2> chain = [];
        try
        {
            foreach (string encoded in encodedChain) chain.Add(X509CertificateLoader.LoadCertificate(Convert.FromBase64String(encoded)));
            if (!tls.Trusts(chain)) return false;
            (byte[] text, byte[] proof) = (Signed(nonce, method, target, body), Convert.FromBase64String(encodedProof));
            using RSA? rsa = chain[0].GetRSAPublicKey();
            using ECDsa? curve = chain[0].GetECDsaPublicKey();
            return rsa?.VerifyData(text, proof, HashAlgorithmName.SHA256, RSASignaturePadding.Pss)
                ?? curve?.VerifyData(text, proof, HashAlgorithmName.SHA256) ?? false;
        }
        catch (Exception error) when (error is FormatException or CryptographicException)
        {
            return false;
        }
        finally
        {
            chain.ForEach(static certificate => certificate.Dispose());
        }
    }
}
