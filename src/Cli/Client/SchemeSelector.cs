using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Client;

/// <summary>
/// Chooses between HTTP and HTTPS for every request of the command line. A node with managed TLS serves both on one
/// port, so its address does not tell whether it requires TLS. The node is asked before a password is sent in clear text.
/// </summary>
/// <param name="ctl">The client's TLS settings.</param>
/// <param name="inner">Sends the requests.</param>
internal sealed class SchemeSelector(CtlSettings ctl, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    // The requirement holds for the whole cluster. Its absence is not remembered, because an operator can add it at any time.
    private volatile bool requiresTls;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
    {
        Uri url = ctl.Secure(request.RequestUri!);
        if (url.Scheme == Uri.UriSchemeHttp && request.Headers.Authorization is not null)
        {
            string? code = requiresTls ? ReplyCodes.TlsRequired : await ProbeAsync(url, cancellation);
            if (code == ReplyCodes.TlsRequired) (requiresTls, url) = (true, CtlSettings.WithHttps(url));
            // A node that waits for its Raft group checks no password, and does not tell whether it requires TLS.
            if (code == ReplyCodes.Waiting) request.Headers.Authorization = null;
        }

        request.RequestUri = url;
        return await base.SendAsync(request, cancellation);
    }

    /// <summary>A node that requires TLS refuses every Authorization header. Other nodes ignore it on this route.</summary>
    private async Task<string?> ProbeAsync(Uri node, CancellationToken cancellation)
    {
        using var probe = new HttpRequestMessage(HttpMethod.Get, new Uri(node, "/liveness"));
        probe.Headers.Authorization = new("None");
        using HttpResponseMessage response = await base.SendAsync(probe, cancellation);
        string body = Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellation));
        return LegacyReplyCodes.Of(response, body);
    }
}
