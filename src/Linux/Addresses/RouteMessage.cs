using System.Text;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>An address as the kernel has it.</summary>
/// <param name="Address">The address, with its subnet.</param>
/// <param name="Interface">Number of the interface.</param>
/// <param name="PreferredSeconds">For how long it is used for connections that the host begins.</param>
/// <param name="ValidSeconds">For how long it stays; <see cref="uint.MaxValue"/> for ever.</param>
internal sealed record KnownAddress(VirtualAddress Address, int Interface, uint PreferredSeconds, uint ValidSeconds)
{
    /// <summary>
    /// Whether it was put there by a guard: it goes by itself, and no connection begins from it. Addresses of people and of DHCP are never both.
    /// </summary>
    internal bool IsOurs => ValidSeconds != uint.MaxValue && PreferredSeconds == 0;
}

/// <summary>An interface as the kernel has it.</summary>
/// <param name="Index">Its number.</param>
/// <param name="HardwareAddress">Its address on the link; empty when it has none.</param>
/// <param name="HasNeighbours">Whether there are neighbours that ask for addresses: neither loopback nor a tunnel.</param>
internal sealed record KnownInterface(int Index, byte[] HardwareAddress, bool HasNeighbours)
{
    /// <summary>Whether the interface is up and has a carrier (IFF_LOWER_UP).</summary>
    public bool HasCarrier { get; init; }
}

/// <summary>Messages of rtnetlink(7): what <c>ip address</c> says to the kernel, in the byte order of the machine.</summary>
internal static class RouteMessage
{
    internal const ushort Error = 2, Done = 3, NewLink = 16, GetLink = 18, NewAddress = 20, DeleteAddress = 21, GetAddress = 22;
    private const int HeaderBytes = 16;
    private const ushort Request = 1, Acknowledge = 4, Replace = 0x100, Create = 0x400, Dump = 0x300;
    private const ushort AttributeAddress = 1, AttributeLocal = 2, AttributeCacheInfo = 6, AttributeFlags = 8, LinkAddress = 1, LinkName = 3;
    private const byte V4 = 2, V6 = 10;
    // Without a test for duplicates: it takes a second, and the former holder has let go. Without a route: a lifetime would end that of the host's own address.
    private const uint NoDuplicateTest = 0x02, NoRoute = 0x200;
    private const uint FlagLoopback = 8, FlagPointToPoint = 0x10, FlagNoArp = 0x80, FlagLowerUp = 0x10000;

    /// <summary>
    /// Adds the address, or gives the one that is there another lifetime. It is never preferred: connections that the host begins have its own address.
    /// </summary>
    internal static byte[] Hold(uint number, int link, VirtualAddress address, uint validSeconds)
    {
        byte[] lifetime = new byte[16];
        BitConverter.TryWriteBytes(lifetime.AsSpan(4), validSeconds);
        List<(ushort, byte[])> attributes = [.. Names(address), (AttributeCacheInfo, lifetime)];
        if (address.IsV6) attributes.Add((AttributeFlags, BitConverter.GetBytes(NoDuplicateTest | NoRoute)));
        return Build(NewAddress, Request | Acknowledge | Create | Replace, number, AddressBody(address, link), attributes);
    }

    /// <summary>Removes the address.</summary>
    internal static byte[] Remove(uint number, int link, VirtualAddress address) =>
        Build(DeleteAddress, Request | Acknowledge, number, AddressBody(address, link), Names(address));

    /// <summary>Asks for all addresses of the machine.</summary>
    internal static byte[] AskAddresses(uint number) => Build(GetAddress, Request | Dump, number, new byte[8], []);

    /// <summary>Asks for an interface by its name.</summary>
    internal static byte[] AskInterface(uint number, string name) =>
        Build(GetLink, Request, number, new byte[16], [(LinkName, Encoding.UTF8.GetBytes(name + "\0"))]);

    /// <summary>Takes the next message from what was received: its kind, its number, and what follows its header; false when nothing whole is left.</summary>
    internal static bool TryRead(scoped ref ReadOnlySpan<byte> received, out ushort kind, out uint number, out ReadOnlySpan<byte> body)
    {
        (kind, number) = (0, 0);
        body = default;
        if (received.Length < HeaderBytes) return false;
        int length = BitConverter.ToInt32(received);
        if (length < HeaderBytes || length > received.Length) return false;
        (kind, number) = (BitConverter.ToUInt16(received[4..]), BitConverter.ToUInt32(received[8..]));
        body = received[HeaderBytes..length];
        received = received[Math.Min(Aligned(length), received.Length)..];
        return true;
    }

