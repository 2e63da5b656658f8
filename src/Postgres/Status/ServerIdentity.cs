using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Postgres.Processes;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Tells the managed server from another one at its local address. PostgreSQL starts as long as it can bind one of its
/// addresses, so another server that has taken the port on 127.0.0.1 would answer in its place. For one thread at a time.
/// </summary>
public sealed class ServerIdentity
{
    private const string Listening = "0A";
    private Postmaster? ownsAddress;
    private (Postmaster Postmaster, int Backend)? ownsSession;

    /// <summary>The problem of a member at whose local address another server answers.</summary>
    public static string Describe(PostgresSettings settings) =>
        $"another server has taken {PortKnock.LocalAddress(settings)}; stop that server or give it another port, "
        + "and then run 'patroni-raft restart CLUSTER MEMBER'";

    /// <summary>Whether another process is known to listen at the local address. Such a process must not get the superuser's login.</summary>
    public bool IsAddressTaken(Postmaster postmaster, PostgresSettings settings)
    {
        if (ownsAddress == postmaster) return false;
        try
        {
            PostgresAddress local = PortKnock.LocalAddress(settings);
            if (IPAddress.TryParse(local.Host, out IPAddress? address))
            {
                string[] sockets = ListenersAt(address, local.Port);
                if (sockets.Length == 0) return false;
                string[] descriptors = DescriptorsOf(postmaster);
                // A security module can list the links and hide their targets.
                if (descriptors.Length == 0) return false;
                // A postmaster that exits closes its sockets between the two readings.
                if (!descriptors.Intersect(sockets).Any()) return ListenersAt(address, local.Port).Intersect(sockets).Any();
            }
            ownsAddress = postmaster;
            return false;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>
    /// Whether the backend of a session is known to belong to another postmaster. This also covers a forwarded port, and
    /// a server that has taken the address after the last check.
    /// </summary>
    public bool IsSessionForeign(Postmaster postmaster, int backend)
    {
        if (ownsSession == (postmaster, backend)) return false;
        try
        {
            if (ProcessTable.ParentIn(File.ReadAllBytes($"/proc/{backend}/stat")) != postmaster.Pid) return true;
            ownsSession = (postmaster, backend);
            return false;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A backend in a container is not visible here.
            return error is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException;
        }
    }

    private static string[] DescriptorsOf(Postmaster postmaster) =>
        [.. new DirectoryInfo($"/proc/{postmaster.Pid}/fd").EnumerateFileSystemInfos().Select(static link => link.LinkTarget).OfType<string>()];

    /// <summary>The sockets that would accept a connection. The kernel lists them before the connections, of which there can be many.</summary>
    private static string[] ListenersAt(IPAddress address, int port)
    {
        string exact = string.Concat(address.GetAddressBytes().Chunk(4).Select(static word => $"{BitConverter.ToUInt32(word):X8}"));
        string[] places = [$"{exact}:{port:X4}", $"{new string('0', exact.Length)}:{port:X4}"];
        return
        [
            .. File.ReadLines(address.AddressFamily == AddressFamily.InterNetworkV6 ? "/proc/net/tcp6" : "/proc/net/tcp").Skip(1)
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .TakeWhile(static row => row is [_, _, _, Listening, _, _, _, _, _, _, ..])
                .Where(row => places.Contains(row[1])).Select(static row => $"socket:[{row[9]}]"),
        ];
    }
}
