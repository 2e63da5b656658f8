using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Lease;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What is found running is armed when it is the cluster's and may commit: without a lease it is fenced then, and no quorum is asked.</summary>
public sealed class ArmingTests
{
    private static readonly NodeName Self = new("a"), Other = new("b");
    private static readonly PrimaryServer Primary = new(new(1), new(500), new(1), new(400), []);
    private static readonly StandbyServer Standby = new(new(1), new(500), new(500), null, false, []);
    private static readonly PresentData Ours = new(new(1), TestCluster.SystemIdentifier, new(1), false, false, new(500));
    private static readonly PresentData Foreign = Ours with { SystemIdentifier = 77 };

    /// <summary>An agent that has just started without hearing of the group, and has nothing of the log.</summary>
    private static ArmingView Started(ServerView server, bool isManaged) => new()
    {
        Self = Self,
        State = ClusterState.Empty,
        StateIsCurrent = false,
        Data = Ours,
        IsManaged = isManaged,
        Server = server,
    };

    [Fact]
    public void A_fence_disarms_only_when_nothing_is_left_and_no_action_could_start_PostgreSQL_after_it()
    {
        Assert.True(Arming.EndsWithFence(isNothingLeft: true, null));
        Assert.False(Arming.EndsWithFence(isNothingLeft: false, null));
        Assert.All(Enum.GetValues<ActionKind>(), static action => Assert.False(Arming.EndsWithFence(isNothingLeft: true, action)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_primary_of_the_major_version_that_is_not_in_effect_stays_managed_and_is_armed(bool isRolledBack)
    {
        var upgrade = new MajorUpgrade(1, 15, 17, 1, 2, new(new(1), new(9)), new(9), [], null, null, "{}") { IsRolledBack = isRolledBack };
        ClusterState state = ClusterState.Empty with { SystemIdentifier = isRolledBack ? 1ul : 2ul, Upgrade = upgrade };
        PresentData other = Ours with { SystemIdentifier = upgrade.OtherSystem };
        Assert.Equal(ManagedMark.Write, Arming.MarkOf(Self, state, true, null, other));
        Assert.Equal(ArmingChange.Arm, Arming.Decide(Started(Primary, true) with { State = state, StateIsCurrent = true, Data = other }));
        Assert.Equal(ManagedMark.Remove, Arming.MarkOf(Self, state, true, null, Foreign));
    }

    [Fact]
    public void A_managed_primary_without_a_provable_lease_is_armed_and_fenced_without_a_quorum()
    {
        ArmingView started = Started(Primary, isManaged: true);
        Assert.Equal(ArmingChange.Arm, Arming.Decide(started));
        Decision decision = NodeDecisions.Decide(NodeViews.Of(started.State, Self, Primary, Ours, 1000)
            .WithStateIsCurrent(false)
            .WithIsManaged(true)
            .WithMayBeWritable(true));
        Assert.IsType<Fence>(Assert.Single(decision.Effects));
    }

    [Fact]
    public void Without_a_group_a_managed_primary_runs_as_long_as_a_lease_is_proven()
    {
        ArmingView started = Started(Primary, isManaged: true);
        Assert.True(Arming.IsStray(started, 1000));
        Assert.False(Arming.IsStray(started with { IsManaged = false }, 1000));
        Assert.False(Arming.IsStray(started with { Server = Standby }, 1000));
        ArmingView leased = started with { Lease = new(new(1, 5), 2000, false) };
        Assert.False(Arming.IsStray(leased, 1000));
        Assert.True(Arming.IsStray(leased, 2000));
    }

    [Fact]
    public void What_was_never_adopted_is_left_alone()
    {
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(Primary, isManaged: false)));
        Assert.Equal(ArmingChange.Disarm, Arming.Decide(Started(Primary, isManaged: false) with { StateIsCurrent = true }));
        TestCluster cluster = TestCluster.Led("b", "a");
        Assert.Equal(ArmingChange.Disarm,
            Arming.Decide(Started(Primary, isManaged: false) with { StateIsCurrent = true, State = cluster.State, Data = Foreign }));
    }

    [Fact]
    public void What_the_log_said_once_of_whose_the_data_are_is_enough()
    {
        TestCluster cluster = TestCluster.Led("b", "a");
        Assert.Equal(ArmingChange.Arm, Arming.Decide(Started(Primary, isManaged: false) with { State = cluster.State }));
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(Primary, isManaged: false) with { State = cluster.State, Data = Foreign }));
    }

    [Fact]
    public void Pause_is_believed_of_a_log_that_is_current_and_of_a_lease_without_end_only()
    {
        TestCluster cluster = TestCluster.LedWith("""{"pause":true}""", "b", "a");
        ArmingView byHand = Started(Primary, isManaged: true) with { State = cluster.State, StateIsCurrent = true };
        Assert.Equal(ArmingChange.Keep, Arming.Decide(byHand));
        Assert.Equal(ArmingChange.Arm, Arming.Decide(byHand with { StateIsCurrent = false }));
        // The holder's: armed as well, and what its lease permits is not fenced.
        var held = new HeldLease(cluster.Lease.Epoch, 0, true);
        NodeView holder = cluster.View(Other, Primary, Ours)
            .WithNowMs(1_000_000)
            .WithStateIsCurrent(false)
            .WithLease(held)
            .WithIsManaged(true)
            .WithMayBeWritable(true)
            .WithReport(new());
        Assert.DoesNotContain(NodeDecisions.Decide(holder).Effects, effect => effect is Fence);
        Assert.Contains(NodeDecisions.Decide(holder.WithLease(null)).Effects, effect => effect is Fence);
    }

    [Fact]
    public void One_that_does_not_answer_is_what_its_files_say()
    {
        var silent = new ServerUnresponsive(0);
        Assert.Equal(ArmingChange.Arm, Arming.Decide(Started(silent, isManaged: true)));
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(silent, isManaged: true) with { Data = Ours with { IsStandby = true } }));
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(silent, isManaged: false)));
        Assert.Equal(ArmingChange.Arm, Arming.Decide(Started(silent, isManaged: false) with { Data = new UnfinishedData(UnfinishedWork.Rewind) }));
        // What still starts accepts nothing: it is looked at again.
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(new ServerStarting(0), isManaged: true)));
        // What is shutting down was up, and who was connected may still commit.
        Assert.Equal(ArmingChange.Arm, Arming.Decide(Started(new ServerStarting(0) { IsStopping = true }, isManaged: true)));
    }

    [Fact]
    public void What_is_stopped_or_a_standby_is_disarmed_unless_it_is_being_promoted()
    {
        Assert.Equal(ArmingChange.Disarm, Arming.Decide(Started(new ServerStopped(), isManaged: true)));
        Assert.Equal(ArmingChange.Keep, Arming.Decide(Started(new ServerRemnants(2), isManaged: true)));
        ArmingView standby = Started(Standby, isManaged: true);
        Assert.Equal(ArmingChange.Disarm, Arming.Decide(standby));
        Assert.Equal(ArmingChange.Keep, Arming.Decide(standby with { PromotionOrdered = true }));
        var held = new HeldLease(new(1, 5), 10_000, false);
        Assert.Equal(ArmingChange.Keep, Arming.Decide(standby with { Lease = held, Mark = new(new(1, 5), new(1)) }));
        Assert.Equal(ArmingChange.Disarm, Arming.Decide(standby with { Lease = held, Mark = new(new(1, 4), new(1)) }));
    }

    /// <summary>Agent, guard and lease file were lost while a standby was promoted. The next agent knows of no lease, and needs no quorum to end it.</summary>
    [Fact]
    public void A_promotion_that_outlives_all_who_knew_until_when_is_fenced_as_soon_as_it_ends()
    {
        ArmingView promoted = Started(Standby, isManaged: true) with { Mark = new(new(1, 5), new(1)), Data = Ours with { IsStandby = true } };
        Assert.False(Arming.IsStray(promoted, 1000));
        Assert.True(Arming.IsStray(promoted with { Server = Primary with { Timeline = new(2) } }, 1000));
    }

    [Fact]
    public void The_directory_is_marked_before_an_adoption_is_proposed_and_once_the_log_knows_its_data_and_never_by_a_look_alone()
    {
        Assert.Equal(ManagedMark.Keep, Arming.MarkOf(Self, ClusterState.Empty, false, null, Ours));
        TestCluster cluster = TestCluster.Registered("a", "b");
        Assert.Equal(ManagedMark.Remove, Arming.MarkOf(Self, cluster.State, true, null, Ours));
        long claim = cluster.Accept(new ClaimInitialization(Self, 0, true, 2, 30_000)).Index;
        Assert.Equal(ManagedMark.Write, Arming.MarkOf(Self, cluster.State, true, null, Ours));
        Assert.Equal(ManagedMark.Remove, Arming.MarkOf(Other, cluster.State, true, null, Ours));
        cluster.Accept(new CompleteInitialization(claim, Self, TestCluster.SystemIdentifier, true, "{}"));
        Assert.Equal(ManagedMark.Write, Arming.MarkOf(Other, cluster.State, true, null, Ours));
        Assert.Equal(ManagedMark.Remove, Arming.MarkOf(Other, cluster.State, true, null, Foreign));
        Assert.Equal(ManagedMark.Keep, Arming.MarkOf(Self, cluster.State, true, null, new NoData()));
    }
}
