using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Documents;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api;

/// <summary>
/// Answers on the REST API's port while the node waits for its Raft group. <c>/liveness</c> passes. Every other request
/// gets 503 with a status document that says what the node is waiting for.
/// </summary>
/// <param name="node">The node.</param>
/// <param name="options">Its <c>restapi</c> section.</param>
/// <param name="loggers">The agent log.</param>
public sealed class WaitingApi(NodeConfiguration node, ApiOptions options, ILoggerFactory loggers) : IAsyncDisposable
{
    // A group whose members start together forms before this time, and needs no second web server.
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(200), StopLimit = TimeSpan.FromMilliseconds(500);
    private Task<WebApplication?> started = Task.FromResult<WebApplication?>(null);
    private bool sharesPort;

    /// <summary>Starts to answer in the background, unless the wait ends at once.</summary>
    public void Begin(GroupWait wait) => (started, sharesPort) = (StartAsync(wait), wait.SharedPort is not null);

    /// <summary>
    /// Frees the port for <see cref="ApiHost"/>. On a port that is shared with Raft, this server carries connections of
    /// other nodes. It then keeps running, and the host takes over the new connections.
    /// </summary>
    public async Task HandOverAsync()
    {
        await started;
        if (!sharesPort) await DisposeAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (await Interlocked.Exchange(ref started, Task.FromResult<WebApplication?>(null)) is not { } app) return;
        using var limit = new CancellationTokenSource(StopLimit);
        await app.StopAsync(limit.Token);
        await app.DisposeAsync();
    }

    private async Task<WebApplication?> StartAsync(GroupWait wait)
    {
        if (await Task.WhenAny(wait.Done, Task.Delay(Delay)) == wait.Done) return null;
        WebApplication? app = null;
        try
        {
            IPAddress[] addresses = await ApiHost.ResolveAsync(options.Host, CancellationToken.None);
            var gate = new ConnectionGate(options.Connections);
            app = ApiHost.Build(options, addresses, options.Tls is { } tls ? new(tls) : null, gate,
                wait.SharedPort is { } shared ? new(shared, gate) : null, loggers);
            app.Run(context => Answer(context, wait.Reason()));
            await app.StartAsync();
            return app;
        }
        catch (Exception error) when (error is ApiStartException or IOException or System.Net.Sockets.SocketException)
        {
            // The start of the real API meets the same obstacle, and reports it.
            if (app is not null) await app.DisposeAsync();
            return null;
        }
    }

    private Task Answer(HttpContext context, string reason)
    {
        // A kept connection would stay with this server after the real API has started.
        context.Response.Headers.Connection = "close";
        context.Response.Headers[ReplyCodes.Header] = ReplyCodes.Waiting;
        if (context.Request.Path == "/liveness") return Reply.Status(context, StatusCodes.Status200OK);
        var status = new StatusResponse(
            State: "stopped", Role: "uninitialized", ClusterUnlocked: true,
            Patroni: new(StatusDocument.PatroniLevel, node.Scope, node.Name.Value, node.Site),
            Raft: new(VoterAgent.Version, "stopped", Leader: new(null), Reason: reason, Note: reason, Problems: [new(ProblemCodes.GroupWait, reason)]));
        return Reply.Json(context, StatusCodes.Status503ServiceUnavailable, ApiJson.ToBytes(status));
    }
}