    /// <summary>An address from the body of its message; null for a family that is neither IPv4 nor IPv6.</summary>
    internal static KnownAddress? ReadAddress(ReadOnlySpan<byte> body)
    {
        if (body.Length < 8 || body[0] is not (V4 or V6)) return null;
        ReadOnlySpan<byte> address = default, local = default, lifetime = default;
        for (ReadOnlySpan<byte> rest = body[8..]; TryAttribute(ref rest, out ushort kind, out ReadOnlySpan<byte> value);)
        {
            if (kind == AttributeAddress) address = value;
            if (kind == AttributeLocal) local = value;
            if (kind == AttributeCacheInfo) lifetime = value;
        }
        // On a link between two hosts "address" is the other end's.
        ReadOnlySpan<byte> own = local.IsEmpty ? address : local;
        if (own.Length != (body[0] == V4 ? 4 : 16)) return null;
        (uint preferred, uint valid) = lifetime.Length < 8
            ? (uint.MaxValue, uint.MaxValue)
            : (BitConverter.ToUInt32(lifetime), BitConverter.ToUInt32(lifetime[4..]));
        return new(new(new(own), body[1]), BitConverter.ToInt32(body[4..]), preferred, valid);
    }

    /// <summary>An interface from the body of its message.</summary>
    internal static KnownInterface? ReadInterface(ReadOnlySpan<byte> body)
    {
        if (body.Length < 16) return null;
        uint flags = BitConverter.ToUInt32(body[8..]);
        byte[] hardware = [];
        for (ReadOnlySpan<byte> rest = body[16..]; TryAttribute(ref rest, out ushort kind, out ReadOnlySpan<byte> value);)
            if (kind == LinkAddress) hardware = value.ToArray();
        return new(BitConverter.ToInt32(body[4..]), hardware, (flags & (FlagLoopback | FlagPointToPoint | FlagNoArp)) == 0 && hardware.Length == 6)
        { HasCarrier = (flags & FlagLowerUp) != 0 };
    }

    private static List<(ushort, byte[])> Names(VirtualAddress address) =>
        [(AttributeLocal, address.Address.GetAddressBytes()), (AttributeAddress, address.Address.GetAddressBytes())];

    private static byte[] AddressBody(VirtualAddress address, int link)
    {
        byte[] body = new byte[8];
        (body[0], body[1]) = (address.IsV6 ? V6 : V4, (byte)address.PrefixLength);
        BitConverter.TryWriteBytes(body.AsSpan(4), link);
        return body;
    }

    /// <summary>A message of any netlink(7) family: its header, the body, and what follows as attributes.</summary>
    internal static byte[] Build(ushort kind, int flags, uint number, byte[] body, List<(ushort Kind, byte[] Value)> attributes)
    {
        int length = HeaderBytes + body.Length;
        foreach ((_, byte[] value) in attributes) length = Aligned(length) + 4 + value.Length;
        byte[] message = new byte[Aligned(length)];
        BitConverter.TryWriteBytes(message, length);
        BitConverter.TryWriteBytes(message.AsSpan(4), kind);
        BitConverter.TryWriteBytes(message.AsSpan(6), (ushort)flags);
        BitConverter.TryWriteBytes(message.AsSpan(8), number);
        body.CopyTo(message, HeaderBytes);
        int at = HeaderBytes + body.Length;
        foreach ((ushort attribute, byte[] value) in attributes)
        {
            BitConverter.TryWriteBytes(message.AsSpan(at), (ushort)(4 + value.Length));
            BitConverter.TryWriteBytes(message.AsSpan(at + 2), attribute);
            value.CopyTo(message, at + 4);
            at += Aligned(4 + value.Length);
        }
        return message;
    }

    private static bool TryAttribute(scoped ref ReadOnlySpan<byte> rest, out ushort kind, out ReadOnlySpan<byte> value)
    {
        kind = 0;
        value = default;
        if (rest.Length < 4) return false;
        int length = BitConverter.ToUInt16(rest);
        if (length < 4 || length > rest.Length) return false;
        // The upper bits say that others are nested in it.
        kind = (ushort)(BitConverter.ToUInt16(rest[2..]) & 0x3FFF);
        value = rest[4..length];
        rest = rest[Math.Min(Aligned(length), rest.Length)..];
        return true;
    }

    private static int Aligned(int length) => (length + 3) & ~3;
}
