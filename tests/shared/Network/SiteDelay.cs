using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// Delays the packets between groups of nodes of one network. Not every kernel has netem, so the nodes address
/// these packets to a relay on their bridge. Clients still reach every node directly.
/// </summary>
internal sealed class SiteDelay : IDisposable
{
    private const int SolSocket = 1, SoReceiveBuffer = 8, SolPacket = 263, PacketVnetHeader = 15;
    // Offsets in a frame. The virtio header in front preserves deferred checksums and segmentation.
    private const int Destination = 10, Source = Destination + 6, LastByteOfDestinationIp = Destination + 14 + 19;
    private const int RelayNumber = 252;

    private readonly BlockingCollection<(long Arrival, byte[] Frame)> queue = [];
    private readonly Socket socket = new(AddressFamily.Packet, SocketType.Raw, ProtocolType.Unspecified);
    private readonly string link;
    private readonly byte[] relay;
    private readonly Task work;
    private volatile bool isEnding;

    /// <param name="network">The network of all nodes.</param>
    /// <param name="sites">The node numbers of each site.</param>
    public SiteDelay(NodeNetwork network, params int[][] sites)
    {
        link = $"{network.Line}-relay";
        relay = Convert.FromHexString(network.Mac(RelayNumber).Replace(":", "", StringComparison.Ordinal));
        Shell.Run("ip", "link", "add", link, "arp", "off", "up", "type", "veth", "peer", "name", $"{network.Line}-port");
        Shell.Run("ip", "link", "set", $"{network.Line}-port", "master", network.Bridge, "up");
        string shown = Task.Run(() => Shell.MustAsync("ip", "-json", "link", "show", link)).GetAwaiter().GetResult();
        socket.SetRawSocketOption(SolPacket, PacketVnetHeader, BitConverter.GetBytes(1));
        socket.SetRawSocketOption(SolSocket, SoReceiveBuffer, BitConverter.GetBytes(16 << 20));
        socket.Bind(new LinkEndPoint((int)JsonNode.Parse(shown)![0]!["ifindex"]!));
        work = Task.WhenAll(OnOwnThread(Receive), OnOwnThread(Send));
        foreach ((int from, int to) in sites.SelectMany(site => site.SelectMany(a => sites.SelectMany(static all => all).Except(site).Select(b => (a, b)))))
        {
            Shell.Run("nsenter", network.Inside(from, "ip", "neighbor", "replace", network.Address(to),
                "lladdr", network.Mac(RelayNumber), "dev", "eth0", "nud", "permanent"));
        }
    }

    /// <summary>Each direction gets half of this time.</summary>
    public TimeSpan RoundTrip { get; set; }

    /// <summary>Afterwards the sites cannot reach each other.</summary>
    public void Dispose()
    {
        isEnding = true;
        work.GetAwaiter().GetResult();
        socket.Dispose();
        queue.Dispose();
        Shell.Can("ip", "link", "delete", link);
    }

    private static Task OnOwnThread(Action loop) =>
        Task.Factory.StartNew(loop, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private void Receive()
    {
        byte[] buffer = new byte[1 << 17];
        while (!isEnding)
        {
            if (!socket.Poll(TimeSpan.FromMilliseconds(200), SelectMode.SelectRead)) continue;
            int length = socket.Receive(buffer, SocketFlags.None, out _);
            if (length > LastByteOfDestinationIp && buffer.AsSpan(Destination).StartsWith(relay))
                queue.Add((Stopwatch.GetTimestamp(), buffer[..length]));
        }
        queue.CompleteAdding();
    }

    private void Send()
    {
        foreach ((long arrival, byte[] frame) in queue.GetConsumingEnumerable())
        {
            double left = ((RoundTrip / 2) - Stopwatch.GetElapsedTime(arrival)).TotalMilliseconds;
            if (left > 0) Thread.Sleep((int)Math.Ceiling(left));
            // A node's MAC address and IP address both end with its number.
            frame[Source - 1] = frame[LastByteOfDestinationIp];
            relay.CopyTo(frame, Source);
            // A frame that the kernel cannot take is lost, as on a wire.
            socket.Send(frame, SocketFlags.None, out _);
        }
    }

    /// <summary>A <c>sockaddr_ll</c> for the IPv4 frames of one interface.</summary>
    private sealed class LinkEndPoint(int index) : EndPoint
    {
        public override AddressFamily AddressFamily => AddressFamily.Packet;

        public override EndPoint Create(SocketAddress socketAddress) => this;

        public override SocketAddress Serialize()
        {
            var address = new SocketAddress(AddressFamily.Packet, 20) { [2] = 0x08, [3] = 0x00 };
            BitConverter.GetBytes(index).CopyTo(address.Buffer.Span[4..]);
            return address;
        }
    }
}
