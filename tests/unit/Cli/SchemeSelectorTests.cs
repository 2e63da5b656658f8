using System.Net;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The command line behind a proxy that answers the probe itself.</summary>
public sealed class SchemeSelectorTests
{
    private static readonly CtlSettings Ctl = new()
    {
        Authentication = null,
        Insecure = false,
        CaCert = null,
        CertFile = null,
        KeyFile = null,
        KeyFilePassword = null,
    };

    [Theory]
    [InlineData(503, true, "https")]
    [InlineData(404, true, "https")]
    [InlineData(403, true, "https")]
    [InlineData(302, true, "https")]
    [InlineData(503, false, "http")]
    [InlineData(404, false, "http")]
    [InlineData(200, false, "http")]
    [InlineData(401, false, "http")]
    public async Task Password_is_sent_once_and_in_clear_text_only_if_the_node_allows_that(int probe, bool requiresTls, string scheme)
    {
        ProxiedNode node = new((HttpStatusCode)probe, requiresTls);
        using HttpClient http = new(new SchemeSelector(Ctl, node));
        using HttpRequestMessage request = new(HttpMethod.Patch, "http://node:8008/config") { Content = new StringContent("{}") };
        request.Headers.Authorization = new("Basic", "c2VjcmV0");

        using HttpResponseMessage response = await http.SendAsync(request);

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Equal([$"{scheme} {{}}"], node.WithPassword);
    }

    private sealed class ProxiedNode(HttpStatusCode probe, bool requiresTls) : HttpMessageHandler
    {
        public List<string> WithPassword { get; } = [];

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation)
        {
            Uri url = request.RequestUri!;
            bool hasPassword = request.Headers.Authorization?.Scheme == "Basic";
            if (hasPassword) WithPassword.Add($"{url.Scheme} {await request.Content!.ReadAsStringAsync(cancellation)}");
            if (url.AbsolutePath == "/liveness") return new(probe);
            if (requiresTls && url.Scheme == "http")
                return new(HttpStatusCode.Forbidden) { Headers = { { ReplyCodes.Header, ReplyCodes.TlsRequired } } };
            return new(hasPassword ? HttpStatusCode.OK : HttpStatusCode.Unauthorized);
        }
    }
}
