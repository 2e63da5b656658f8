using System.Buffers.Binary;
using System.Net;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>
/// What tells the neighbours on a link that an address is here now, so that they do not go on sending to who had it before: gratuitous ARP (RFC 5227, section
/// 3) and the unsolicited neighbour advertisement of IPv6 (RFC 4861, section 7.2.6). Without the header of the link, which the kernel writes.
/// </summary>
internal static class Announcement
{
    /// <summary>ARP, as a type of Ethernet frames.</summary>
    internal const ushort Arp = 0x0806;
    /// <summary>IPv6, as a type of Ethernet frames.</summary>
    internal const ushort V6 = 0x86DD;
    private const byte Icmp = 58, NeighbourAdvertisement = 136, TargetLinkAddress = 2;

    /// <summary>Everybody on the link.</summary>
    internal static byte[] Broadcast { get; } = [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];
    /// <summary>All nodes that speak IPv6 on the link.</summary>
    internal static byte[] AllNodes { get; } = [0x33, 0x33, 0, 0, 0, 1];

    /// <summary>Both forms: some devices listen to one of them only.</summary>
    /// <param name="address">The IPv4 address.</param>
    /// <param name="hardware">The six bytes of the interface's own address.</param>
    /// <param name="isReply">The form of an answer, rather than that of a question.</param>
    internal static byte[] OfV4(IPAddress address, ReadOnlySpan<byte> hardware, bool isReply)
    {
        byte[] packet = new byte[28];
        // Ethernet, IPv4, and how long their addresses are.
        ((byte[])[0, 1, 8, 0, 6, 4, 0, (byte)(isReply ? 2 : 1)]).CopyTo(packet, 0);
        byte[] own = address.GetAddressBytes();
        hardware.CopyTo(packet.AsSpan(8));
        own.CopyTo(packet, 14);
        if (isReply) hardware.CopyTo(packet.AsSpan(18));
        own.CopyTo(packet, 24);
        return packet;
    }

    /// <summary>An advertisement to all nodes that overrides what they know.</summary>
    /// <param name="address">The IPv6 address.</param>
    /// <param name="hardware">The six bytes of the interface's own address.</param>
    internal static byte[] OfV6(IPAddress address, ReadOnlySpan<byte> hardware)
    {
        const int header = 40, length = 32;
        byte[] packet = new byte[header + length];
        packet[0] = 0x60;
        BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(4), length);
        // 255: what came through a router is not believed.
        (packet[6], packet[7]) = (Icmp, 255);
        address.GetAddressBytes().CopyTo(packet, 8);
        (packet[24], packet[25], packet[39]) = (0xFF, 0x02, 1);
        (packet[40], packet[44]) = (NeighbourAdvertisement, 0x20);
        address.GetAddressBytes().CopyTo(packet, 48);
        (packet[64], packet[65]) = (TargetLinkAddress, 1);
        hardware.CopyTo(packet.AsSpan(66));
        BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(42), Checksum(packet));
        return packet;
    }

    /// <summary>Over both addresses, length and protocol, and all that follows the header (RFC 4443, section 2.3).</summary>
    private static ushort Checksum(ReadOnlySpan<byte> packet)
    {
        uint sum = (uint)(packet.Length - 40) + Icmp;
        for (int at = 8; at < packet.Length; at += 2) sum += BinaryPrimitives.ReadUInt16BigEndian(packet[at..]);
        while (sum > 0xFFFF) sum = (sum & 0xFFFF) + (sum >> 16);
        return (ushort)~sum;
    }
}
