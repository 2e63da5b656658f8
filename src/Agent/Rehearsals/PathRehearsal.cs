using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Rehearsals;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>
/// Tries the addresses at which applications connect. Any server can be behind such an address, so this class has no
/// password of the cluster's own roles. Only a proxy gets a login, with the password that it already has.
/// </summary>
/// <param name="state">A state with a running primary.</param>
/// <param name="poolers">The logins at the proxies, or null.</param>
/// <param name="database">The database that has PgBouncer's lookup function.</param>
internal sealed class PathRehearsal(ClusterState state, PoolerSettings? poolers, string database)
{
    /// <summary>A loaded primary can be slow to fork. Two such waits and the pause before them take about a minute.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(8);

    private readonly Member primary = state.Members[state.Leader!.Value];

    /// <summary>The cause and the next step, or null if the path works.</summary>
    /// <param name="path">The path.</param>
    /// <param name="isThorough">Whether to try the login that PgBouncer needs for a new server connection too.</param>
    /// <param name="cancellation">Ends the attempt.</param>
    public async Task<string?> WhyBrokenAsync(ClientPath path, bool isThorough, CancellationToken cancellation)
    {
        if (path.Kind == PathKind.Proxy)
            return await WhyProxyIsBrokenAsync(ProxyRules.Find(state, path.Host)!, isThorough, cancellation);

        PostgresAddress address = new(path.Host, path.Port == 0 ? primary.Report.Port : path.Port);
        if (await Route.AskQuietlyAsync(address, Limit, cancellation) == RouteAnswer.Answers) return null;
        return path.Kind == PathKind.VirtualIp
            ? $"the virtual IP {address} does not answer; check the section vip, postgresql.listen and the client network "
                + $"of {primary.Name}, or run 'patroni-raft switchover'"
            : $"the endpoint {address} does not answer; check its name, the load balancer and its health checks, and the firewall";
    }

    private async Task<string?> WhyProxyIsBrokenAsync(ProxyHost proxy, bool isThorough, CancellationToken cancellation)
    {
        PostgresAddress haproxy = new(proxy.Address, proxy.Port), pooler = new(proxy.Address, proxy.PoolerPort);
        switch (await Route.AskQuietlyAsync(haproxy, Limit, cancellation))
        {
            case RouteAnswer.Unreachable:
                return $"HAProxy at {haproxy} accepts no connection; start it, open the firewall, or run "
                    + $"'patroni-raft proxy remove {proxy.Address}'";
            case RouteAnswer.Closes:
                return $"HAProxy at {haproxy} cannot reach the primary, or is full; let it reach port {primary.Report.Port} "
                    + $"of {primary.Name}, and check its maxconn";
            case RouteAnswer.Silent:
                return $"HAProxy at {haproxy} finds no primary, or hangs; let it reach the REST API of {primary.Name}, or restart it";
        }
        if (proxy.PoolerPort == 0) return null;
        if (poolers?.Managed.GetValueOrDefault(pooler) is { } role)
            return await new PoolerRehearsal(pooler, isThorough ? haproxy : null, database).WhyNoLoginAsync(role, cancellation);
        return await Route.AskQuietlyAsync(pooler, Limit, cancellation) == RouteAnswer.Answers
            ? null
            : $"PgBouncer at {pooler} does not answer; start it, or open the firewall";
    }
}
