using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Setup;
using Patroni.Raft.StateMachine.Tls;
using static Patroni.Raft.Agent.Setup.Finding;

namespace Patroni.Raft.Agent.Setup;

/// <summary>The items of the production checklist that concern TLS. Each one connects as a client does.</summary>
public static class TlsChecklist
{
    private const string Enable = "run 'patroni-raft tls enable'", Repair = "see 'Troubleshooting' in docs/tls.md";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);

    /// <summary>Checks the REST API.</summary>
    public static async Task<Finding> OfApiAsync(NodeConfiguration node, CancellationToken cancellation) =>
        Of("api-tls", "the REST API answers over HTTPS, and takes no password over HTTP", Warning, await ProblemOfApiAsync(node, cancellation));

    /// <summary>Checks a running PostgreSQL.</summary>
    public static async Task<Finding> OfServerAsync(NodeConfiguration node, PostgresSettings settings, CancellationToken cancellation)
    {
        TlsHandshake seen = await TlsProbe.HandshakeAsync(settings, settings.HasManagedCertificate ? node.Tls?.Roots : null, cancellation);
        string? problem = seen.Problem ?? await TlsProbe.WhyNotEncryptedAsync(settings, cancellation)
            ?? (node.Tls?.Mode == TlsMode.Required ? await TlsProbe.WhyNotRequiredAsync(settings, cancellation) : null)
            ?? (settings.HasManagedCertificate && node.Tls is { IsAltered: true }
                && settings.Replication.Options.GetValueOrDefault("sslmode") is not ("verify-ca" or "verify-full")
                ? "replication is not verified, because only some members have their own ssl parameters" : null);
        return Of("postgres-tls", "PostgreSQL has a valid certificate, and replication is encrypted", Warning,
            PlaceholderCertificate.Find(settings) is { Obstacle: null }
                ? $"PostgreSQL has the distribution's placeholder certificate, so clients cannot verify the cluster; {Enable}"
            : problem is null ? null
            : $"{problem}; {(seen.IsOffered == false && node.Tls is null ? Enable : Repair)}");
    }

    private static async Task<string?> ProblemOfApiAsync(NodeConfiguration node, CancellationToken cancellation)
    {
        if (!node.RestApi.IsHttps && node.Tls is null) return $"the REST API uses plain HTTP, so its password can be read on the network; {Enable}";
        try
        {
            SocketsHttpHandler handler = new() { AllowAutoRedirect = false, UseProxy = false, SslOptions = NodeRequestTls.Of(node.Ctl, node.Ctl.Insecure) };
            using HttpClient http = new(handler) { Timeout = Limit };
            using HttpResponseMessage response = await http.GetAsync($"https://{node.RestApi.ConnectAddress}/liveness", cancellation);
            return node.RestApi.IsHttps || node.RestApi.RequiresTls ? null
                : "the REST API also takes its password over plain HTTP; when all clients use TLS, run 'patroni-raft tls enable --require'";
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested && error is HttpRequestException or IOException or OperationCanceledException)
        {
            return $"an HTTPS request to {node.RestApi.ConnectAddress} failed: {ErrorText.Of(error)}; {Repair}";
        }
    }
}
