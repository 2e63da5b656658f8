using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.IntegrationTests.Raft;

/// <summary>A proxy that closes a connection after a number of unanswered bytes, as the request timeout does on a slow link.</summary>
internal sealed class CuttingLink : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly int requestBytes;
    private readonly Task accepting;
    private int cuts;

    public CuttingLink(IPEndPoint address, IPEndPoint target, int requestBytes, int cuts)
    {
        (Target, this.requestBytes, this.cuts) = (target, requestBytes, cuts);
        accepting = AcceptAsync(address, ending.Token);
    }

    public IPEndPoint Target { get; }

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await accepting;
        ending.Dispose();
    }

    private async Task AcceptAsync(IPEndPoint address, CancellationToken cancellation)
    {
        using var listener = new TcpListener(address);
        listener.Start();
        var connections = new List<Task>();
        try
        {
            while (true) connections.Add(PassAsync(await listener.AcceptTcpClientAsync(cancellation), cancellation));
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task PassAsync(TcpClient accepted, CancellationToken cancellation)
    {
        using TcpClient client = accepted, server = new() { NoDelay = true };
        await server.ConnectAsync(Target, cancellation);
        int unanswered = 0;
        await Task.WhenAny(CopyAsync(client, server), CopyAsync(server, client));

        async Task CopyAsync(TcpClient source, TcpClient destination)
        {
            var buffer = new byte[8192];
            while (await source.GetStream().ReadAsync(buffer, cancellation) is > 0 and var count)
            {
                if (source == server) Volatile.Write(ref unanswered, 0);
                else if (Interlocked.Add(ref unanswered, count) > requestBytes && Interlocked.Decrement(ref cuts) >= 0) return;
                await destination.GetStream().WriteAsync(buffer.AsMemory(0, count), cancellation);
            }
        }
    }
}
