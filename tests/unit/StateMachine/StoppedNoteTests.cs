using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>A member whose PostgreSQL stays stopped reports the reason.</summary>
public sealed class StoppedNoteTests
{
    private static readonly PresentData Data = new(TestCluster.Data("b"), TestCluster.SystemIdentifier, new(1), true, true, new(900));

    private static NodeView View(DataView data, bool isPaused) =>
        NodeViews.Of(TestCluster.LedWith(isPaused ? """{"pause": true}""" : "{}", "a", "b").State, new("b"), new ServerStopped(), data);

    [Theory]
    [InlineData(true, "shut down")]
    [InlineData(false, "crashed")]
    public void Server_that_stopped_in_pause_is_reported_with_the_next_step(bool wasClean, string cause)
    {
        PresentData data = Data with { ShutDownCleanly = wasClean };
        string? note = NodeFailures.WhatFails(View(data, isPaused: true));
        Assert.Contains(cause, note, StringComparison.Ordinal);
        Assert.Contains("patroni-raft resume", note, StringComparison.Ordinal);
        Assert.Null(NodeFailures.WhatFails(View(data, isPaused: false)));
    }

    [Fact]
    public void Pause_is_not_reported_while_the_agent_shuts_down() =>
        Assert.Null(NodeFailures.WhatFails(View(Data, isPaused: true).WithShutdownRequested(true)));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Unusable_data_directory_is_reported(bool isPaused) =>
        Assert.Equal("/srv is not mounted", NodeFailures.WhatFails(View(new UnusableData("/srv is not mounted"), isPaused)));
}
