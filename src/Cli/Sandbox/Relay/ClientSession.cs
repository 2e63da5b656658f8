using System.Net.Sockets;

namespace Patroni.Raft.Cli.Sandbox.Relay;

/// <summary>One client's connection through the relay to one server.</summary>
internal sealed class ClientSession(Socket client, Socket server, int serverPort)
{
    private const int BufferSize = 32 * 1024;
    private const int IpMinTtl = 21, Ipv6MinHopCount = 73;
    private static readonly TimeSpan CloseLimit = TimeSpan.FromSeconds(10);

    private readonly ResponseTracker responses = new();
    private volatile bool isSilent;

    public int ServerPort => serverPort;

    public bool HasKey(byte[] key) => responses.CancelKey is { } own && own.AsSpan().SequenceEqual(key);

    /// <summary>Forwards in both directions until the session ends.</summary>
    /// <param name="losesAcknowledgement">Asked at each commit. True ends the session without the response.</param>
    /// <param name="cancellation">Also ends a silent session.</param>
    public async Task RunAsync(Func<bool> losesAcknowledgement, CancellationToken cancellation)
    {
        Task requests = ForwardRequestsAsync(cancellation);
        await UntilClosedAsync(() => ForwardResponsesAsync(losesAcknowledgement, cancellation));
        server.Dispose();
        if (isSilent) await Task.Delay(Timeout.Infinite, cancellation);
        // Closing a socket with unread requests would reset the connection, and could discard the last responses.
        client.Shutdown(SocketShutdown.Send);
        await requests.WaitAsync(CloseLimit, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Never answers or closes the connection again. False if the kernel still answers keepalives.</summary>
    public bool Silence()
    {
        isSilent = true;
        try
        {
            // An orderly close could never complete.
            client.LingerState = new(enable: true, seconds: 0);
            // The kernel drops packets with a lower TTL before TCP acknowledges them (RFC 5082). Clients send 64 or 128.
            // Unlike a socket filter, this option needs no privileges.
            byte[] highest = BitConverter.GetBytes(255);
            client.SetRawSocketOption((int)SocketOptionLevel.IP, IpMinTtl, highest);
            if (client.AddressFamily == AddressFamily.InterNetworkV6)
                client.SetRawSocketOption((int)SocketOptionLevel.IPv6, Ipv6MinHopCount, highest);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Runs socket operations, for which the end of a connection or of the relay is a normal result.</summary>
    public static async Task UntilClosedAsync(Func<Task> operations)
    {
        try
        {
            await operations();
        }
        catch (Exception e) when (e is SocketException or IOException or ObjectDisposedException or OperationCanceledException)
        {
            // The caller closes the other side.
        }
    }

    private async Task ForwardResponsesAsync(Func<bool> losesAcknowledgement, CancellationToken cancellation)
    {
        byte[] buffer = new byte[BufferSize];
        while (await server.ReceiveAsync(buffer, cancellation) is var length and > 0 && !isSilent)
        {
            if (responses.Read(buffer.AsSpan(0, length)) is { } earlier && losesAcknowledgement())
            {
                await client.SendAsync(buffer.AsMemory(0, earlier), cancellation);
                return;
            }
            await client.SendAsync(buffer.AsMemory(0, length), cancellation);
        }
    }

    /// <summary>Keeps reading after the server has gone, so that a client in a large write reaches its next read.</summary>
    private Task ForwardRequestsAsync(CancellationToken cancellation) => UntilClosedAsync(async () =>
    {
        byte[] buffer = new byte[BufferSize];
        try
        {
            while (await client.ReceiveAsync(buffer, cancellation) is var length and > 0 && !isSilent)
                await UntilClosedAsync(async () => await server.SendAsync(buffer.AsMemory(0, length), cancellation));
        }
        finally
        {
            server.Shutdown(SocketShutdown.Send);
        }
    });
}
