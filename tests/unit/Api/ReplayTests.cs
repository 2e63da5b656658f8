using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Commands;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>A restarted agent applies the past of the cluster once more. In these tests, the present is paused.</summary>
public sealed class ReplayTests
{
    private const string Paused = "\"pause\": true";

    [Theory]
    [InlineData("/cluster")]
    [InlineData("/config")]
    [InlineData("/state")]
    public async Task Documents_show_the_present_however_long_the_replay_takes(string path)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        api.Node.Snapshot = PastOf(api);
        Assert.Contains(Paused, (await api.SendAsync("GET", path)).Text);
    }

    [Fact]
    public async Task Agent_that_has_just_started_waits_for_a_Raft_leader()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        NodeSnapshot past = PastOf(api);
        api.Node.Snapshot = Isolated(past, silentMs: 0);
        api.Node.NextSnapshot = past;
        Assert.Contains(Paused, (await api.SendAsync("GET", "/cluster")).Text);
    }

    [Fact]
    public async Task Agent_that_cannot_catch_up_shows_its_state_only_if_it_has_no_group()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        NodeSnapshot past = PastOf(api);
        api.Node.HasQuorum = false;

        api.Node.Snapshot = past;
        var refusal = await api.SendAsync("GET", "/cluster");
        Assert.Equal(503, refusal.Status);
        Assert.Contains("Ask another node.", refusal.Text);
        api.Node.Snapshot = Isolated(past, silentMs: 60_000);
        Assert.Equal(200, (await api.SendAsync("GET", "/cluster")).Status);
    }

    private static NodeSnapshot PastOf(ApiFixture api)
    {
        NodeSnapshot past = api.Node.Snapshot with { IsReplaying = true };
        api.Node.Do(new PatchConfig("""{"pause":true}""", 0));
        return past;
    }

    private static NodeSnapshot Isolated(NodeSnapshot snapshot, long silentMs) =>
        snapshot with { Raft = snapshot.Raft with { LeaderAddress = "" }, GroupSilentMs = silentMs };
}
