using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Members;

/// <summary>Compares the registered proxies with the members.</summary>
public static class ProxyRules
{
    /// <summary>The feature level from which the log knows proxies.</summary>
    public const int Level = 9;

    /// <summary>The most proxies of a cluster.</summary>
    public const int Capacity = 32;

    /// <summary>The step that updates a proxy at once.</summary>
    public const string Repair = "run 'patroni-raft proxy setup' on that host again";

    /// <summary>The next step for a proxy that is out of date, which its timer usually corrects.</summary>
    public const string AwaitUpdate = $"wait a minute for its automatic update, or {Repair}";

    /// <summary>The proxy with an address, or null.</summary>
    public static ProxyHost? Find(ClusterState state, string address) =>
        state.Proxies?.FirstOrDefault(proxy => proxy.Address == address);

    /// <summary>The proxy whose PgBouncer has this <c>host:port</c>, or null.</summary>
    public static ProxyHost? OfPooler(ClusterState state, string pooler) =>
        Endpoint.TryParse(pooler, out string host, out int? port) && Find(state, host) is { } proxy && proxy.PoolerPort == port
            ? proxy
            : null;

    /// <summary>The members that a proxy must know, also while they are absent.</summary>
    public static IEnumerable<Member> Servers(ClusterState state) =>
        state.Members.Values.Where(static member => member.Report is { Host.Length: > 0, ApiUrl.Length: > 0 });

    /// <summary>The entry of a member in <see cref="ProxyHost.Servers"/>.</summary>
    public static string AddressesOf(Member member) => $"{member.Report.Host}:{member.Report.Port} {member.Report.ApiUrl}";

    /// <summary>The entry of a CA in <see cref="ProxyHost.Authorities"/>.</summary>
    public static string DigestOf(string certificate) => StableHash.Of(certificate).ToString("x8");

    /// <summary>The names under which clients reach the members through HAProxy, for the members' certificates.</summary>
    public static IEnumerable<string> Names(ClusterState state) =>
        (state.Proxies ?? []).SelectMany(static proxy => new[] { proxy.Address, proxy.Endpoint });

    /// <summary>The members whose present addresses a proxy lacks.</summary>
    public static IEnumerable<NodeName> MissingIn(ClusterState state, ProxyHost proxy) =>
        Servers(state).Where(member => !proxy.Servers.Contains(AddressesOf(member))).Select(static member => member.Name);

    /// <summary>Whether the clients of some proxy could not reach a member.</summary>
    internal static bool IsMissing(ClusterState state, Member member) =>
        state.Proxies?.Any(proxy => !proxy.Servers.Contains(AddressesOf(member))) == true;

    /// <summary>The problem of the proxies that lack a member, or null.</summary>
    internal static MemberProblem? Problem(ClusterState state) => state.Proxies is not { } proxies ? null : MemberProblem.Of(
        ProblemCodes.ProxyOutdated,
        [
            .. from proxy in proxies
               let missing = MissingIn(state, proxy)
               where missing.Any()
               select $"the proxy at {proxy.Address} lacks the present addresses of {string.Join(", ", missing)}; {AwaitUpdate}",
        ]);
}
