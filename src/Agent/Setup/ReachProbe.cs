using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Raft;

namespace Patroni.Raft.Agent.Setup;

/// <summary>Tries TCP connections, and sends nothing.</summary>
public static class ReachProbe
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(3);

    /// <summary>Connects to every host:port at once. Returns the cause for each address that failed.</summary>
    public static async Task<IReadOnlyDictionary<string, string>> FailuresAsync(IEnumerable<string> addresses, CancellationToken cancellation)
    {
        (string Address, string? Cause)[] results =
            await Task.WhenAll(addresses.Distinct().Select(async address => (address, await TryAsync(address, cancellation))));
        return results.Where(static result => result.Cause is not null).ToDictionary(static result => result.Address, static result => result.Cause!);
    }

    private static async Task<string?> TryAsync(string address, CancellationToken cancellation)
    {
        if (!RaftAddress.TryParse(address, out EndPoint? target)) return "not an address";
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (target is DnsEndPoint named) await socket.ConnectAsync(await HostLookup.AddressesAsync(named.Host, limit.Token), named.Port, limit.Token);
            else await socket.ConnectAsync(target, limit.Token);
            return null;
        }
        catch (Exception error) when (error is SocketException or IOException || (error is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            return error is OperationCanceledException ? $"no response within {Limit.TotalSeconds} s" : ErrorText.Of(error);
        }
    }
}
