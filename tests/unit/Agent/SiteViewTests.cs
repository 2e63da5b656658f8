using Patroni.Raft.Agent.Node;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.Values;
using Patroni.Raft.UnitTests.Api;
using Patroni.Raft.UnitTests.StateMachine;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>How far a standby cluster is behind the other site.</summary>
public sealed class SiteViewTests
{
    private static readonly NodeName A = new("a"), B = new("b");

    [Fact]
    public void The_stream_tells_it_or_else_the_other_site_and_only_the_standby_leader_knows()
    {
        TestCluster cluster = TestCluster.Led("a", "b").Upgraded();
        InstanceStatus streams = RecordedCluster.Postgres(1);
        Assert.Null(SiteView.Of(cluster.View(A), streams));
        cluster.Accept(new PatchConfig("""{"standby_cluster":{"host":"far"}}""", 0));
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(2000)));
        ulong here = RecordedCluster.Position.Value;
        streams = streams with { Receiver = streams.Receiver! with { LatestEndLsn = new(here + 100) } };
        Assert.Equal(new SiteView("streaming", new(1), 100), SiteView.Of(cluster.View(A), streams));
        Assert.Null(SiteView.Of(cluster.View(B), streams));
        Assert.Null(SiteView.Of(cluster.View(A), null));

        InstanceStatus cutOff = streams with { Receiver = null };
        NodeView view = cluster.View(A);
        var seen = new RemoteSight(TestCluster.SystemIdentifier, new(3), new(here + 5000), [], true, cluster.Lease.Epoch, view.NowMs - 100);
        Assert.Equal(new SiteView("", new(3), 5000), SiteView.Of(view.WithRemote(seen), cutOff));
        // What it had from the archive since it streamed last counts too.
        Assert.Equal(3000, SiteView.Of(view.WithRemote(seen), cutOff with { ReplayLsn = new(here + 2000) })!.LagBytes);
        var nobody = new SiteView("", TimelineId.Unknown, null);
        Assert.Equal(nobody, SiteView.Of(view, cutOff));
        Assert.Equal(nobody, SiteView.Of(view.WithRemote(seen with { SeenMs = view.NowMs - 60_000 }), cutOff));
        Assert.Equal(nobody, SiteView.Of(view.WithRemote(seen with { SystemIdentifier = 1 }), cutOff));
    }
}
