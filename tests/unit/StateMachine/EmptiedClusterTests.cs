using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What <c>explain</c> advises when data directories are empty.</summary>
public sealed class EmptiedClusterTests
{
    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void Remove_is_named_only_if_no_member_may_still_have_data(bool isOneSilent, bool namesRemove)
    {
        TestCluster cluster = TestCluster.Vacated("a", "b", "c");
        if (isOneSilent) cluster.Silence("a");
        foreach (string name in cluster.State.Members.Keys.Skip(isOneSilent ? 1 : 0).Select(static member => member.Value))
        {
            cluster.Accept(new TouchMember(new(name), new()));
            cluster.Accept(cluster.Decline(name, "the data directory is empty"));
        }

        Situation now = Situations.Of(cluster.State, cluster.State.Events, [], cluster.NowMs);

        Assert.Equal(namesRemove, now.Reasons.Any(static reason => reason.Contains("patroni-raft remove", StringComparison.Ordinal)));
    }
}
