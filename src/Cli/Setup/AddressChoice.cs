using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Patroni.Raft.Linux;
using Patroni.Raft.Linux.Addresses;

namespace Patroni.Raft.Cli.Setup;

/// <summary>Finds the address under which the other nodes reach this machine.</summary>
internal static class AddressChoice
{
    // Bridges of container engines and hypervisors, which other machines cannot reach.
    private static readonly string[] PrivateBridges = ["docker", "br-", "virbr", "podman", "cni", "lxcbr", "lxdbr"];

    /// <summary>The candidates of the first node: its IPv4 addresses, or else its IPv6 addresses.</summary>
    public static string[] Candidates()
    {
        IPAddress[] all =
        [
            .. from network in NetworkInterface.GetAllNetworkInterfaces()
               where network.OperationalStatus is OperationalStatus.Up or OperationalStatus.Unknown
                   && network.NetworkInterfaceType != NetworkInterfaceType.Loopback
                   && !PrivateBridges.Any(prefix => network.Name.StartsWith(prefix, StringComparison.Ordinal))
               from unicast in network.GetIPProperties().UnicastAddresses
               where !unicast.Address.IsIPv6LinkLocal && unicast.Address.GetAddressBytes() is not [169, 254, _, _]
               select unicast.Address,
        ];
        IPAddress[] version4 = [.. all.Where(static address => address.AddressFamily == AddressFamily.InterNetwork)];
        return [.. (version4.Length > 0 ? version4 : all).Select(static address => address.ToString()).Distinct()];
    }

    /// <summary>The source address of this machine's connections to a member. A UDP socket finds it without sending a packet.</summary>
    /// <exception cref="CliException">There is no route.</exception>
    public static async Task<string> TowardsAsync(Uri member, CancellationToken cancellation)
    {
        try
        {
            IPAddress target = (await Dns.GetHostAddressesAsync(member.IdnHost, cancellation)).MinBy(static one => one.AddressFamily)!;
            using var socket = new Socket(target.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            await socket.ConnectAsync(target, member.Port, cancellation);
            return ((IPEndPoint)socket.LocalEndPoint!).Address.ToString();
        }
        catch (SocketException error)
        {
            throw new CliException($"Cannot find this machine's address towards {member.Host}: {ErrorText.Of(error)}. Use --address.");
        }
    }

    /// <summary>Refuses an address that is not this machine's, and a host name that Debian maps to loopback.</summary>
    /// <exception cref="CliException">The address cannot be used.</exception>
    public static async Task RequireLocalAsync(string host, CancellationToken cancellation)
    {
        IPAddress[] found;
        try
        {
            found = IPAddress.TryParse(host, out IPAddress? literal) ? [literal] : await Dns.GetHostAddressesAsync(host, cancellation);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            throw new CliException($"--address: {host} cannot be resolved. Give an IP address or a host name, without a port.", 2);
        }
        IPAddress? first = found.MinBy(static one => one.AddressFamily);
        if (first is null || first.Equals(IPAddress.Any) || first.Equals(IPAddress.IPv6Any) || !IsLocal(first))
            throw new CliException($"--address: {host} is not an address of this machine, which has {string.Join(", ", Candidates().DefaultIfEmpty("only loopback"))}.", 2);
        if (IPAddress.IsLoopback(first) && !IPAddress.TryParse(host, out _) && host != "localhost")
            throw new CliException($"--address: {host} is the loopback address {first} here, so other machines could not connect. Give an IP address, or correct /etc/hosts.", 2);
    }

    /// <summary>The interface in the subnet of a virtual IP, or null. Among several, the preferred one wins.</summary>
    public static string? InterfaceFor(VirtualAddress vip, string? preferred = null) => NetworkInterface.GetAllNetworkInterfaces()
        .Where(network => network.GetIPProperties().UnicastAddresses
            .Any(own => !own.Address.Equals(vip.Address) && new IPNetwork(own.Address, own.PrefixLength).Contains(vip.Address)))
        .Select(static network => network.Name).OrderBy(name => name != preferred).FirstOrDefault();

    public static bool IsLocal(IPAddress address)
    {
        try
        {
            using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Bind(new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
