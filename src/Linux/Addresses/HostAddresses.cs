using System.Net;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>
/// The addresses of this host, seen and changed by messages to the kernel: no program is needed. Every call may wait for others that change the host's
/// network, however long they take; none belongs on a thread that something depends on. Not for several threads at once.
/// </summary>
internal sealed class HostAddresses : IDisposable
{
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1);
    private byte[]? buffer;
    private int route = -1;
    private uint number;

    private delegate void Reader(ushort kind, ReadOnlySpan<byte> body);

    public void Dispose()
    {
        if (route >= 0) Libc.Close(route);
        route = -1;
    }

    /// <summary>Every address of the host; null when the kernel did not say.</summary>
    internal IReadOnlyList<KnownAddress>? All()
    {
        List<KnownAddress> found = [];
        int error = AskRoute(RouteMessage.AskAddresses, (kind, body) =>
        {
            if (kind == RouteMessage.NewAddress && RouteMessage.ReadAddress(body) is { } address) found.Add(address);
        });
        return error == 0 ? found : null;
    }

    /// <summary>An interface; null when there is none of that name.</summary>
    internal KnownInterface? Find(string name)
    {
        KnownInterface? found = null;
        AskRoute(asked => RouteMessage.AskInterface(asked, name), (kind, body) =>
        {
            if (kind == RouteMessage.NewLink) found = RouteMessage.ReadInterface(body);
        });
        return found;
    }

    /// <summary>Adds an address, or gives the one that is there another lifetime; 0 or errno.</summary>
    internal int Hold(int link, VirtualAddress address, int seconds) => AskRoute(asked => RouteMessage.Hold(asked, link, address, (uint)seconds));

    /// <summary>Removes an address as the kernel has it; 0, also when it is gone, or errno.</summary>
    internal int Remove(KnownAddress known) =>
        AskRoute(asked => RouteMessage.Remove(asked, known.Interface, known.Address)) is not (Libc.EADDRNOTAVAIL or Libc.ENODEV) and var error ? error : 0;

    /// <summary>Tells the neighbours that the address is here; 0 or errno.</summary>
    internal static int Announce(KnownInterface link, VirtualAddress address)
    {
        if (!link.HasNeighbours) return 0;
        if (address.IsV6) return Libc.SendOnLink(link.Index, Announcement.V6, Announcement.AllNodes, Announcement.OfV6(address.Address, link.HardwareAddress));
        int error = Libc.SendOnLink(link.Index, Announcement.Arp, Announcement.Broadcast,
            Announcement.OfV4(address.Address, link.HardwareAddress, isReply: false));
        return error != 0
            ? error
            : Libc.SendOnLink(link.Index, Announcement.Arp, Announcement.Broadcast, Announcement.OfV4(address.Address, link.HardwareAddress, isReply: true));
    }

    /// <summary>
    /// Ends the TCP connections that clients have to an address, so that both ends learn it. Once the address is gone nothing could tell them. A kernel
    /// without this ability leaves them to their own timeouts.
    /// </summary>
    internal void EndConnections(IPAddress address)
    {
        int fd = Libc.OpenNetlink(Libc.NetlinkConnections);
        if (fd < 0) return;
        try
        {
            bool isV6 = address.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6;
            List<byte[]> found = [];
            int error = Ask(fd, ConnectionMessage.Ask(++number, isV6), number, (kind, body) =>
            {
                if (kind == ConnectionMessage.ByFamily && ConnectionMessage.IdentityAtAddress(body, address) is { IsEmpty: false } identity)
                    found.Add(identity.ToArray());
            });
            foreach (byte[] identity in found)
                // Refused for one of them (a kernel that cannot, a right that is missing) means for all; one that ended by itself is no refusal.
                if (error is 0 or Libc.ENOENT) error = Ask(fd, ConnectionMessage.End(++number, isV6, identity), number, null);
        }
        finally
        {
            Libc.Close(fd);
        }
    }

    private int AskRoute(Func<uint, byte[]> request, Reader? read = null)
    {
        if (route < 0)
        {
            int opened = Libc.OpenNetlink(Libc.NetlinkRoute);
            if (opened < 0) return -opened;
            route = opened;
        }
        int error = Ask(route, request(++number), number, read);
        // What was not read of an answer must not be taken for the next.
        if (error == Libc.EAGAIN) Dispose();
        return error;
    }

    /// <summary>Sends one request and reads its answer to the end; 0 or errno.</summary>
    private int Ask(int fd, ReadOnlySpan<byte> request, uint asked, Reader? read)
    {
        buffer ??= new byte[32 * 1024];
        int error = Libc.Send(fd, request);
        while (error == 0)
        {
            Libc.WaitReadable(fd, AnswerLimit);
            int length = Libc.Receive(fd, buffer);
            if (length <= 0) return length == 0 ? Libc.EAGAIN : -length;
            ReadOnlySpan<byte> received = buffer.AsSpan(0, length);
            while (RouteMessage.TryRead(ref received, out ushort kind, out uint of, out ReadOnlySpan<byte> body))
            {
                if (of != asked) continue;
                if (kind == RouteMessage.Done) return 0;
                if (kind == RouteMessage.Error) return body.Length < 4 ? Libc.EAGAIN : -BitConverter.ToInt32(body);
                read?.Invoke(kind, body);
                // The answer about one interface has neither end nor acknowledgement.
                if (kind == RouteMessage.NewLink) return 0;
            }
        }
        return error;
    }
}
