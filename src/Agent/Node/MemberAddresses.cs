using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// Resolves the members' host names in advance. Standbys first connect to each other in a failover, and the name server
/// may have failed together with the primary.
/// </summary>
internal sealed class MemberAddresses : IDisposable
{
    private const long IntervalMs = 1000;
    private readonly ReplicatedCluster cluster;
    private long nextMs;

    public MemberAddresses(ReplicatedCluster cluster)
    {
        this.cluster = cluster;
        HostLookup.Resolver = PeerResolver.Shared.ResolveAsync;
        cluster.Changed += Prepare;
    }

    public void Dispose() => cluster.Changed -= Prepare;

    private void Prepare()
    {
        if (BootClock.NowMs < nextMs) return;
        nextMs = BootClock.NowMs + IntervalMs;
        foreach (Member member in cluster.Current.State.Members.Values)
        {
            PeerResolver.Shared.Prepare(member.Report.Host);
            if (Uri.TryCreate(member.Report.ApiUrl, UriKind.Absolute, out Uri? api)) PeerResolver.Shared.Prepare(api.IdnHost);
        }
    }
}
