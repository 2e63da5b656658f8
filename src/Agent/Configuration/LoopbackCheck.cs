using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>
/// Finds a node that would listen on loopback, or advertise it, although its peers are on other machines. Debian's installer
/// maps the host name to 127.0.1.1 in /etc/hosts.
/// </summary>
public static class LoopbackCheck
{
    private static readonly TimeSpan LookupLimit = TimeSpan.FromSeconds(1);

    /// <summary>The addresses that the peers could not reach. A name that does not resolve in time is not judged.</summary>
    /// <param name="node">The node.</param>
    /// <param name="resolve">Replaces the system's resolver.</param>
    public static IReadOnlyList<ConfigurationProblem> Of(NodeConfiguration node, Func<string, IPAddress[]>? resolve = null)
    {
        string[] peers = [.. node.Raft.Partners.Select(static peer => peer.Host), .. node.Raft.Join.Select(static url => url.IdnHost)];
        if (peers.Length == 0) return [];
        List<(string Path, string Listen, string Advertised)> addresses =
            [("restapi.listen", node.RestApi.Listen.Host, node.RestApi.ConnectAddress.Host)];
        if (!node.SharesPort) addresses.Add(("raft.self_addr", node.Raft.BindAddress.Host, node.Raft.SelfAddress.Host));
        if (node.Postgresql is { } local && local.ListenHosts.All(host => host == local.ConnectAddress.Host || new HostPort(host, 0).IsLoopback))
            addresses.AddRange(local.ListenHosts.Select(host => ("postgresql.listen", host, local.ConnectAddress.Host)));

        // A node that advertises another host than it listens on may be behind a proxy.
        ConfigurationProblem[] problems =
        [
            .. from address in addresses
               where address.Listen == address.Advertised
               group address.Path by address.Listen into host
               let bound = Lookup(host.Key)
               where bound is not null && IPAddress.IsLoopback(bound)
               from path in host
               select node.ProblemAt(path, $"{host.Key} is the loopback address {bound} on this machine, so the other nodes cannot "
                   + "connect: use this machine's network address, or correct the name in /etc/hosts", ConfigurationProblemKind.Conflict),
        ];
        // A name is not judged here, because the other machines can resolve it to another address.
        (string Section, HostPort? Address)[] advertised =
            [("restapi", node.RestApi.ConnectAddress), ("postgresql", node.Postgresql?.ConnectAddress)];
        ConfigurationProblem[] misleading =
        [
            .. from one in advertised
               where one.Address is { IsLoopback: true } && !problems.Any(problem => problem.Path == $"{one.Section}.listen")
               select node.ProblemAt($"{one.Section}.connect_address", $"{one.Address} is a loopback address, so the other nodes "
                   + "would connect to themselves: set this machine's network address", ConfigurationProblemKind.Conflict),
        ];
        if (problems.Length == 0 && misleading.Length == 0) return [];
        IPAddress[] others = [.. peers.Select(Lookup).OfType<IPAddress>().Where(static found => !IPAddress.IsLoopback(found))];
        return others.Length == 0 ? [] : others.All(IsOfThisMachine) ? problems : [.. problems, .. misleading];

        // The Raft port prefers IPv4 in the same way.
        IPAddress? Lookup(string host) => IPAddress.TryParse(host, out var literal) ? literal
            : (resolve ?? Resolve)(host).MinBy(static one => one.AddressFamily != AddressFamily.InterNetwork);
    }

    /// <summary>The problems that a reload would introduce. An earlier problem does not prevent other changes.</summary>
    public static IEnumerable<ConfigurationProblem> OfReload(NodeConfiguration next, NodeConfiguration former) =>
        (next.RestApi.ConnectAddress, next.Postgresql?.ConnectAddress) == (former.RestApi.ConnectAddress, former.Postgresql?.ConnectAddress)
            ? []
            : Of(next).ExceptBy(Of(former).Select(static problem => problem.Path), static problem => problem.Path);

    private static bool IsOfThisMachine(IPAddress address) => NetworkInterface.GetAllNetworkInterfaces()
        .Any(network => network.GetIPProperties().UnicastAddresses.Any(own => own.Address.Equals(address)));

    private static IPAddress[] Resolve(string host)
    {
        try
        {
            return Dns.GetHostAddressesAsync(host).WaitAsync(LookupLimit).GetAwaiter().GetResult();
        }
        catch (Exception e) when (e is SocketException or TimeoutException or ArgumentException)
        {
            return [];
        }
    }
}
