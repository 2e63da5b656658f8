using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Poolers;
using Patroni.Raft.Postgres;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Tls;

namespace Patroni.Raft.Agent.Rehearsals;

/// <summary>
/// Every member checks that its pg_hba.conf trusts no proxy, and every voter tries its login at the poolers. The leader also
/// checks what each proxy really runs.
/// </summary>
internal static class ProxyRehearsal
{
    public static async Task<IEnumerable<RehearsalFailure?>> RunAsync(
        PoolerKeeper poolers, NodeConfiguration node, PostgresSettings settings, ClusterState state,
        CancellationToken cancellation)
    {
        string[] addresses = [.. (state.Proxies ?? []).Select(static proxy => proxy.Address)];
        RehearsalFailure? trust = await ProxyTrust.FindAsync(settings, state, addresses, cancellation);
        if (state.IsNonVoter(node.Name)) return [trust];

        Task<PoolerCheck[]> logins = poolers.CheckAsync();
        RehearsalFailure?[] found = [];
        if (state.Leader == node.Name && state.Proxies is { } proxies)
        {
            TlsState? tls = new TlsDirectory(node.Raft.DataDirectory).Read();
            found = await Task.WhenAll(proxies.Select(proxy => CheckAsync(proxy, tls, state, cancellation)));
        }
        return [trust, .. found, .. (await logins).Select(Judge)];
    }

    private static RehearsalFailure? Judge(PoolerCheck login) => login switch
    {
        { State: PoolerState.Ready } => null,
        { State: PoolerState.Refused, IsTimeout: false } => new(ProblemCodes.PoolerLogin,
            $"{login.Reason}; correct the section 'pooler', or {ProxyRules.Repair}"),
        _ => RehearsalFailure.NotChecked(ProblemCodes.PoolerLogin,
            $"the pooler {login.Name} does not answer, so a switchover could not pause its clients; start PgBouncer, or open the firewall"),
    };

    private static async Task<RehearsalFailure?> CheckAsync(ProxyHost proxy, TlsState? tls, ClusterState state, CancellationToken cancellation)
    {
        RehearsalFailure Outdated(string cause) => new(ProblemCodes.ProxyOutdated, $"the proxy at {proxy.Address} {cause}; {ProxyRules.AwaitUpdate}");

        if (tls is not null && !proxy.Authorities.Contains(ProxyRules.DigestOf((tls.Next ?? tls.Signer).Certificate)))
            return Outdated("lacks the new CA");
        if (tls is not null && proxy.PoolerPort != 0 && proxy.Authorities[0] != ProxyRules.DigestOf(tls.Signer.Certificate))
            return Outdated("has a certificate from the former CA");

        (ProxyStatus? status, string failure) = await ProxyStatus.ReadAsync(new(proxy.Address, proxy.StatusPort), cancellation);
        if (status is null)
        {
            return RehearsalFailure.NotChecked(ProblemCodes.ProxyOutdated, $"the proxy at {proxy.Address} does not answer on port "
                + $"{proxy.StatusPort} ({failure}); start HAProxy, open the firewall, or run 'patroni-raft proxy remove {proxy.Address}'");
        }
        return status.Version != proxy.Version() ? Outdated("runs another configuration than the registered one")
            : status.HasPrimary || state.IsStandbyCluster ? null
            : Outdated("finds no primary; let it reach the REST API of the members");
    }
}
