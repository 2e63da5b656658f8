using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;
using static Patroni.Raft.UnitTests.StateMachine.TestCluster;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When a primary that stops need not be waited for: whoever shall lead has its shutdown checkpoint.</summary>
public sealed class HandoverTests
{
    private static readonly NodeName A = new("a");
    private static readonly Lsn Checkpoint = new(5000);

    private static TestCluster Received(ulong b, ulong c)
    {
        TestCluster cluster = Led("a", "b", "c");
        cluster.Accept(new TouchMember(new("b"), Report("b") with { ReceiveLsn = new(b), ReplayLsn = new(1) }));
        cluster.Accept(new TouchMember(new("c"), Report("c") with { ReceiveLsn = new(c), ReplayLsn = new(1) }));
        return cluster;
    }

    [Fact]
    public void Whoever_has_the_record_of_the_shutdown_checkpoint_may_take_over()
    {
        Assert.Null(HandoverRules.WhoHasAll(Received(5000, 4999).State, A, Checkpoint.As<CheckpointStart>()));
        Assert.Equal("c", HandoverRules.WhoHasAll(Received(5000, 5001).State, A, Checkpoint.As<CheckpointStart>())?.Value);
        Assert.Null(HandoverRules.WhoHasAll(Received(5001, 5001).State, A, default));
    }

    [Fact]
    public void A_named_candidate_and_nobody_else_is_waited_for()
    {
        TestCluster cluster = Received(5000, 5001);
        cluster.Accept(new RequestHandover(HandoverKind.Switchover, A, new("b"), null, ""));
        Assert.Null(HandoverRules.WhoHasAll(cluster.State, A, Checkpoint.As<CheckpointStart>()));
        cluster.Accept(new TouchMember(new("b"), Report("b") with { ReceiveLsn = new(6000) }));
        Assert.Equal("b", HandoverRules.WhoHasAll(cluster.State, A, Checkpoint.As<CheckpointStart>())?.Value);
    }

    /// <summary>The candidate's disk was full; nothing else could be asked for until it led.</summary>
    [Fact]
    public void While_nobody_leads_the_newer_failover_counts()
    {
        TestCluster cluster = Led("a", "b", "c").Upgraded();
        static RequestHandover To(string candidate) => new(HandoverKind.Failover, null, new(candidate), null, null);
        cluster.Accept(To("b"));
        cluster.Refuse(OutcomeCode.RequestConflict, To("c"));
        cluster.Expire();
        cluster.Accept(cluster.Decline("b"));
        Assert.Null(cluster.Vacancy.Candidate);
        cluster.Accept(To("c"));
        Assert.Equal("c", cluster.State.Handover?.Candidate?.Value);
        cluster.Accept(cluster.Stand("c", 1000));
        Assert.Equal("c", cluster.State.Leader?.Value);
        Assert.Null(cluster.State.Handover);
    }

    [Theory]
    [InlineData("""{"synchronous_mode":true,"primary_stop_timeout":5}""", "b", 5_000L)]
    [InlineData("""{"synchronous_mode":true,"primary_stop_timeout":5}""", null, null)]
    [InlineData("""{"synchronous_mode":true}""", "b", null)]
    [InlineData("""{"primary_stop_timeout":5}""", "b", null)]
    public void A_primary_is_killed_in_its_stop_only_where_somebody_is_synchronous_with_it(string config, string? synchronous, long? limitMs)
    {
        TestCluster cluster = LedWith(config, "a", "b", "c");
        if (synchronous is not null) cluster.Accept(cluster.Sync(0, synchronous));
        Assert.Equal(limitMs, HandoverRules.StopLimitMs(cluster.State, A));
        Assert.Null(HandoverRules.StopLimitMs(cluster.State, new("b")));
    }

    [Fact]
    public void Who_cannot_take_over_counts_for_nothing()
    {
        TestCluster cluster = Received(5001, 4000);
        cluster.Accept(new TouchMember(new("b"), Report("b") with { ReceiveLsn = new(5001), TagsJson = """{"nofailover":true}""" }));
        Assert.Null(HandoverRules.WhoHasAll(cluster.State, A, Checkpoint.As<CheckpointStart>()));
        cluster = Received(5001, 4000);
        cluster.Accept(cluster.Sync(0, "c"));
        Assert.Null(HandoverRules.WhoHasAll(cluster.State, A, Checkpoint.As<CheckpointStart>()));
        Assert.Null(HandoverRules.WhoHasAll(Received(5001, 5001).State, new("b"), Checkpoint.As<CheckpointStart>()));
    }
}
