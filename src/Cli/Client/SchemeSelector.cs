using System.Net;
using System.Net.Http.Headers;
using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;

namespace Patroni.Raft.Cli.Client;

/// <summary>
/// Chooses between HTTP and HTTPS for every request of the command line. A node with managed TLS serves both on one
/// port, so its address does not tell whether it requires TLS. Such a node refuses every Authorization header on plain
/// HTTP. A password is therefore sent in clear text only after a placeholder was accepted, or answered with status 401.
/// </summary>
/// <param name="ctl">The client's TLS settings.</param>
/// <param name="inner">Sends the requests.</param>
internal sealed class SchemeSelector(CtlSettings ctl, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private static readonly AuthenticationHeaderValue Placeholder = new("None");

    // The requirement holds for the whole cluster. Its absence is not remembered, because an operator can add it at any time.
    private volatile bool requiresTls;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
    {
        Uri url = request.RequestUri = ctl.Secure(request.RequestUri!);
        if (url.Scheme != Uri.UriSchemeHttp || request.Headers.Authorization is not { } password)
            return await base.SendAsync(request, cancellation);

        if (!requiresTls && !await IsProbeConclusiveAsync(url, cancellation))
        {
            // A proxy may have answered the probe, or a node that waits for its Raft group. Neither refusal changes anything.
            request.Headers.Authorization = Placeholder;
            HttpResponseMessage response = await base.SendAsync(request, cancellation);
            if (!await WantsPasswordAsync(response, cancellation)) return response;
            response.Dispose();
            request.Headers.Authorization = password;
        }

        if (requiresTls) request.RequestUri = CtlSettings.WithHttps(url);
        return await base.SendAsync(request, cancellation);
    }

    private async Task<bool> IsProbeConclusiveAsync(Uri node, CancellationToken cancellation)
    {
        using var probe = new HttpRequestMessage(HttpMethod.Get, new Uri(node, "/liveness"));
        probe.Headers.Authorization = Placeholder;
        using HttpResponseMessage response = await base.SendAsync(probe, cancellation);
        return response.IsSuccessStatusCode ? !response.Headers.Contains(ReplyCodes.Header) : await WantsPasswordAsync(response, cancellation);
    }

    /// <summary>Whether a response asks for the password. Remembers if it asks for TLS too.</summary>
    private async Task<bool> WantsPasswordAsync(HttpResponseMessage response, CancellationToken cancellation)
    {
        if (response.StatusCode != HttpStatusCode.Forbidden) return response.StatusCode == HttpStatusCode.Unauthorized;
        string body = Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancellation));
        if (LegacyReplyCodes.Of(response, body) != ReplyCodes.TlsRequired) return false;
        requiresTls = true;
        return true;
    }
}
