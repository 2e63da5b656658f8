using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Memory;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The answers to <c>POST /restart</c> and <c>POST /reinitialize</c>.</summary>
public sealed class RequestTrackerTests
{
    private static readonly RequestTracker Cloning = RequestTracker.None.AskClone(fromLeader: true);
    private static readonly RequestTracker Restarting = RequestTracker.None.AskRestart(5_000, null)!;

    [Fact]
    public void A_refusal_is_the_answer_and_ends_the_request()
    {
        RequestTracker clone = Cloning.Refuse("it is fenced", 1), restart = Restarting.Refuse("it is fenced", 1);
        Assert.Equal(new(false, "it is fenced"), clone.CloneAnswer);
        Assert.Equal(new(false, "it is fenced"), restart.RestartAnswer);
        Assert.All([clone, restart], static tracker => Assert.Equal(new RequestObservation(), tracker.Observation));
        Assert.Empty(clone.CloneProblem(1));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("a does not answer")]
    public void The_removal_of_the_old_data_decides_the_answer(string? failure)
    {
        RequestTracker removing = Cloning.Before(new RemoveDataAction(Permits.Remove));
        Assert.Null(removing.CloneAnswer);
        Assert.Equal(failure is null, removing.After(ActionKind.RemoveData, failure, null, 1).CloneAnswer!.Succeeded);
    }

    [Fact]
    public void A_member_that_runs_on_its_old_data_again_reports_the_failure_for_ten_minutes()
    {
        RequestTracker failed = Cloning.Before(new RemoveDataAction(Permits.Remove)).After(ActionKind.RemoveData, "a does not answer", null, 1);
        Assert.True(failed.Observation.IsCloneAsked);
        RequestTracker running = failed.After(ActionKind.StartStandby, null, null, 2);
        Assert.Equal(new RequestObservation(), running.Observation);
        Assert.Contains("a does not answer", running.CloneProblem(600_001));
        Assert.Empty(running.CloneProblem(600_002));
    }

    [Fact]
    public void A_refusal_after_the_answer_is_a_problem_until_the_next_request()
    {
        RequestTracker refused = Cloning.AnswerCloneNow(null, 1).Refuse("the cluster has no leader", 2);
        Assert.True(refused.CloneAnswer!.Succeeded);
        Assert.Contains("the cluster has no leader", refused.CloneProblem(3));
        Assert.Empty(refused.AskClone(fromLeader: false).CloneProblem(3));
    }

    [Fact]
    public void A_reclone_that_waits_behind_a_problem_is_dropped()
    {
        RequestTracker blocked = Cloning.AnswerCloneNow("the disk is full", 1);
        Assert.Equal((false, NodeRequest.None), (blocked.CloneAnswer!.Succeeded, blocked.Observation.Kind));
    }

    [Theory]
    [InlineData(PostgresState.Running, true, true, null, true)]
    [InlineData(PostgresState.Running, true, true, "max_connections was rejected", false)]
    [InlineData(PostgresState.Running, true, false, null, null)]
    [InlineData(PostgresState.Running, false, false, null, false)]
    [InlineData(PostgresState.Stopped, true, false, null, false)]
    public void The_restart_of_a_primary_succeeds_when_it_serves_again(PostgresState state, bool leads, bool isPrimary, string? rejected, bool? succeeds)
    {
        RequestTracker begun = Restarting.Before(new RestartAction(default(Epoch), null));
        Assert.Null(begun.Settle(state, leads, isPrimary, answers: true, "").RestartAnswer);
        RequestTracker settled = begun.After(ActionKind.Restart, null, rejected, 1).Settle(state, leads, isPrimary, answers: true, "");
        Assert.Equal(succeeds, settled.RestartAnswer?.Succeeded);
    }
}
