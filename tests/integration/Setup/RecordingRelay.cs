using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>Forwards connections to a local port, and keeps the bytes that the clients send.</summary>
internal sealed class RecordingRelay : IDisposable
{
    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly ConcurrentQueue<string> sent = new();

    public RecordingRelay(int target)
    {
        listener.Start();
        _ = Task.Run(async () =>
        {
            while (true) _ = RelayAsync(await listener.AcceptTcpClientAsync(), target);
        });
    }

    public string Address => listener.LocalEndpoint.ToString()!;

    /// <summary>How long a new connection waits before it is forwarded, as on a busy host.</summary>
    public TimeSpan Latency { get; set; }

    public string Sent => string.Concat(sent);

    public void Dispose() => listener.Dispose();

    private async Task RelayAsync(TcpClient accepted, int target)
    {
        await Task.Delay(Latency);
        using TcpClient client = accepted, server = new("127.0.0.1", target);
        _ = server.GetStream().CopyToAsync(client.GetStream());
        byte[] buffer = new byte[16384];
        while (await client.GetStream().ReadAsync(buffer) is > 0 and var length)
        {
            sent.Enqueue(Encoding.Latin1.GetString(buffer, 0, length));
            await server.GetStream().WriteAsync(buffer.AsMemory(0, length));
        }
    }
}
