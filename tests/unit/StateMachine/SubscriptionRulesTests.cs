using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>When the agent alters subscriptions, and what the log keeps of it.</summary>
public sealed class SubscriptionRulesTests
{
    private static readonly NodeName A = new("a"), B = new("b");

    [Theory]
    [InlineData("""{"synchronous_mode":"quorum","manage_subscriptions":true}""", true)]
    [InlineData("""{"synchronous_mode":true,"manage_subscriptions":true}""", true)]
    [InlineData("""{"synchronous_mode":true}""", false)]
    [InlineData("""{"manage_subscriptions":true}""", false)]
    [InlineData("""{"synchronous_mode":true,"manage_subscriptions":true,"pause":true}""", false)]
    public void Only_a_synchronous_primary_with_the_setting_alters_subscriptions(string settings, bool alters)
    {
        TestCluster cluster = TestCluster.Led("a", "b").Upgraded();
        cluster.Accept(new PatchConfig(settings, 0));

        Assert.Equal((alters, false),
            (SubscriptionRules.AreManagedBy(cluster.State, A), SubscriptionRules.AreManagedBy(cluster.State, B)));
    }

    [Fact]
    public void Setting_needs_its_feature_level() =>
        Assert.Single(DynamicConfiguration.Validate("""{"manage_subscriptions":false}""", FeatureLevels.ProfileLevel - 1));

    [Fact]
    public void Report_of_a_member_becomes_an_event()
    {
        TestCluster cluster = TestCluster.Led("a", "b").Upgraded();

        cluster.Refuse(OutcomeCode.UnknownNode, new ReportSubscription(new("x"), "app", "feed"));
        cluster.Accept(new ReportSubscription(A, "app", "feed"));

        Assert.Equal(new SubscriptionAltered(A, "app", "feed"), Assert.Single(cluster.Last.Events).Event);
    }
}
