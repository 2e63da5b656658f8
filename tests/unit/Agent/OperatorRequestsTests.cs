using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>Each answer reaches the client that asked.</summary>
public sealed class OperatorRequestsTests
{
    private readonly OperatorRequests requests = new();

    [Fact]
    public async Task Clients_that_wait_for_the_same_reclone_share_the_answer()
    {
        Task<OperationResult> first = requests.AskClone(fromLeader: false), second = requests.AskClone(fromLeader: true);
        requests.Change(static known => known.Refuse("it is fenced", 1));
        Assert.All(await Task.WhenAll(first, second), static answer => Assert.Equal(new(false, "it is fenced"), answer));

        Task<OperationResult> later = requests.AskClone(fromLeader: false);
        requests.Change(static known => known);
        Assert.False(later.IsCompleted);
    }

    [Fact]
    public async Task The_end_of_an_answered_restart_does_not_drop_the_next_request()
    {
        Task<OperationResult> first = requests.AskRestart(null, null)!;
        Assert.True(requests.AskRestart(null, null) is null);
        requests.Change(static known => known.Refuse("no leader", 1));
        Assert.False((await first).Succeeded);

        Task<OperationResult> second = requests.AskRestart(null, null)!;
        requests.Forget(first);
        Assert.Equal((NodeRequest.Restart, false), (requests.Tracker.Observation.Kind, second.IsCompleted));
        requests.Forget(second);
        Assert.Equal(NodeRequest.None, requests.Tracker.Observation.Kind);
    }
}
