using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Raft.Transport;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

public sealed class PeerDialerTests
{
    // On the thread pool, because other tests can occupy xunit's threads for longer than a handshake is kept.
    [Fact]
    public Task Handshake_that_outlasts_its_request_serves_the_next_request() => Task.Run(async () =>
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var dialer = new PeerDialer(new IPEndPoint(IPAddress.Loopback, 1), null, static () => default, new PeerContacts());
        using var request = new CancellationTokenSource();
        var first = dialer.DialAsync(listener.LocalEndpoint, ConnectionPurpose.Consensus, request.Token);
        using var peer = await listener.AcceptTcpClientAsync(limit.Token);
        await Hello.ReceiveAsync(peer.GetStream(), limit.Token);

        await request.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        var second = dialer.DialAsync(listener.LocalEndpoint, ConnectionPurpose.Consensus, limit.Token);
        await Hello.AnswerAsync(peer.GetStream(), HandshakeAnswer.Accepted, default, null, limit.Token);

        await using var stream = (await second).Stream;
        Assert.False(listener.Pending());
    });
}
