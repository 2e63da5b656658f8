using System.Net;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>
/// Messages of sock_diag(7): which connections a host has, and their end. An address that is taken away takes no connection with it: whoever waits for an
/// answer there would wait for hours.
/// </summary>
internal static class ConnectionMessage
{
    internal const ushort ByFamily = 20;
    private const ushort Destroy = 21, Request = 1, Acknowledge = 4, Dump = 0x300;
    private const byte V4 = 2, V6 = 10, Tcp = 6;
    // ESTABLISHED and CLOSE_WAIT: those in which somebody may wait for an answer.
    private const uint States = (1 << 1) | (1 << 8);
    private const int BodyBytes = 56, IdentityBytes = 48, IdentityAt = 4, SourceAt = 8;

    /// <summary>Asks for all TCP connections of a family.</summary>
    internal static byte[] Ask(uint number, bool isV6) => Build(ByFamily, Request | Dump, number, isV6 ? V6 : V4, default);

    /// <summary>The identity of a connection whose own end has the address, from the body of its message; empty when it is another's.</summary>
    internal static ReadOnlySpan<byte> IdentityAtAddress(ReadOnlySpan<byte> body, IPAddress address)
    {
        if (body.Length < IdentityAt + IdentityBytes) return default;
        byte[] own = address.GetAddressBytes();
        return body[0] == (own.Length == 4 ? V4 : V6) && body.Slice(SourceAt, own.Length).SequenceEqual(own) ? body.Slice(IdentityAt, IdentityBytes) : default;
    }

    /// <summary>Ends a connection: both ends learn it at once.</summary>
    internal static byte[] End(uint number, bool isV6, ReadOnlySpan<byte> identity) => Build(Destroy, Request | Acknowledge, number, isV6 ? V6 : V4, identity);

    private static byte[] Build(ushort kind, int flags, uint number, byte family, ReadOnlySpan<byte> identity)
    {
        byte[] body = new byte[BodyBytes];
        (body[0], body[1]) = (family, Tcp);
        BitConverter.TryWriteBytes(body.AsSpan(4), States);
        identity.CopyTo(body.AsSpan(8));
        return RouteMessage.Build(kind, flags, number, body, []);
    }
}
