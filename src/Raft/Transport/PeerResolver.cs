using System.Net;
using System.Net.Sockets;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// Resolves the host names of peers beside the connection attempts. A silent name server costs seconds, and a request for a vote has less than an election
/// timeout. The last good addresses are therefore used whenever a lookup fails or is slow.
/// </summary>
/// <param name="lookUp">Asks the name servers.</param>
public sealed class PeerResolver(Func<string, Task<IPAddress[]>> lookUp)
{
    /// <summary>How long a lookup is awaited when earlier addresses are known. A peer that has moved is found at once while the name servers work.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(50);

    private readonly Lock gate = new();
    private readonly Dictionary<string, (IPAddress[]? Known, Task<IPAddress[]> Lookup)> hosts = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The cache of this process.</summary>
    public static PeerResolver Shared { get; } = new(Dns.GetHostAddressesAsync);

    /// <summary>Looks up a peer that has no known address yet. Followers do not connect to each other until the leader is lost.</summary>
    public void Prepare(string host)
    {
        if (Uri.CheckHostName(host) != UriHostNameType.Dns) return;
        lock (gate)
        {
            if (hosts.GetValueOrDefault(host).Known is null) _ = Begin(host);
        }
    }

    /// <summary>The addresses of a host, and whether they come from an earlier lookup.</summary>
    /// <exception cref="SocketException">The lookup failed, and no earlier one succeeded.</exception>
    public async Task<(IPAddress[] Addresses, bool IsStale)> ResolveAsync(string host, CancellationToken cancellation)
    {
        (IPAddress[]? known, Task<IPAddress[]> lookup) = Begin(host);
        if (known is null) return (await lookup.WaitAsync(cancellation), false);
        await ((Task)lookup.WaitAsync(Patience, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return lookup.IsCompletedSuccessfully ? (await lookup, false) : (known, true);
    }

    private (IPAddress[]? Known, Task<IPAddress[]> Lookup) Begin(string host)
    {
        lock (gate)
        {
            if (hosts.TryGetValue(host, out var entry) && !entry.Lookup.IsCompleted) return entry;
            return hosts[host] = (entry.Known, Task.Run(() => LookUpAsync(host)));
        }
    }

    private async Task<IPAddress[]> LookUpAsync(string host)
    {
        IPAddress[] found = await lookUp(host);
        if (found.Length == 0) throw new SocketException((int)SocketError.HostNotFound);
        lock (gate) hosts[host] = hosts[host] with { Known = found };
        return found;
    }
}
