using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Cli.Sandbox.Relay;
using Patroni.Raft.Linux.Isolation;

namespace Patroni.Raft.Cli.Sandbox.Cluster;

/// <summary>
/// The network between the nodes. Each node advertises the ports of relays in this process, so a partition needs no privileges.
/// Clients do not use these relays and are not partitioned.
/// </summary>
internal sealed class RelayNetwork(SandboxDirectory directory) : IDisposable
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource ending = new();
    private readonly List<Socket> reservations = [];
    private volatile Partition? partition;

    /// <summary>A free port. A socket that is bound but does not listen keeps the kernel from giving the port to another program.</summary>
    public int Reserve()
    {
        reservations.Add(Bound(0));
        return ((IPEndPoint)reservations[^1].LocalEndPoint!).Port;
    }

    /// <summary>Starts a relay to a port of a node, and returns the relay's port.</summary>
    public int Relay(string node, int target)
    {
        int port = Reserve();
        _ = Task.Run(() => ServeAsync(new(node, port, target), ending.Token));
        return port;
    }

    /// <summary>Stops all traffic between a node and the other nodes. Data that was sent meanwhile arrives after <see cref="Heal"/>, as with TCP.</summary>
    public void Isolate(string node) => partition = new([node], null);

    /// <summary>Cuts the connections between two groups of nodes. Both groups still reach any other node.</summary>
    public void Cut(string[] near, string[] far) => partition = new(near, far);

    public void Heal() => Interlocked.Exchange(ref partition, null)?.Healed.SetResult();

    public void Dispose()
    {
        ending.Cancel();
        reservations.ForEach(static socket => socket.Dispose());
    }

    // .NET sets SO_REUSEADDR, so a listener can share the port with its reservation.
    private static Socket Bound(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        return socket;
    }

    /// <summary>Listens only while the target listens, because the agents distinguish a refused connection from a hung one.</summary>
    private async Task ServeAsync(Route route, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            Socket? probe = await Loopback.ConnectAsync(route.Target, cancellation);
            probe?.Dispose();
            if (probe is not null) await ListenAsync(route, cancellation);
            await Task.Delay(ProbeInterval, CancellationToken.None);
        }
    }

    private async Task ListenAsync(Route route, CancellationToken cancellation)
    {
        var refused = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            using Socket listener = Bound(route.Port);
            listener.Listen();
            while (true)
            {
                Task<Socket> accept = listener.AcceptAsync(cancellation).AsTask();
                if (await Task.WhenAny(accept, refused.Task) != accept) return;
                _ = ForwardAsync(await accept, route, refused, cancellation);
                if (partition is { Far: null } now && now.Near.Contains(route.Node)) await DropConnectionsAsync(listener, route.Port, now, cancellation);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // The caller listens again, unless the network is being disposed.
        }
    }

    /// <summary>The kernel drops connection requests while the backlog is full, so they time out as they would in a real partition.</summary>
    private static async Task DropConnectionsAsync(Socket listener, int port, Partition until, CancellationToken cancellation)
    {
        listener.Listen(backlog: 0);
        using var filler = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _ = filler.ConnectAsync(IPAddress.Loopback, port, cancellation).AsTask();
        await until.Healed.Task.WaitAsync(cancellation);
        listener.Listen();
    }

    private async Task ForwardAsync(Socket client, Route route, TaskCompletionSource refused, CancellationToken cancellation)
    {
        using (client)
        {
            var link = new Link(route, ((IPEndPoint)client.RemoteEndPoint!).Port);
            await PassAsync(link, cancellation);
            using Socket? server = await Loopback.ConnectAsync(route.Target, cancellation);
            if (server is null) refused.TrySetResult();
            else await Task.WhenAll(PumpAsync(client, server, link, cancellation), PumpAsync(server, client, link, cancellation));
        }
    }

    private async Task PumpAsync(Socket from, Socket to, Link link, CancellationToken cancellation)
    {
        byte[] buffer = new byte[32 * 1024];
        try
        {
            while (await from.ReceiveAsync(buffer, cancellation) is var length and > 0)
            {
                await PassAsync(link, cancellation);
                await to.SendAsync(buffer.AsMemory(0, length), cancellation);
            }
            await PassAsync(link, cancellation);
            to.Shutdown(SocketShutdown.Send);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            await PassAsync(link, cancellation);
            from.Dispose();
            to.Dispose();
        }
    }

    /// <summary>Waits while a partition cuts the connection.</summary>
    private Task PassAsync(Link link, CancellationToken cancellation)
    {
        if (partition is not { } now) return Task.CompletedTask;
        lock (link)
        {
            if (link.JudgedFor != now)
            {
                // The origin of a closed connection is unknown. Its remaining data must not cross the partition.
                bool ComesFrom(string[] nodes) => directory.Account.Act(
                    () => LocalSockets.IsOpenedBy(link.ClientPort, link.Route.Port,
                        [.. nodes.SelectMany(node => directory.ProcessesOf(node).List())])) != false;
                link.IsCut = now.Near.Contains(link.Route.Node)
                    ? now.Far is null || ComesFrom(now.Far)
                    : now.Far?.Contains(link.Route.Node) != false && ComesFrom(now.Near);
                link.JudgedFor = now;
            }
            return link.IsCut ? now.Healed.Task.WaitAsync(cancellation) : Task.CompletedTask;
        }
    }

    private sealed record Route(string Node, int Port, int Target);

    private sealed class Partition(string[] near, string[]? far)
    {
        public string[] Near => near;

        /// <summary>Null for all other nodes.</summary>
        public string[]? Far => far;
        public TaskCompletionSource Healed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Link(Route route, int clientPort)
    {
        public Route Route => route;
        public int ClientPort => clientPort;
        public Partition? JudgedFor { get; set; }
        public bool IsCut { get; set; }
    }
}
