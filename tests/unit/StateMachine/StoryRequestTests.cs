using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary><c>explain</c> names the operator whose request has changed the leader. "a" is the first leader.</summary>
public sealed class StoryRequestTests
{
    private static readonly Requester Ann = new("admin", "ann@desk", "192.0.2.7", "kernel update");
    private static readonly RequestHandover Switch = new(HandoverKind.Switchover, new("a"), new("b"), null, null);
    private readonly TestCluster cluster = TestCluster.Led("a", "b", "c").Upgraded();

    [Fact]
    public void Switchover_names_the_requester_and_the_reason()
    {
        Request(Switch);
        cluster.Release(VacancyReason.Switchover, shutdownLsn: 900, candidate: "b");
        Assert.StartsWith("a switchover from a to b", ElectB().Sentence);
        Assert.Contains("requested by ann@desk (admin) from 192.0.2.7: kernel update\n", StoryText.Render(new(null, [Story])));
    }

    [Fact]
    public void Switchover_of_an_operation_names_that_operation()
    {
        Request(new StartOperation("rolling-restart", "{}", new("restart", 1000), 0, null));
        cluster.Accept(new AdvanceOperation(cluster.State.Operation!.Version, new("switchover", 1000), Switch));
        cluster.Release(VacancyReason.Switchover, shutdownLsn: 900, candidate: "b");
        Assert.Contains("rolling-restart", ElectB().Sentence);
    }

    [Fact]
    public void Failover_that_is_requested_during_the_election_is_named()
    {
        cluster.Expire();
        Request(new RequestHandover(HandoverKind.Failover, null, new("b"), null, null));
        Assert.StartsWith("a failover to b", ElectB().Sentence);
    }

    [Fact]
    public void Fence_of_the_leader_is_named()
    {
        Request(new SetNodeMode(new("a"), NodeMode.Fence, null));
        cluster.Release(VacancyReason.Fenced, shutdownLsn: 900);
        Assert.StartsWith("a was manually fenced", ElectB().Sentence);
    }

    [Fact]
    public void An_earlier_request_is_not_blamed_for_a_crash()
    {
        Request(new StartOperation("rolling-restart", "{}", new("restart", 1000), 0, null));
        Request(new PatchConfig("""{"loop_wait": 2}""", 0));
        cluster.Expire();
        Assert.Null(Story.Requests);
    }

    private LeadershipStory Story => LeadershipStories.Tell(cluster.State.Events)[0];

    private void Request(Command command)
    {
        cluster.By = Ann;
        cluster.Accept(command);
        cluster.By = null;
    }

    private StoryRequest ElectB()
    {
        cluster.Accept(cluster.Stand("b", 1000));
        if (cluster.State.Vacancy is not null) cluster.Close();
        cluster.Promote(2, 1, 1000);
        StoryRequest request = Assert.Single(Story.Requests!.Value);
        Assert.Equal(Ann, request.By);
        return request;
    }
}
