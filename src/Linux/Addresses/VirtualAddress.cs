using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Linux.Addresses;

/// <summary>An address that follows the primary, as <c>ip address</c> writes it.</summary>
/// <param name="Address">The address.</param>
/// <param name="PrefixLength">Leading bits of its subnet.</param>
public sealed record VirtualAddress(IPAddress Address, int PrefixLength)
{
    /// <summary>Whether it is one of IPv6.</summary>
    public bool IsV6 => Address.AddressFamily == AddressFamily.InterNetworkV6;

    /// <summary>
    /// Reads <c>10.0.0.100/24</c>; without a length the address stands for itself alone (32, or 128). Null when it is no address that a host can have.
    /// </summary>
    public static VirtualAddress? Parse(string text)
    {
        string[] parts = text.Split('/');
        if (parts.Length > 2 || !IPAddress.TryParse(parts[0], out IPAddress? address) || parts[0].Contains('%')) return null;
        bool isV6 = address.AddressFamily == AddressFamily.InterNetworkV6;
        // IPAddress reads "10" and "10.1" too, which nobody means.
        if (!isV6 && parts[0].Count(static letter => letter == '.') != 3) return null;
        int longest = isV6 ? 128 : 32, length = longest;
        if (parts.Length == 2 && !int.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out length)) return null;
        if (length < 1 || length > longest || IPAddress.IsLoopback(address) || address.IsIPv6Multicast || address.IsIPv4MappedToIPv6) return null;
        return isV6
            ? address.Equals(IPAddress.IPv6Any) ? null : new(address, length)
            : address.GetAddressBytes()[0] is 0 or >= 224 ? null : new(address, length);
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Address}/{PrefixLength}");
}
