using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Cli.Sandbox.Relay;

/// <summary>
/// The network between the clients and the nodes. A session stays with its server after a leader change, as behind a
/// DNS name, because closing the session would hide a client's missing timeout.
/// </summary>
internal sealed class ClientRelay : IDisposable
{
    private static readonly TimeSpan AcceptPause = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource ending = new();
    private readonly List<ClientPort> ports = [];
    private readonly HashSet<ClientSession> sessions = [];
    private TaskCompletionSource? pendingLoss;

    /// <summary>Reserves a port, which refuses connections until <see cref="Open"/>.</summary>
    /// <param name="address">Port 0 chooses a free port.</param>
    /// <param name="server">The name of the target in the error for a client.</param>
    /// <param name="findServer">The loopback port for a new session, or null if there is no server.</param>
    /// <returns>The address for clients on this machine.</returns>
    /// <exception cref="IOException">The address is not available.</exception>
    public IPEndPoint Add(IPEndPoint address, string server, Func<Task<int?>> findServer)
    {
        Socket? listener = null;
        try
        {
            listener = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            if (address.Address.Equals(IPAddress.IPv6Any)) listener.DualMode = true;
            listener.Bind(address);
        }
        catch (SocketException e)
        {
            listener?.Dispose();
            throw CannotListen(address, e);
        }
        ports.Add(new(listener, server, findServer));
        bool isWildcard = address.Address.Equals(IPAddress.Any) || address.Address.Equals(IPAddress.IPv6Any);
        return new(isWildcard ? IPAddress.Loopback : address.Address, ((IPEndPoint)listener.LocalEndPoint!).Port);
    }

    /// <summary>Starts to accept connections. CI systems take an open port as the sign that a service is ready.</summary>
    /// <exception cref="IOException">Another program has taken a port.</exception>
    public void Open()
    {
        foreach (ClientPort port in ports)
        {
            try
            {
                port.Listener.Listen();
            }
            catch (SocketException e)
            {
                throw CannotListen(port.Listener.LocalEndPoint!, e);
            }
            _ = ClientSession.UntilClosedAsync(() => AcceptAsync(port));
        }
    }

    /// <summary>Closes the next session that commits a write, before its client receives the acknowledgement.</summary>
    /// <returns>False if no client committed before <paramref name="limit"/> ended.</returns>
    public async Task<bool> LoseAcknowledgementAsync(Task limit)
    {
        var loss = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref pendingLoss, loss);
        await Task.WhenAny(loss.Task, limit);
        return Interlocked.Exchange(ref pendingLoss, null) is null;
    }

    /// <summary>Silences the open sessions of a server. False if the kernel still answers their keepalives.</summary>
    public bool Silence(int serverPort)
    {
        bool dropsPackets = true;
        lock (sessions)
        {
            foreach (ClientSession session in sessions.Where(session => session.ServerPort == serverPort))
                dropsPackets &= session.Silence();
            // A cancel request must not reach the server either.
            sessions.RemoveWhere(session => session.ServerPort == serverPort);
        }
        return dropsPackets;
    }

    public void Dispose()
    {
        ending.Cancel();
        ports.ForEach(static port => port.Listener.Dispose());
    }

    private static IOException CannotListen(EndPoint address, SocketException error) =>
        new($"Cannot listen on {address}: {ErrorText.Of(error)}. Choose another --port or --listen", error);

    private async Task AcceptAsync(ClientPort port)
    {
        while (true)
        {
            try
            {
                Socket client = await port.Listener.AcceptAsync(ending.Token);
                _ = ClientSession.UntilClosedAsync(async () =>
                {
                    using (client) await ServeAsync(client, port);
                });
            }
            catch (SocketException)
            {
                // The client has already gone, or this process has no free file descriptor.
                await Task.Delay(AcceptPause, ending.Token);
            }
        }
    }

    private async Task ServeAsync(Socket client, ClientPort port)
    {
        if (await StartupPacket.ReadAsync(client, ending.Token) is not { } packet) return;
        if (packet.CancelKey is { } key)
        {
            await CancelAsync(packet, key);
            return;
        }

        int? target = await port.FindServer();
        using Socket? server = target is null ? null : await Loopback.ConnectAsync(target.Value, ending.Token);
        if (server is null)
        {
            await client.SendAsync(StartupPacket.Refusal($"the sandbox cannot reach {port.Server}; try again"), ending.Token);
            return;
        }

        var session = new ClientSession(client, server, target!.Value);
        lock (sessions) sessions.Add(session);
        try
        {
            await server.SendAsync(packet.Bytes, ending.Token);
            await session.RunAsync(() => Interlocked.Exchange(ref pendingLoss, null)?.TrySetResult() == true, ending.Token);
        }
        finally
        {
            lock (sessions) sessions.Remove(session);
        }
    }

    /// <summary>The request goes to the server of its session, which may no longer be the primary.</summary>
    private async Task CancelAsync(StartupPacket request, byte[] key)
    {
        ClientSession? session;
        lock (sessions) session = sessions.FirstOrDefault(candidate => candidate.HasKey(key));
        using Socket? server = session is null ? null : await Loopback.ConnectAsync(session.ServerPort, ending.Token);
        if (server is null) return;
        await server.SendAsync(request.Bytes, ending.Token);
        // A client waits for the server to close this connection, so that the request cannot cancel a later statement.
        _ = await server.ReceiveAsync(new byte[1], ending.Token);
    }

    private sealed record ClientPort(Socket Listener, string Server, Func<Task<int?>> FindServer);
}
