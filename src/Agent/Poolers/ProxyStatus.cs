using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>The answer of an HAProxy from <c>proxy setup</c> on its status port.</summary>
/// <param name="Version">The <see cref="ProxyHost.Version"/> of the running configuration.</param>
/// <param name="HasPrimary">Whether the proxy routes to a primary.</param>
public sealed record ProxyStatus(string Version, bool HasPrimary)
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false })
    {
        Timeout = TimeSpan.FromSeconds(3),
        MaxResponseContentBufferSize = 4096,
        // After a reload, the former process would answer on an open connection.
        DefaultRequestHeaders = { ConnectionClose = true },
    };

    /// <summary>Returns the status, or why there is none.</summary>
    public static async Task<(ProxyStatus? Status, string Failure)> ReadAsync(HostPort address, CancellationToken cancellation)
    {
        try
        {
            using HttpResponseMessage response = await Http.GetAsync($"http://{address}/primary", cancellation);
            return (new(await response.Content.ReadAsStringAsync(cancellation), response.IsSuccessStatusCode), "");
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            return (null, ErrorText.Of(error));
        }
    }
}
