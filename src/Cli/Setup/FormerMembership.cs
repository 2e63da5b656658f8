using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Cli.Setup;

/// <summary>
/// Detects that <c>init</c> is run on a rebuilt member. The result would be an empty primary at an address that load
/// balancers and clients still use. The old cluster gives itself away, because its Raft leader keeps calling the voter.
/// </summary>
internal static class FormerMembership
{
    // Several heartbeats with the default election timeout.
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(1);

    /// <summary>Listens on the Raft port for a moment. Returns the address of a caller that sends data, or null.</summary>
    public static async Task<IPAddress?> FindCallerAsync(string address, int port, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            using var listener = new TcpListener((await Dns.GetHostAddressesAsync(address, cancellation)).MinBy(static one => one.AddressFamily)!, port);
            listener.Start();
            limit.CancelAfter(Limit);
            while (true)
            {
                using Socket caller = await listener.AcceptSocketAsync(limit.Token);
                // A port check sends nothing.
                if (await caller.ReceiveAsync(new byte[1], limit.Token) > 0) return ((IPEndPoint)caller.RemoteEndPoint!).Address;
            }
        }
        catch (Exception error) when (error is SocketException || (error is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            // The validation reports a port that is in use.
            return null;
        }
    }
}
