using System.Diagnostics;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Http;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Http;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Http;

/// <summary>
/// DotNext.AspNetCore.Cluster: the consensus as HTTP/1.1 requests, served by Kestrel. Its connections come from the Raft port like all others, authenticated
/// and handshaken. HTTP/2 is not used: a peer that was stopped and continued is heard again only seconds later.
/// </summary>
public sealed class HttpTransport : RaftTransport
{
    private HttpTransport()
        : base("http")
    {
    }

    /// <summary>The one there is; it holds nothing.</summary>
    public static RaftTransport Instance { get; } = new HttpTransport();

    internal override bool BeginsWithHttp => true;

    internal override ConnectionPurpose Purpose => ConnectionPurpose.Http;

    internal override ConsensusRun Create(ConsensusSetup setup)
    {
        var self = MemberUri.Of(setup.Options.SelfEndPoint);
        var log = setup.OpenLog(ClusterMemberId.FromEndPoint(self));
        var feed = new UriFeed(setup.Store, setup.Plan);
        var services = new ServiceCollection();
        services.AddOptions();
        services.AddMetrics();
        services.AddSingleton<ILoggerFactory>(new LibraryLoggers(setup.Loggers));
        services.AddSingleton(static _ => new DiagnosticListener("Patroni.Raft.Raft.Http"));
        services.AddSingleton<IPersistentState>(log);
        services.AddSingleton<IClusterConfigurationStorage<UriEndPoint>>(feed);
        services.AddSingleton<IHttpMessageHandlerFactory>(new PeerHandlers(setup.Dialer, setup.ConnectTimeout));
        services.ConfigureLocalNode(member => Configure(member, self, setup));
        return new HttpRun(services.BuildServiceProvider(), log, feed, setup.Options.BindEndPoint, setup.Listener.For(Purpose), setup.RequestTimeout);
    }

    private static void Configure(HttpClusterMemberConfiguration member, UriEndPoint self, ConsensusSetup setup)
    {
        member.PublicEndPoint = self.Uri;
        member.ColdStart = false;
        member.Standby = setup.Plan.VotesOnly;
        member.LowerElectionTimeout = (int)setup.ShortestSilence.TotalMilliseconds;
        member.UpperElectionTimeout = (int)setup.LongestSilence.TotalMilliseconds;
        member.RpcTimeout = setup.RequestTimeout;
        member.RequestTimeout = setup.RequestTimeout;
        member.HeartbeatThreshold = setup.HeartbeatThreshold;
        member.WarmupRounds = ConsensusSetup.WarmupRounds;
        member.ProtocolVersion = HttpProtocolVersion.Http1;
        member.ProtocolVersionPolicy = HttpVersionPolicy.RequestVersionExact;
    }
}
