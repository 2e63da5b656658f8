using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// Accepts connections no faster than the server begins to handle them. Kestrel alone accepts all that are waiting, and
/// queues each in the thread pool. A burst of thousands would then delay Raft messages and lease renewals, and hold
/// descriptors that <see cref="ConnectionGate"/> has not counted yet. The surplus waits in the kernel instead.
/// </summary>
/// <param name="transport">Opens the ports.</param>
internal sealed class PacedListeners(IConnectionListenerFactory transport) : IConnectionListenerFactory
{
    /// <summary>How many connections of one port may be accepted, and not yet handled.</summary>
    public const int MostUnhandled = 4;

    /// <summary>Connection middleware, directly inside <see cref="ConnectionGate.Around"/>.</summary>
    public static ConnectionDelegate Around(ConnectionDelegate next) => connection =>
    {
        connection.Features.Get<Listener>()?.Handled();
        return next(connection);
    };

    public async ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellation = default) =>
        new Listener(await transport.BindAsync(endpoint, cancellation));

    private sealed class Listener(IConnectionListener port) : IConnectionListener
    {
        private readonly SemaphoreSlim room = new(MostUnhandled);

        public EndPoint EndPoint => port.EndPoint;

        public void Handled() => room.Release();

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellation = default)
        {
            await room.WaitAsync(cancellation);
            ConnectionContext? connection = null;
            try
            {
                connection = await port.AcceptAsync(cancellation);
                connection?.Features.Set(this);
                return connection;
            }
            finally
            {
                if (connection is null) room.Release();
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellation = default) => port.UnbindAsync(cancellation);

        public ValueTask DisposeAsync() => port.DisposeAsync();
    }
}
