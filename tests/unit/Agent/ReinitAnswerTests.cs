using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Observations;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>The answer to <c>POST /reinitialize</c> says whether the node has begun the re-clone.</summary>
public sealed class ReinitAnswerTests
{
    private readonly OperatorRequests requests = new();

    [Fact]
    public async Task A_refusal_is_the_answer()
    {
        Task<OperationResult> answer = requests.AskClone(fromLeader: false);
        Assert.False(answer.IsCompleted);
        requests.Refuse("it is fenced");
        Assert.Equal(new(false, "it is fenced"), await answer);
        Assert.False(requests.IsCloning);
        Assert.Empty(requests.CloneProblem);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("a does not answer")]
    public async Task The_removal_of_the_old_data_decides_the_answer(string? failure)
    {
        Task<OperationResult> answer = requests.AskClone(fromLeader: false);
        requests.Began(new RemoveDataAction(Permits.Remove));
        Assert.False(answer.IsCompleted);
        requests.Ended(ActionKind.RemoveData, failure);
        Assert.Equal(failure is null ? OperatorRequests.CloneStarted : new(false, $"reinitialize failed: {failure}"), await answer);
    }

    [Fact]
    public async Task A_refusal_after_the_answer_is_a_problem_until_the_next_request()
    {
        Task<OperationResult> answer = requests.AskClone(fromLeader: false);
        requests.AcceptClone();
        Assert.Equal(OperatorRequests.CloneStarted, await answer);
        requests.Refuse("the cluster has no leader");
        Assert.Contains("the cluster has no leader", requests.CloneProblem);
        _ = requests.AskClone(fromLeader: false);
        Assert.Empty(requests.CloneProblem);
    }
}
