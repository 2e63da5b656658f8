using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>A relay to a local port that delays all bytes, as a long line does.</summary>
internal sealed class DistantPort : IDisposable
{
    private readonly TcpListener listener;
    private readonly int target;

    public DistantPort(int target)
    {
        this.target = target;
        listener = new(IPAddress.Loopback, Port);
        listener.Start();
        _ = Task.Run(async () =>
        {
            while (true) _ = RelayAsync(await listener.AcceptTcpClientAsync());
        });
    }

    public int Port { get; } = Ports.Free();

    public TimeSpan RoundTrip { get; set; }

    /// <summary>Whether new connections get no answer. Existing connections continue.</summary>
    public bool IgnoresNew { get; set; }

    /// <summary>Refuses new connections. Existing connections continue.</summary>
    public void Dispose() => listener.Dispose();

    private async Task RelayAsync(TcpClient accepted)
    {
        using TcpClient client = accepted, server = new();
        if (IgnoresNew)
        {
            await client.GetStream().CopyToAsync(Stream.Null);
            return;
        }
        await Task.Delay(RoundTrip);
        await server.ConnectAsync(IPAddress.Loopback, target);
        await Task.WhenAny(CopyAsync(client.GetStream(), server.GetStream()), CopyAsync(server.GetStream(), client.GetStream()));
    }

    private async Task CopyAsync(Stream from, Stream to)
    {
        var line = Channel.CreateUnbounded<(Task Arrival, byte[] Bytes)>();
        _ = Task.Run(async () =>
        {
            byte[] buffer = new byte[65536];
            while (await from.ReadAsync(buffer) is > 0 and int length) line.Writer.TryWrite((Task.Delay(RoundTrip / 2), buffer[..length]));
        }).ContinueWith(_ => line.Writer.Complete(), TaskScheduler.Default);
        await foreach ((Task arrival, byte[] bytes) in line.Reader.ReadAllAsync())
        {
            await arrival;
            await to.WriteAsync(bytes);
        }
    }
}
