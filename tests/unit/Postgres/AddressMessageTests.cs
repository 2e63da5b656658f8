using System.Net;
using Patroni.Raft.Linux.Addresses;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Bytes for the kernel and for the neighbours; the expected ones were packed by another program from the manuals.</summary>
public sealed class AddressMessageTests
{
    private static readonly VirtualAddress V4 = VirtualAddress.Parse("10.0.0.100/24")!, V6 = VirtualAddress.Parse("2001:db8::100/64")!;
    private static readonly byte[] Hardware = [2, 0, 0, 0, 0, 1];

    [Fact]
    public void An_address_is_set_with_a_lifetime_and_never_preferred()
    {
        Equal("3c0000001400050507000000000000000218000003000000080002000a000064080001000a0000641400060000000000080000000000000000000000",
            RouteMessage.Hold(7, 3, V4, 8));
        Equal("5c0000001400050507000000000000000a400000030000001400020020010db80000000000000000000001001400010020010db80000000000000000000001001400060000000000"
            + "0800000000000000000000000800080002020000", RouteMessage.Hold(7, 3, V6, 8));
    }

    [Fact]
    public void An_address_is_removed() =>
    Equal("280000001500050008000000000000000218000003000000080002000a000064080001000a000064", RouteMessage.Remove(8, 3, V4));

    [Fact]
    public void What_was_set_is_read_as_ours_and_what_people_or_DHCP_set_is_not()
    {
        static KnownAddress Read(byte[] message)
        {
            ReadOnlySpan<byte> received = message;
            Assert.True(RouteMessage.TryRead(ref received, out ushort kind, out uint number, out ReadOnlySpan<byte> body));
            Assert.Equal((RouteMessage.NewAddress, 7u, 0), (kind, number, received.Length));
            return RouteMessage.ReadAddress(body)!;
        }

        foreach (VirtualAddress address in (VirtualAddress[])[V4, V6])
        {
            KnownAddress ours = Read(RouteMessage.Hold(7, 3, address, 8));
            Assert.Equal(new(address, 3, 0, 8), ours);
            Assert.True(ours.IsOurs);
            Assert.False((ours with { ValidSeconds = uint.MaxValue }).IsOurs);
            Assert.False((ours with { PreferredSeconds = 8 }).IsOurs);
            Assert.Equal(new AddressSight([address], [address]), HostNetwork.SightOf(new("eth0", [address]), [ours]), Same);
            Assert.Equal(new AddressSight([address], []), HostNetwork.SightOf(new("eth0", [address]), [ours with { ValidSeconds = uint.MaxValue }]), Same);
        }
    }

    private static bool Same(AddressSight one, AddressSight other) => one.Here.SequenceEqual(other.Here) && one.Ours.SequenceEqual(other.Ours);

    [Fact]
    public void What_is_cut_off_is_not_read()
    {
        byte[] message = RouteMessage.Hold(7, 3, V4, 8);
        for (int length = 0; length < message.Length; length++)
        {
            ReadOnlySpan<byte> received = message.AsSpan(0, length);
            Assert.False(RouteMessage.TryRead(ref received, out _, out _, out _));
            // A body that ends too early names no address, or one that is whole.
            if (length >= 16) Assert.True(RouteMessage.ReadAddress(message.AsSpan(16, length - 16)) is null or { Address.PrefixLength: 24 });
        }
    }

    [Fact]
    public void Neighbours_are_told_by_both_forms_of_ARP_and_by_an_advertisement()
    {
        Equal("00010800060400010200000000010a0000640000000000000a000064", Announcement.OfV4(V4.Address, Hardware, isReply: false));
        Equal("00010800060400020200000000010a0000640200000000010a000064", Announcement.OfV4(V4.Address, Hardware, isReply: true));
        Equal(
            "6000000000203aff20010db8000000000000000000000100ff0200000000000000000000000000018800f72c2000000020010db80000000000000000000001000201020000000001",
            Announcement.OfV6(V6.Address, Hardware));
    }

    [Fact]
    public void Connections_are_asked_for_and_only_those_to_the_address_are_ended()
    {
        Equal("480000001400010309" + new string('0', 14) + "0206000002010000" + new string('0', 96), ConnectionMessage.Ask(9, isV6: false));
        // family, state, timer, retransmissions; then ports, own end, other end, interface, cookie.
        byte[] body = [2, 1, 0, 0, 0x15, 0x38, 0x9C, 0x40, 10, 0, 0, 100, .. new byte[12], 10, 0, 0, 7, .. new byte[12], 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8,
            .. new byte[20]];
        byte[] identity = ConnectionMessage.IdentityAtAddress(body, V4.Address).ToArray();
        Assert.Equal(body[4..52], identity);
        Assert.True(ConnectionMessage.IdentityAtAddress(body, IPAddress.Parse("10.0.0.7")).IsEmpty);
        Assert.True(ConnectionMessage.IdentityAtAddress(body, V6.Address).IsEmpty);
        Assert.Equal(identity, ConnectionMessage.End(10, isV6: false, identity)[24..]);
    }

    [Theory]
    [InlineData("10.0.0.100", "10.0.0.100/32")]
    [InlineData("10.0.0.100/24", "10.0.0.100/24")]
    [InlineData("2001:db8::100", "2001:db8::100/128")]
    [InlineData("2001:DB8::100/64", "2001:db8::100/64")]
    [InlineData("10.0.0", null)]
    [InlineData("10.0.0.100/33", null)]
    [InlineData("10.0.0.100/0", null)]
    [InlineData("10.0.0.100/24/1", null)]
    [InlineData("127.0.0.1", null)]
    [InlineData("0.0.0.0", null)]
    [InlineData("224.0.0.1", null)]
    [InlineData("::", null)]
    [InlineData("ff02::1", null)]
    [InlineData("::ffff:10.0.0.1", null)]
    [InlineData("fe80::1%eth0", null)]
    [InlineData("db.example.com", null)]
    [InlineData("", null)]
    public void An_address_is_one_that_a_host_can_have(string text, string? expected) => Assert.Equal(expected, VirtualAddress.Parse(text)?.ToString());

    private static void Equal(string expected, byte[] actual) => Assert.Equal(expected, Convert.ToHexStringLower(actual));
}
