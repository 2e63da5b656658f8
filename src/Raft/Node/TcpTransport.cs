using System.Net;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <summary>DotNext.Net.Cluster on handshaken connections.</summary>
internal sealed class TcpTransport() : RaftTransport("tcp")
{
    internal override ConnectionPurpose Purpose => ConnectionPurpose.Consensus;

    internal override ConsensusRun Create(ConsensusSetup setup)
    {
        var options = setup.Options;
        var feed = new Feed(setup.Store, setup.Plan);
        var log = setup.OpenLog(ClusterMemberId.FromEndPoint(options.SelfEndPoint));
        var cluster = new RaftCluster(new RaftCluster.CustomTransportConfiguration(options.BindEndPoint, setup.Listener.For(Purpose), setup.Dialer)
        {
            PublicEndPoint = options.SelfEndPoint,
            ConfigurationStorage = feed,
            ColdStart = false,
            Standby = setup.Plan.VotesOnly,
            LowerElectionTimeout = (int)setup.ShortestSilence.TotalMilliseconds,
            UpperElectionTimeout = (int)setup.LongestSilence.TotalMilliseconds,
            RequestTimeout = setup.RequestTimeout,
            ConnectTimeout = setup.ConnectTimeout,
            HeartbeatThreshold = setup.HeartbeatThreshold,
            WarmupRounds = ConsensusSetup.WarmupRounds,
            LoggerFactory = setup.Loggers,
        })
        {
            AuditTrail = log,
        };
        return new Run(cluster, log, feed);
    }

    private sealed class Feed(LogStore store, ElectionPlan plan) : ConfigurationFeed<EndPoint>(store, plan)
    {
        protected override IClusterConfiguration<EndPoint> View(GroupConfiguration configuration) => configuration;
    }

    private sealed class Run(RaftCluster cluster, DurableLog log, Feed feed) : ConsensusRun(cluster, log, feed.Plan.VotesOnly)
    {
        public override Task<bool> AddMemberAsync(EndPoint address, CancellationToken cancellation) => cluster.AddMemberAsync(address, cancellation);

        public override Task<bool> RemoveMemberAsync(EndPoint address, CancellationToken cancellation) => cluster.RemoveMemberAsync(address, cancellation);

        public override EndPoint AddressOf(EndPoint member) => member;

        protected override Task StartCoreAsync(CancellationToken cancellation) => cluster.StartAsync(cancellation);

        protected override Task StopCoreAsync(CancellationToken cancellation) => cluster.StopAsync(cancellation);

        protected override async ValueTask DisposeCoreAsync()
        {
            await cluster.DisposeAsync();
            feed.Dispose();
        }
    }
}
