using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.StateMachine.Observations;

namespace Patroni.Raft.Postgres.Status;

/// <summary>
/// Tests whether PostgreSQL handles new connections, without a login. The probe connects, sends nothing and closes its sending side. The kernel accepts
/// connections for a stopped postmaster too, but only a newly forked backend closes them, and it logs nothing for an empty connection (ProcessStartupPacket).
/// </summary>
public static class PortKnock
{
    // From linux/tcp.h: TCP_INFO, TCP_QUICKACK, and the offset of tcpi_segs_out.
    private const int TcpInfo = 11, TcpQuickAck = 12, SegmentsOutOffset = 136;

    /// <summary>The address at which the local server listens now. This reads the data directory.</summary>
    public static PostgresAddress LocalAddress(PostgresSettings settings) => LocalServer.RunningAddress(settings, settings.Superuser);

    /// <summary>The endpoints of an address; none if its name cannot be resolved.</summary>
    public static async Task<EndPoint[]> ResolveAsync(PostgresAddress address, CancellationToken cancellation)
    {
        try
        {
            if (address.Host.StartsWith('/')) return [new UnixDomainSocketEndPoint($"{address.Host}/.s.PGSQL.{address.Port}")];
            return [.. (await HostLookup.AddressesAsync(address.Host, cancellation)).Select(found => new IPEndPoint(found, address.Port))];
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return [];
        }
    }

    /// <summary>One probe. A failure on this host, such as a lack of descriptors, is no evidence against the server and counts as an answer.</summary>
    /// <param name="endpoint">Where to connect.</param>
    /// <param name="awaitsBackend">Whether a backend must close the connection. Only for the local server: a proxy may not pass on the half-close.</param>
    /// <param name="limit">Longest time to wait.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public static async Task<PortAnswer> TryAsync(EndPoint endpoint, bool awaitsBackend, TimeSpan limit, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(limit);
        try
        {
            using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
            bool delaysAck = !awaitsBackend && endpoint is IPEndPoint && TryDelayAck(socket);
            await socket.ConnectAsync(endpoint, timeout.Token);
            if (delaysAck && HasSentOnlySyn(socket))
            {
                // A reset in place of the handshake's last ACK: the postmaster never sees the connection, and forks no backend.
                socket.Close(timeout: 0);
                return PortAnswer.Answered;
            }
            socket.Shutdown(SocketShutdown.Send);
            // Only the postmaster writes to a client that has sent nothing, when it cannot fork (report_fork_failure_to_client).
            return awaitsBackend && await socket.ReceiveAsync(new byte[1], timeout.Token) > 0 ? PortAnswer.Failed : PortAnswer.Answered;
        }
        catch (OperationCanceledException)
        {
            return PortAnswer.Silent;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode switch
            {
                SocketError.ConnectionRefused or SocketError.HostUnreachable or SocketError.NetworkUnreachable or SocketError.AccessDenied =>
                    PortAnswer.Refused,
                // A Unix-domain socket says so when its queue of connections is full.
                SocketError.TimedOut or SocketError.WouldBlock or SocketError.TryAgain => PortAnswer.Silent,
                _ => PortAnswer.Answered,
            };
        }
    }

    private static bool TryDelayAck(Socket socket)
    {
        try
        {
            socket.SetRawSocketOption((int)ProtocolType.Tcp, TcpQuickAck, new byte[sizeof(int)]);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Linux sends the delayed ACK after 200 ms. PostgreSQL would log a reset that follows it.</summary>
    private static bool HasSentOnlySyn(Socket socket)
    {
        Span<byte> info = stackalloc byte[SegmentsOutOffset + sizeof(int)];
        return socket.GetRawSocketOption((int)ProtocolType.Tcp, TcpInfo, info) == info.Length
            && BitConverter.ToInt32(info[SegmentsOutOffset..]) == 1;
    }

    /// <summary>
    /// The postmaster's processor time in clock ticks, and its minor page faults, of which every fork causes some; null when they cannot be read.
    /// </summary>
    public static (long Ticks, long Faults)? Work(Postmaster postmaster) =>
        DurableFile.TryRead($"/proc/{postmaster.Pid}/stat") is { } stat && stat[(stat.LastIndexOf(')') + 1)..].Split(' ') is { Length: > 13 } fields
        && long.TryParse(fields[8], out long faults) && long.TryParse(fields[12], out long user) && long.TryParse(fields[13], out long system)
            ? (user + system, faults)
            : null;
}
