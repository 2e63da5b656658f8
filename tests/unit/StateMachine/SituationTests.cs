using System.Collections.Immutable;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The health, the outlook and the requests that every display shows.</summary>
public sealed class SituationTests
{
    private static readonly NodeName A = new("a"), B = new("b"), C = new("c");
    private static readonly ImmutableArray<VoterHealth> OnlyC = [new("a", false, false), new("b", false, false), new("c", true, false)];

    private readonly TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();

    public SituationTests()
    {
        Report(A, static report => report with { Role = PostgresRole.Primary });
        foreach (NodeName replica in (NodeName[])[B, C])
            Report(replica, static report => report with { ReplicationState = ReplicationState.Streaming, ReceiveLsn = new(1000) });
    }

    private Situation Now => Situations.Of(cluster.State, [], [], cluster.NowMs);

    private HandoverOffer Offer => HandoverOffer.Of(cluster.State, Now);

    [Theory]
    [InlineData(1000, 1000, ClusterHealth.Healthy, "has all reported WAL")]
    [InlineData(5000, 1000, ClusterHealth.Healthy, "so a failover can lose the latest commits")]
    [InlineData(5000, 2000, ClusterHealth.Degraded, "b lacks 4000 bytes")]
    public void Asynchronous_successor_is_behind_only_if_it_lacks_earlier_WAL(ulong written, ulong earlier, ClusterHealth health, string text)
    {
        cluster.Renew(written);
        Situation now = Situations.Of(cluster.State, [], [], cluster.NowMs, inputs: new() { EarlierLeaderLsn = new(earlier) });
        Assert.Equal(health, now.Health);
        Assert.Contains(text, now.Outlook);
    }

    [Fact]
    public void Synchronous_cluster_loses_no_commit_while_it_has_a_standby()
    {
        cluster.Accept(cluster.Sync(0, "b"));
        Assert.Equal((ClusterHealth.Healthy, HandoverKind.Switchover), (Now.Health, Offer.Kind));
        Assert.EndsWith("would lose no acknowledged commit.", Now.Outlook);
        cluster.Accept(cluster.Sync(0));
        Assert.Equal(ClusterHealth.Degraded, Now.Health);
        Assert.EndsWith("can lose commits.", Now.Outlook);
    }

    [Fact]
    public void Absent_replica_degrades_the_cluster()
    {
        cluster.Silence("b");
        Assert.Equal(ClusterHealth.Degraded, Now.Health);
        Assert.StartsWith("b is not reporting. c can take over.", Now.Outlook);
    }

    [Fact]
    public void Lease_is_not_offered_for_revocation_while_a_replica_streams_from_its_holder()
    {
        PauseAndLoseAgent();
        Assert.Equal((ClusterHealth.Critical, null, null), (Now.Health, Now.NextSteps, Offer.Kind));
        Assert.DoesNotContain("writes have stopped", Now.Headline);
    }

    [Fact]
    public void Lost_primary_of_a_pause_is_replaced_after_its_lease_is_revoked()
    {
        cluster.Accept(cluster.Sync(0, "c"));
        PauseAndLoseAgent();
        Report(B, static report => report with { ReplicationState = ReplicationState.None });
        Report(C, static report => report with { CannotReachLeader = true });
        Assert.StartsWith("writes have stopped", Now.Headline);
        Assert.Equal(HandoverKind.Failover, Offer.Kind);
        Assert.Equal<NextStep>(Now.NextSteps!.Value, Offer.Choices);
        Assert.Equal([(NextStepKind.FailoverWithDataLoss, B, A), (NextStepKind.Failover, C, A)],
            Offer.Choices.Select(static step => (step.Kind, step.Member!.Value, step.Revokes!.Value)));
        Assert.Equal([true, false], Offer.Choices.Select(static step => step.Loss.Length > 0));

        cluster.Accept(new PatchConfig("""{"pause":null}""", 0));
        Assert.Equal("patroni-raft raft expire a", Assert.Single(Now.NextSteps!.Value).Command);
    }

    [Fact]
    public void Revoked_lease_of_a_pause_is_followed_by_the_failover()
    {
        PauseAndLoseAgent();
        cluster.Accept(new ExpireLeader(cluster.Lease.Epoch, cluster.Lease.LastRenewalIndex, Force: true));
        Assert.Equal([NextStepKind.Resume, NextStepKind.Failover, NextStepKind.Failover], Now.NextSteps!.Value.Select(static step => step.Kind));
    }

