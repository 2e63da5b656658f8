using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Hosting;

/// <summary>
/// <c>restapi.allowlist</c> and <c>allowlist_include_members</c>. Names are resolved when they are needed (<see cref="ResolvedHost"/>); one that never was
/// allows nobody.
/// </summary>
internal sealed class Allowlist
{
    private readonly ImmutableArray<IPNetwork> networks;
    private readonly ImmutableArray<string> names;
    private readonly bool includeMembers;
    private readonly ConcurrentDictionary<string, ResolvedHost> resolved = new(StringComparer.OrdinalIgnoreCase);

    /// <exception cref="ApiStartException">A network cannot be read.</exception>
    public Allowlist(ImmutableArray<string> entries, bool includeMembers)
    {
        this.includeMembers = includeMembers;
        var networks = ImmutableArray.CreateBuilder<IPNetwork>();
        var names = ImmutableArray.CreateBuilder<string>();
        foreach (string entry in entries)
        {
            string text = entry.Trim();
            if (text.Contains('/')) networks.Add(ParseNetwork(text));
            else if (IPAddress.TryParse(text, out IPAddress? address)) networks.Add(Single(Plain(address)));
            else names.Add(text);
        }
        this.networks = networks.ToImmutable();
        this.names = names.ToImmutable();
    }

    /// <summary>Whether neither setting is given.</summary>
    public bool IsEmpty => networks.IsEmpty && names.IsEmpty && !includeMembers;

    /// <summary>Whether a client may send unsafe requests.</summary>
    public async ValueTask<bool> AllowsAsync(IPAddress? client, ClusterState state)
    {
        if (IsEmpty) return true;
        if (client is null) return false;
        client = Plain(client);
        foreach (IPNetwork network in networks)
            if (network.Contains(client)) return true;
        List<string> hosts = [.. names];
        if (includeMembers)
            foreach (Member member in state.Members.Values)
                if (Uri.TryCreate(member.Report.ApiUrl, UriKind.Absolute, out Uri? url)) hosts.Add(url.IdnHost);
        // Who is known does not wait until the names of others are resolved.
        foreach (string host in hosts)
            if (IsKnown(host, client) && await IsAsync(host, client)) return true;
        foreach (string host in hosts)
            if (await IsAsync(host, client)) return true;
        return false;
    }

    private bool IsKnown(string host, IPAddress client) =>
        IPAddress.TryParse(host, out _) || (resolved.TryGetValue(host, out ResolvedHost? known) && known.IsKnown(client));

    private async ValueTask<bool> IsAsync(string host, IPAddress client)
    {
        if (IPAddress.TryParse(host, out IPAddress? address)) return Plain(address).Equals(client);
        ResolvedHost known = resolved.GetOrAdd(host, static name => new(name, ResolveAsync));
        return await known.HasAsync(client, Environment.TickCount64);
    }

    private static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation) =>
        Array.ConvertAll(await Dns.GetHostAddressesAsync(host, cancellation), Plain);

    private static IPNetwork ParseNetwork(string text)
    {
        int slash = text.IndexOf('/');
        if (IPAddress.TryParse(text.AsSpan(0, slash), out IPAddress? address) && int.TryParse(text.AsSpan(slash + 1), out int prefix))
        {
            address = Plain(address);
            int bits = address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128;
            if (prefix >= 0 && prefix <= bits) return new(Masked(address, prefix), prefix);
        }
        throw new ApiStartException(ApiStartFailure.Configuration, $"restapi.allowlist: '{text}' is not a network such as 10.0.0.0/8.");
    }

    /// <summary>10.1.2.3/8 means 10.0.0.0/8, as in Patroni.</summary>
    private static IPAddress Masked(IPAddress address, int prefix)
    {
        byte[] bytes = address.GetAddressBytes();
        for (int i = 0; i < bytes.Length; i++)
        {
            int kept = Math.Clamp(prefix - (i * 8), 0, 8);
            bytes[i] &= (byte)(0xff << (8 - kept));
        }
        return new(bytes);
    }

    private static IPNetwork Single(IPAddress address) => new(address, address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);

    private static IPAddress Plain(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
}
