using System.Net;
using System.Net.Sockets;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Inventory;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Poolers;

/// <summary>
/// Finds the <c>trust</c> rules that match a proxy. PostgreSQL sees the proxy's address for every client, so such a
/// rule admits all networks that reach the proxy, without a password.
/// </summary>
public static class ProxyTrust
{
    private static readonly string[] Keys = ["pg_hba", "pg_hba_primary", "pg_hba_replica", "pg_hba_standby_leader"];
    private static readonly TimeSpan LookupLimit = TimeSpan.FromSeconds(2);

    /// <summary>Checks the rules of the local server. Returns the cause and the next step, or null. A timeout is no pass.</summary>
    /// <param name="settings">The instance.</param>
    /// <param name="state">The cluster.</param>
    /// <param name="proxies">The addresses or names of the proxies.</param>
    /// <param name="cancellation">Gives up.</param>
    public static async Task<RehearsalFailure?> FindAsync(
        PostgresSettings settings, ClusterState state, IReadOnlyList<string> proxies, CancellationToken cancellation)
    {
        if (proxies.Count == 0) return null;
        (HbaRules? rules, VisitFailure? failure) = await ServerRules.ReadAsync(settings, cancellation);
        if (failure is { IsUnfinished: true })
            return RehearsalFailure.NotChecked(ProblemCodes.ProxyTrusted, failure.Describe("the access of the proxies"));
        return rules is not null && (await FindAllAsync(rules, state, proxies, cancellation)).FirstOrDefault() is { } rule
            ? new(ProblemCodes.ProxyTrusted, rule)
            : null;
    }

    /// <summary>
    /// Why a change of the dynamic configuration is refused, or null. A rule that is in force already does not count.
    /// </summary>
    public static async Task<string?> WhyRefusedAsync(string configJson, ClusterState before, CancellationToken cancellation)
    {
        if (before.Proxies is not { } known || DynamicConfiguration.Parse(configJson).Configuration is not { } after)
            return null;
        string[] proxies = [.. known.Select(static proxy => proxy.Address)];
        foreach (string key in Keys)
        {
            if (await FindInAsync(after) is not [_, ..] found) continue;
            if (found.Except(await FindInAsync(before.Settings)).FirstOrDefault() is { } added)
                return $"postgresql.{key}: {added}; the configuration is left as it is";

            Task<List<string>> FindInAsync(DynamicConfiguration settings) => FindAllAsync(
                HbaRules.Parse(SettingReader.Texts(settings.Postgresql.Document[key]) ?? []), before, proxies, cancellation);
        }
        return null;
    }

    private static async Task<List<string>> FindAllAsync(
        HbaRules rules, ClusterState state, IReadOnlyList<string> proxies, CancellationToken cancellation)
    {
        List<string> found = [];
        if (!rules.TrustedAddresses.Any()) return found;
        IPAddress[] members =
            await ResolveAsync(ProxyRules.Servers(state).Select(static member => member.Report.Host), cancellation);
        foreach (string proxy in proxies)
        {
            IPAddress[] own = await ResolveAsync([proxy], cancellation);
            bool isOnMember = own.Any(address => IPAddress.IsLoopback(address) || members.Contains(address));
            // The kernel chooses the source of a connection to a member on a loopback address.
            IEnumerable<IPAddress> loopback = members.Where(member => isOnMember && IPAddress.IsLoopback(member))
                .Select(static member =>
                    member.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Loopback : IPAddress.IPv6Loopback);
            foreach (IPAddress source in loopback.Union(own))
            {
                HashSet<string> names = [];
                foreach (string name in rules.TrustedAddresses)
                    if (await MayMatchAsync(name, source, isOnMember, cancellation)) names.Add(name);
                found.AddRange(rules.TrustRulesFor(source, names).Select(rule => Describe(rule, proxy, source)));
            }
        }
        return found;
    }

    private static string Describe(TrustRule rule, string proxy, IPAddress source) =>
        $"the pg_hba rule '{rule.Text}' matches the proxy at {proxy}, so it admits all clients of that proxy "
        + "without a password. Change its method to scram-sha-256, or put "
        + $"'{rule.Logins} {source}/{source.GetAddressBytes().Length * 8} scram-sha-256' before it";

    /// <summary>
    /// Only PostgreSQL knows its subnets and the reverse lookup, so <c>samenet</c> and a domain count as a match.
    /// </summary>
    private static async Task<bool> MayMatchAsync(
        string name, IPAddress source, bool isOnMember, CancellationToken cancellation) => name switch
        {
            "samehost" => isOnMember,
            "samenet" or ['.', ..] => true,
            _ => !name.Contains('/') && (await ResolveAsync([name], cancellation)).Contains(source),
        };

    private static async Task<IPAddress[]> ResolveAsync(IEnumerable<string> hosts, CancellationToken cancellation) =>
    [
        .. (await Task.WhenAll(hosts.Select(async host =>
        {
            try
            {
                return IPAddress.TryParse(host, out IPAddress? address) ? [address]
                    : await Dns.GetHostAddressesAsync(host, cancellation).WaitAsync(LookupLimit, cancellation);
            }
            catch (Exception error) when (error is SocketException or TimeoutException or ArgumentException)
            {
                return [];
            }
        }))).SelectMany(static addresses => addresses),
    ];
}
