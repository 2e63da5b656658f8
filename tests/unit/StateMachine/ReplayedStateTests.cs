using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Memory;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>What a starting agent reports while it still replays the past of its Raft log.</summary>
public sealed class ReplayedStateTests
{
    [Theory]
    [InlineData(true, "pause.no-start")]
    [InlineData(false, null)]
    public void Pause_is_reported_only_from_a_current_state(bool isCurrent, string? code)
    {
        NodeView view = TestCluster.LedWith("""{"pause":true}""", "a", "b").View(new("b"));
        Assert.Equal(code, NodeFailures.Failure(view.WithStateIsCurrent(isCurrent))?.Code);
    }
}
