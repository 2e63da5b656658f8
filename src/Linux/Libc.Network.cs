using System.Runtime.InteropServices;

namespace Patroni.Raft.Linux;

/// <summary>The system calls for the addresses of a host, and for the rights that they need.</summary>
internal static unsafe partial class Libc
{
    /// <summary>Protocols of <see cref="OpenNetlink"/>: addresses and interfaces, or connections.</summary>
    internal const int NetlinkRoute = 0, NetlinkConnections = 4;
    internal const int ENODEV = 19, EADDRNOTAVAIL = 99;
    private const int AfNetlink = 16, AfPacket = 17, SockRaw = 3, SockDatagram = 2;
    private const int PrCapAmbient = 47, AmbientIsSet = 1, AmbientRaise = 2, AmbientLower = 3;

    [StructLayout(LayoutKind.Sequential)]
    private struct LinkAddress
    {
        internal ushort Family;
        internal ushort Protocol;
        internal int Interface;
        internal ushort HardwareType;
        internal byte PacketType;
        internal byte Length;
        internal fixed byte Address[8];
    }

    [LibraryImport("libc", EntryPoint = "sendto", SetLastError = true)]
    private static partial nint SendToCore(int fd, byte* buffer, nuint count, int flags, LinkAddress* to, uint length);

    /// <summary>A socket that speaks with the kernel; negative errno on failure.</summary>
    internal static int OpenNetlink(int protocol)
    {
        int fd = SocketCore(AfNetlink, SockRaw | SockCloexec | SockNonBlock, protocol);
        return fd < 0 ? -LastError : fd;
    }

    /// <summary>Sends one packet to a station on a link, whose header the kernel writes; 0 or errno.</summary>
    /// <param name="link">Number of the interface.</param>
    /// <param name="protocol">Type of the frame.</param>
    /// <param name="to">The six bytes of the receiver's address.</param>
    /// <param name="packet">What follows the header.</param>
    internal static int SendOnLink(int link, ushort protocol, ReadOnlySpan<byte> to, ReadOnlySpan<byte> packet)
    {
        // Of protocol 0 it receives nothing.
        int fd = SocketCore(AfPacket, SockDatagram | SockCloexec | SockNonBlock, 0);
        if (fd < 0) return LastError;
        LinkAddress address = new()
        {
            Family = AfPacket, Protocol = BitConverter.IsLittleEndian ? (ushort)((protocol >> 8) | (protocol << 8)) : protocol, Interface = link,
            Length = 6
        };
        to.CopyTo(new Span<byte>(address.Address, 8));
        int error = 0;
        fixed (byte* bytes = packet)
            if (SendToCore(fd, bytes, (nuint)packet.Length, 0, &address, (uint)sizeof(LinkAddress)) < 0) error = LastError;
        Close(fd);
        return error;
    }

    /// <summary>Whether what the calling thread starts gets a right that a service manager gave this process.</summary>
    internal static bool IsPassedOn(int capability) => Prctl(PrCapAmbient, AmbientIsSet, (nuint)capability, 0, 0) == 1;

    /// <summary>What the calling thread, and threads that it makes later, start from now on does not get these rights.</summary>
    internal static void KeepRights(ReadOnlySpan<int> capabilities)
    {
        foreach (int capability in capabilities) _ = Prctl(PrCapAmbient, AmbientLower, (nuint)capability, 0, 0);
    }

    /// <summary>What the calling thread starts has these rights, as far as this process was given them to pass on.</summary>
    internal static void PassRights(ReadOnlySpan<int> capabilities)
    {
        foreach (int capability in capabilities) _ = Prctl(PrCapAmbient, AmbientRaise, (nuint)capability, 0, 0);
    }
}
