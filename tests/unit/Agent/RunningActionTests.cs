using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

public sealed class RunningActionTests
{
    [Fact]
    public void An_action_is_cancelled_while_it_runs_and_also_a_moment_later()
    {
        var action = new RunningAction(ActionKind.Clone, null, CancellationToken.None);
        CancellationToken cancellation = action.Token;
        Assert.False(cancellation.IsCancellationRequested);
        action.Cancel();
        Assert.True(cancellation.IsCancellationRequested);
        action.Dispose();
        action.Cancel();
    }
}
