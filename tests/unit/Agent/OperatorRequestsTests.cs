using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>What an operator asked of a node, until it is answered.</summary>
public sealed class OperatorRequestsTests
{
    [Fact]
    public void A_member_whose_data_could_not_be_removed_can_be_asked_again_to_clone_anew()
    {
        var requests = new OperatorRequests();
        requests.AskClone(fromLeader: true);
        requests.Began(new RemoveDataAction(Permits.Remove));
        requests.Ended(ActionKind.RemoveData, "a does not answer");
        Assert.True(requests.IsCloning);
        requests.Ended(ActionKind.StartStandby, null);
        Assert.False(requests.IsCloning);
        Assert.False(requests.CloneFromLeader);
    }
}
