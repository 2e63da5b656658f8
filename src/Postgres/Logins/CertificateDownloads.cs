using System.Net;
using System.Security.Cryptography.X509Certificates;

namespace Patroni.Raft.Postgres.Logins;

/// <summary>
/// .NET downloads a missing issuer from the URL in a certificate (Authority Information Access), even if the certificate
/// is not going to be verified. If the URL does not answer, every handshake blocks for 15 seconds.
/// </summary>
public static class CertificateDownloads
{
    /// <summary>A chain policy that never uses the network.</summary>
    public static X509ChainPolicy OfflinePolicy() =>
        new() { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };

    /// <summary>
    /// Also stops the downloads for which no policy can be set: Npgsql builds the chain of a client certificate itself.
    /// Downloads use the default proxy, and fail at once if its scheme is unknown. Every HTTP client of this program
    /// must therefore set <c>UseProxy = false</c>.
    /// </summary>
    public static void DisableInProcess() => HttpClient.DefaultProxy = new WebProxy(new Uri("disabled://certificate-downloads.invalid"));
}
