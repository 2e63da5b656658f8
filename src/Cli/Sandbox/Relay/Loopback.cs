using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Cli.Sandbox.Relay;

/// <summary>Connections from the relays to the nodes.</summary>
internal static class Loopback
{
    /// <summary>Connects to a loopback port. Null if the connection fails.</summary>
    public static async Task<Socket?> ConnectAsync(int port, CancellationToken cancellation)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port, cancellation);
            return socket;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            socket.Dispose();
            return null;
        }
    }
}
