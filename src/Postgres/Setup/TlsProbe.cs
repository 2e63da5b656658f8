using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Npgsql;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Status;

namespace Patroni.Raft.Postgres.Setup;

/// <summary>Whether PostgreSQL offers TLS (null if it does not answer), and what is wrong.</summary>
public sealed record TlsHandshake(bool? IsOffered, string? Problem, ServedCertificate? Served = null);

/// <summary>The certificate that PostgreSQL has shown in a handshake, and its expiry.</summary>
public sealed record ServedCertificate(string Thumbprint, DateTimeOffset End);

/// <summary>Measures the TLS of the local PostgreSQL. Each method returns the problem, or null.</summary>
public static class TlsProbe
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);
    private static readonly byte[] SslRequest = [0, 0, 0, 8, 4, 210, 22, 47];

    /// <summary>Makes a handshake. With PEM roots, it verifies as <c>verify-full</c> does, and otherwise only the dates.</summary>
    public static async Task<TlsHandshake> HandshakeAsync(PostgresSettings settings, string? roots, CancellationToken cancellation)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        try
        {
            PostgresAddress address = LocalServer.RunningAddress(settings with { UseUnixSocket = false }, settings.Superuser);
            using TcpClient client = new();
            await client.ConnectAsync(address.Host, address.Port, limit.Token);
            byte[] answer = new byte[1];
            await client.GetStream().WriteAsync(SslRequest, limit.Token);
            await client.GetStream().ReadExactlyAsync(answer, limit.Token);
            if (answer[0] != 'S') return new(false, "PostgreSQL offers no TLS");

            string? problem = null;
            SslClientAuthenticationOptions options = new()
            {
                TargetHost = settings.ConnectAddress.Host,
                CertificateChainPolicy = CertificateDownloads.OfflinePolicy(),
                RemoteCertificateValidationCallback = (_, certificate, _, errors) =>
                {
                    problem = certificate is X509Certificate2 shown && (shown.NotAfter < DateTime.Now || shown.NotBefore > DateTime.Now)
                        ? "the certificate of PostgreSQL has expired or is not valid yet"
                        : roots is not null && errors != SslPolicyErrors.None ? "PostgreSQL does not show its managed certificate" : null;
                    return certificate is not null;
                },
            };
            options.CertificateChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            options.CertificateChainPolicy.CustomTrustStore.ImportFromPem(roots);
            await using SslStream stream = new(client.GetStream());
            await stream.AuthenticateAsClientAsync(options, limit.Token);
            ServedCertificate? served = stream.RemoteCertificate is X509Certificate2 remote ? new(remote.Thumbprint, remote.NotAfter) : null;
            // Without this message, PostgreSQL logs an error.
            await stream.ShutdownAsync();
            return new(true, problem, served);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested
            && error is SocketException or IOException or AuthenticationException or OperationCanceledException)
        {
            return new(null, $"the TLS handshake with PostgreSQL failed: {ErrorText.Of(error)}");
        }
    }

    /// <summary>Checks the replication connections that this server serves over TCP.</summary>
    public static Task<string?> WhyNotEncryptedAsync(PostgresSettings settings, CancellationToken cancellation) => AskAsync(settings, """
        SELECT 'replication to ' || string_agg(DISTINCT format('%s (%s)', application_name, host(client_addr)), ', ') || ' is not encrypted'
        FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) LEFT JOIN pg_stat_gssapi USING (pid)
        WHERE client_addr IS NOT NULL AND NOT ssl AND encrypted IS NOT TRUE
        """, cancellation);

    /// <summary>Checks that a standby with an upstream streams with <c>verify-full</c>, if the settings ask for that.</summary>
    public static async Task<string?> WhyNotStreamingAsync(PostgresSettings settings, CancellationToken cancellation) =>
        settings.Replication.SslMode != "verify-full" ? null : await AskAsync(settings, """
            SELECT 'the standby does not stream with verify-full'::text WHERE pg_is_in_recovery() AND current_setting('primary_conninfo') <> ''
            AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND conninfo LIKE '%sslmode=verify-full%')
            """, cancellation);

    /// <summary>Checks that pg_hba.conf refuses a login without TLS. The attempt stays on this machine.</summary>
    public static async Task<string?> WhyNotRequiredAsync(PostgresSettings settings, CancellationToken cancellation)
    {
        Credentials plain = settings.Superuser with { Options = ServerParameters.Of([new("sslmode", "disable")]) };
        await using LocalServer server = LocalServer.Of(settings with { UseUnixSocket = false, Superuser = plain }, Limit);
        try
        {
            await using NpgsqlConnection connection = await server.OpenAsync(cancellation);
            return "PostgreSQL accepts logins without TLS";
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return error is PostgresException { SqlState: PostgresErrorCodes.InvalidAuthorizationSpecification } ? null : Unknown(error);
        }
    }

    private static async Task<string?> AskAsync(PostgresSettings settings, string sql, CancellationToken cancellation)
    {
        await using LocalServer server = LocalServer.ForCheck(settings, Limit);
        try
        {
            return await server.ScalarAsync(sql, cancellation) is { Length: > 0 } problem ? problem : null;
        }
        catch (Exception error) when (InstanceCommands.IsExpected(error))
        {
            return Unknown(error);
        }
    }

    private static string Unknown(Exception error) => VisitFailure.Of(error) is { IsUnfinished: true } failure
        ? failure.Describe("the encryption")
        : $"the agent cannot query PostgreSQL: {ErrorText.Of(error)}";
}