    [Fact]
    public void Leader_of_a_pause_is_in_doubt_as_soon_as_its_renewals_end()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        cluster.Renew(1000, unbounded: true);
        Assert.Equal(ClusterHealth.Degraded, Situations.Of(cluster.State, [], [], cluster.NowMs, leaseAgeMs: 1_000).Health);
        Assert.Equal(ClusterHealth.Critical, Situations.Of(cluster.State, [], [], cluster.NowMs, leaseAgeMs: 8_000).Health);
    }

    [Fact]
    public void Unreachable_leader_of_a_pause_has_stopped_the_writes_also_without_a_quorum()
    {
        PauseAndLoseAgent();
        Assert.Contains("writes have stopped", Situations.Of(cluster.State, [], OnlyC, cluster.NowMs, 60_000).Headline);
    }

    [Fact]
    public void Time_without_a_leader_counts_from_the_last_renewal()
    {
        cluster.Renew(1000);
        cluster.ClockMs += 80_000;
        cluster.Expire();
        Assert.Contains("(for 80", Situations.Of(cluster.State, cluster.State.Events, [], cluster.NowMs).Headline);
    }

    [Fact]
    public void Lossy_step_advises_to_wait_for_a_starting_member()
    {
        cluster.Accept(cluster.Sync(0, "b"));
        cluster.Expire();
        Report(B, static report => report with { State = PostgresState.Starting });
        Assert.Contains("b is starting", Offer.Choices.Single(static step => step.Member == C).Loss);
    }

    [Fact]
    public void Stopped_primary_of_a_pause_is_started_or_replaced_without_a_revocation()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        Report(A, static report => report with { State = PostgresState.Crashed });
        cluster.Silence("c");
        Assert.Equal(["patroni-raft resume", "patroni-raft failover --candidate b"], Now.NextSteps!.Value.Select(static step => step.Command));
    }

    [Fact]
    public void Leader_that_has_not_returned_after_a_start_needs_no_operator()
    {
        cluster.Accept(new PatchConfig("""{"cluster_stopped":true}""", 0));
        cluster.Accept(new RenewLeader(cluster.Lease.Epoch, A, cluster.Lease.TtlMs, true, cluster.Lease.KnownLsn, [])
        { IsParked = true, LastRenewalIndex = cluster.Lease.LastRenewalIndex });
        cluster.Accept(new PatchConfig("""{"cluster_stopped":null}""", 0));
        cluster.Silence("a");
        Assert.Equal((ClusterHealth.Critical, null), (Now.Health, Now.NextSteps));
        Assert.Contains("60 s", Now.Outlook);
    }

    [Fact]
    public void Stopped_cluster_offers_no_leader_change()
    {
        cluster.Accept(new PatchConfig("""{"cluster_stopped":true}""", 0));
        Assert.Equal((ClusterHealth.Critical, null, null), (Now.Health, Now.NextSteps, Offer.Kind));
        Assert.Contains("start-cluster", Now.Outlook);
    }

    [Fact]
    public void Standby_cluster_says_nothing_about_writes_or_commits()
    {
        string Text(ImmutableArray<VoterHealth> voters)
        {
            ClusterState standby = cluster.State with { Following = new(1) { HasBegun = true } };
            Situation now = Situations.Of(standby, [], voters, cluster.NowMs, voters.IsEmpty ? 0 : 60_000);
            return now.Headline + now.Outlook;
        }
        Assert.DoesNotMatch("(?i)writes|commits", Text([]) + Text(OnlyC));
        cluster.Expire();
        Assert.DoesNotMatch("(?i)writes|commits", Text([]) + Text(OnlyC));
    }

    [Theory]
    [InlineData(9_000, false, false)]
    [InlineData(10_000, false, true)]
    [InlineData(10_000, true, false)]
    public void Without_a_quorum_writes_have_stopped_once_the_lease_is_over(long leaseAgeMs, bool mayBeFailsafe, bool hasStopped)
    {
        Situation now = Situations.Of(cluster.State, [], OnlyC, cluster.NowMs, leaseAgeMs, new() { MayBeFailsafe = mayBeFailsafe });
        // This node may only be cut off.
        Assert.Equal(hasStopped, now.Headline.Contains("Writes have stopped, unless the unreachable voters", StringComparison.Ordinal));
        Assert.Equal((ClusterHealth.Critical, null), (now.Health, HandoverOffer.Of(cluster.State, now).Kind));
    }

    private void PauseAndLoseAgent()
    {
        cluster.Accept(new PatchConfig("""{"pause":true}""", 0));
        cluster.Renew(1000, unbounded: true);
        cluster.Silence("a");
    }

    private void Report(NodeName name, Func<MemberReport, MemberReport> change) =>
        cluster.Accept(new TouchMember(name, change(cluster.State.Members[name].Report)));
}
