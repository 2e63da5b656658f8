using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A replica that stops over a bad record is known by what it does, and nothing else is taken for it.</summary>
public sealed class ReplayWatchTests
{
    private static readonly NodeName A = new("a"), B = new("b");
    private static readonly PresentData Data = new(TestCluster.Data("b"), TestCluster.SystemIdentifier, new(1), true, false, new(1000));
    private const ulong LeaderLsn = 1_000_000;

    private static TestCluster Healthy()
    {
        TestCluster cluster = TestCluster.Led("a", "b");
        cluster.Accept(new TouchMember(A, TestCluster.Report("a") with { Role = PostgresRole.Primary }));
        cluster.Renew(LeaderLsn);
        return cluster;
    }

    private static StandbyServer Stuck(ulong receive = LeaderLsn, ulong replay = 5000, ulong length = 24) =>
        new(new(1), new(receive), new(replay), A, false, []) { Refused = new(receive), NextRecordEnd = new(replay + length) };

    /// <summary>Looks every five seconds.</summary>
    private static ReplayWatch Looks(ClusterState state, int count, Func<int, StandbyServer> look, long everyMs = 5_000)
    {
        ReplayWatch watch = ReplayWatch.None;
        for (int i = 0; i < count; i++) watch = watch.Observe(B, state, Data, look(i), 1_000 + (i * everyMs));
        return watch;
    }

    [Fact]
    public void Wal_that_is_there_and_refused_again_and_again_is_a_bad_record()
    {
        ClusterState state = Healthy().State;
        ReplayWatch watch = Looks(state, 20, static _ => Stuck());
        Assert.Contains("0/1388", watch.Reason);
        // And so it stays while it is stopped to be cloned, until other data are there.
        watch = watch.Observe(B, state, Data, new ServerStopped(), 200_000);
        Assert.NotNull(watch.Reason);
        Assert.Null(watch.Observe(B, state, new NoData(), new ServerStopped(), 201_000).Reason);
        Assert.Null(watch.Observe(B, state, Data with { Incarnation = new(9) }, new ServerStopped(), 201_000).Reason);
    }

    [Fact]
    public void Quickly_is_not_enough_and_seldom_is_not_enough()
    {
        ClusterState state = Healthy().State;
        Assert.Null(Looks(state, 10_000, static _ => Stuck(), everyMs: 5).Reason);
        Assert.Null(Looks(state, 1000, static i => i % 1000 < ReplayWatch.EnoughRefusals - 1 ? Stuck() : Stuck() with { Refused = null }).Reason);
    }

    [Fact]
    public void Replay_that_goes_on_begins_the_count_anew() =>
        Assert.Null(Looks(Healthy().State, 1000, static i => Stuck(replay: 5000 + ((ulong)i / 5))).Reason);

    [Fact]
    public void What_may_be_half_a_record_proves_nothing()
    {
        ClusterState state = Healthy().State;
        Assert.Null(Looks(state, 1000, static _ => Stuck(length: 1 << 30)).Reason);
        Assert.Null(Looks(state, 1000, static _ => Stuck(receive: 5000 + 262_143, length: 262_144)).Reason);
        Assert.Null(Looks(state, 1000, static _ => Stuck() with { NextRecordEnd = null }).Reason);
        Assert.NotNull(Looks(state, 1000, static _ => Stuck(receive: 5000 + 262_144, length: 262_144)).Reason);
        Assert.NotNull(Looks(state, 1000, static _ => Stuck(replay: LeaderLsn - 24)).Reason);
    }

    /// <summary>There the leader too may have half a record at the end of its WAL: the line to the other site breaks anywhere.</summary>
    [Fact]
    public void In_a_standby_cluster_only_more_than_a_record_is_proof()
    {
        TestCluster cluster = Following();
        ReplayWatch watch = Looks(cluster.State, 20, static _ => Stuck());
        Assert.NotNull(watch.Reason);
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck(replay: LeaderLsn - 24, length: 25)).Reason);
        // Nobody is cloned for it there: with the verdict one that has stopped would never be started again.
        Assert.Null(watch.Observe(B, cluster.State, Data, new ServerStopped(), 200_000).Reason);
    }

    /// <summary>Where nobody answers, or turns it away, the last record may be half and not bad.</summary>
    [Fact]
    public void The_leader_of_a_standby_cluster_is_judged_as_long_as_the_other_site_answers()
    {
        TestCluster cluster = Following();
        ReplayWatch Judged(Func<long, RemoteSight?> asked, string slotProblem = "")
        {
            ReplayWatch watch = ReplayWatch.None;
            StandbyServer stuck = Stuck() with { Upstream = RemotePrimary.Name, SlotProblem = slotProblem };
            for (long now = 100_000; now < 400_000; now += 5_000) watch = watch.Observe(A, cluster.State, Data, stuck, now, asked(now));
            return watch;
        }
        RemoteSight Seen(long atMs) => new(TestCluster.SystemIdentifier, new(1), new(LeaderLsn + 5), [], true, cluster.Lease.Epoch, atMs);
        Assert.Contains("0/1388", Judged(now => Seen(now - 10)).Reason);
        Assert.Null(Judged(static _ => null).Reason);
        Assert.Null(Judged(_ => Seen(99_000)).Reason);
        Assert.Null(Judged(now => Seen(now - 10), "replication slot second does not exist").Reason);
    }

    /// <summary>Led by a, which follows another site.</summary>
    private static TestCluster Following()
    {
        TestCluster cluster = Healthy().Upgraded();
        cluster.Accept(new PatchConfig("""{"standby_cluster":{"host":"far"}}""", 0));
        cluster.Accept(new FollowRemote(cluster.Lease.Epoch, A, cluster.State.Following!.RequestIndex, new(1), new(LeaderLsn)));
        cluster.Renew(LeaderLsn);
        cluster.Accept(new ReportStandbyLeader(cluster.Lease.Epoch, A, new(1), []));
        cluster.Accept(new TouchMember(A, cluster.State.Members[A].Report with { Role = PostgresRole.StandbyLeader }));
        return cluster;
    }

    [Fact]
    public void No_verdict_without_a_healthy_leader_that_is_ahead()
    {
        TestCluster cluster = Healthy();
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck() with { ReplayLsn = new(LeaderLsn) }).Reason);
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck() with { Upstream = null }).Reason);
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck() with { Timeline = new(2) }).Reason);
        cluster.Accept(new TouchMember(A, TestCluster.Report("a") with { Role = PostgresRole.Primary, State = PostgresState.Starting }));
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck()).Reason);
        cluster = Healthy();
        cluster.Silence("a");
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck()).Reason);
        cluster = Healthy();
        cluster.Expire();
        Assert.Null(Looks(cluster.State, 1000, static _ => Stuck()).Reason);
    }

    [Fact]
    public void A_replica_that_streams_or_waits_is_left_alone() =>
        Assert.Null(Looks(Healthy().State, 1000, static _ => Stuck() with { Refused = null }).Reason);
}
