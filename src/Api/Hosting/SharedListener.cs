using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Api.Http;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Takes the API's connections from the port that the Raft group opened, and gives those of nodes back before TLS and HTTP begin on them. Until a connection
/// says whose it is it counts as one of the API's, so that a crowd of silent ones costs the group nothing.
/// </summary>
internal sealed class SharedListener(SharedPort port, ConnectionGate gate) : IConnectionListenerFactory, IConnectionListener
{
    /// <summary>As long as the API waits for a request.</summary>
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(75);

    private readonly SocketConnectionContextFactory contexts = new(new SocketConnectionFactoryOptions(), NullLogger.Instance);

    public EndPoint EndPoint { get; private set; } = new IPEndPoint(IPAddress.None, 0);

    /// <summary>Inside of <see cref="ConnectionGate.Around"/>, before TLS.</summary>
    public ConnectionDelegate Around(ConnectionDelegate next) => async connection =>
    {
        if (await IsNodeAsync(connection.Transport.Input) is not { } isNode) return;
        if (!isNode)
        {
            await next(connection);
            return;
        }
        gate.Leave(connection);
        // A node's connection never ends by itself, and the server would wait for it when it stops.
        CancellationToken stops = connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default;
        using (stops.Register(connection.Abort)) await port.ServeAsync(connection);
    };

    /// <summary>
    /// Around requests: a proxy may send a node's on a connection that it has used for others, which cannot be given back any more. It is told to close that
    /// one; the node asks again, and gets one of its own.
    /// </summary>
    public static RequestDelegate Misdirected(RequestDelegate next) => context =>
    {
        if (context.Request.Path != SharedPort.ConnectPath) return next(context);
        context.Response.Headers.Connection = "close";
        return Reply.Text(
            context, StatusCodes.Status421MisdirectedRequest, "Raft traffic on this port needs a direct connection, without an HTTP proxy or the REST API's TLS.");
    };

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellation = default)
    {
        EndPoint = endpoint;
        port.Attach();
        return new(this);
    }

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellation = default)
    {
        while (await port.AcceptAsync(cancellation) is { } socket)
        {
            try
            {
                socket.NoDelay = true;
                return contexts.Create(socket);
            }
            catch (Exception error) when (error is SocketException or ObjectDisposedException)
            {
                // Gone already; the next one is not.
                socket.Dispose();
            }
        }
        return null;
    }

    public ValueTask UnbindAsync(CancellationToken cancellation = default)
    {
        port.Detach();
        return default;
    }

    public ValueTask DisposeAsync()
    {
        port.Detach();
        contexts.Dispose();
        return default;
    }

    /// <summary>Null when the connection ended, or said nothing.</summary>
    private static async Task<bool?> IsNodeAsync(PipeReader input)
    {
        using var limit = new CancellationTokenSource(SilenceLimit);
        try
        {
            while (true)
            {
                ReadResult read = await input.ReadAsync(limit.Token);
                bool? isNode = read.Buffer.IsEmpty ? null : SharedPort.IsNode(read.Buffer);
                // Looked at, not taken: whoever serves the connection reads it from the start.
                input.AdvanceTo(read.Buffer.Start, isNode is null ? read.Buffer.End : read.Buffer.Start);
                if (isNode is not null) return isNode;
                if (read.IsCompleted || read.IsCanceled) return null;
            }
        }
        catch (Exception error) when (error is OperationCanceledException or IOException or ConnectionAbortedException)
        {
            return null;
        }
    }
}
