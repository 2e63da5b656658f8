using System.Net;
using Microsoft.AspNetCore.Connections;
using Patroni.Raft.Api.Hosting;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

public sealed class PacedListenersTests
{
    [Fact]
    public async Task Burst_is_accepted_only_as_fast_as_it_is_handled()
    {
        EndlessPort port = new();
        IConnectionListener listener = await new PacedListeners(port).BindAsync(port.EndPoint);
        List<ConnectionContext> accepted = [];
        for (int i = 0; i < PacedListeners.MostUnhandled; i++) accepted.Add((await listener.AcceptAsync())!);

        Task<ConnectionContext?> next = listener.AcceptAsync().AsTask();
        Assert.Equal(PacedListeners.MostUnhandled, port.Accepted);

        // A connection that stays open does not keep the next one waiting.
        Task serving = PacedListeners.Around(static _ => new TaskCompletionSource().Task)(accepted[0]);
        Assert.NotNull(await next.WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.False(serving.IsCompleted);
    }

    private sealed class EndlessPort : IConnectionListenerFactory, IConnectionListener
    {
        public int Accepted { get; private set; }

        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 0);

        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellation = default) => new(this);

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellation = default)
        {
            Accepted++;
            return new(new DefaultConnectionContext());
        }

        public ValueTask UnbindAsync(CancellationToken cancellation = default) => default;

        public ValueTask DisposeAsync() => default;
    }
}
