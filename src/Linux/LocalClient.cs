using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Linux;

/// <summary>Finds the user at the other end of a TCP connection within this machine.</summary>
public static class LocalClient
{
    /// <summary>The id of the user that this process runs as.</summary>
    public static uint OwnUser => Libc.GetEuid();

    /// <summary>
    /// The id of the user that opened the connection. Null if the client is in another network namespace, such as
    /// another host or a container, or has closed the connection.
    /// </summary>
    public static uint? UserOf(IPEndPoint client, IPEndPoint server)
    {
        // The kernel's list is slow to read on a busy database server, so a remote client must not cause a search.
        if (!IsOwnAddress(client.Address)) return null;
        // The list can skip a socket while other sockets are being closed.
        for (int attempt = 0; attempt < 3; attempt++)
        {
            uint? user = client.Address.AddressFamily == AddressFamily.InterNetwork || client.Address.IsIPv4MappedToIPv6
                ? Find("/proc/net/tcp", client, server, static address => address.MapToIPv4())
                : null;
            // An IPv6 socket can also connect to an IPv4 address.
            if ((user ?? Find("/proc/net/tcp6", client, server, static address => address.MapToIPv6())) is { } found) return found;
        }
        return null;
    }

    private static bool IsOwnAddress(IPAddress address)
    {
        if (address.IsIPv4MappedToIPv6) address = address.MapToIPv4();
        try
        {
            using var probe = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            probe.Bind(new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private static uint? Find(string table, IPEndPoint client, IPEndPoint server, Func<IPAddress, IPAddress> inTable)
    {
        string Column(IPEndPoint end) =>
            $"{string.Concat(inTable(end.Address).GetAddressBytes().Chunk(4).Select(static word => $"{BitConverter.ToUInt32(word):X8}"))}:{end.Port:X4}";

        string ends = $": {Column(client)} {Column(server)} ";
        try
        {
            // A closed socket has the inode 0, and the kernel then shows root as its user.
            return File.ReadLines(table).Where(line => line.Contains(ends, StringComparison.Ordinal))
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .FirstOrDefault(static row => row[9] != "0") is { } open ? uint.Parse(open[7], CultureInfo.InvariantCulture) : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
