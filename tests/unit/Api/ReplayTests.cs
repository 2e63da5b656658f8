using Patroni.Raft.Agent.Node;
using Patroni.Raft.StateMachine.Commands;
using Xunit;

namespace Patroni.Raft.UnitTests.Api;

/// <summary>A restarted agent applies the past of the cluster once more.</summary>
public sealed class ReplayTests
{
    [Theory]
    [InlineData("/cluster")]
    [InlineData("/config")]
    [InlineData("/state")]
    public async Task Documents_of_the_cluster_wait_for_the_end_of_the_replay(string path)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        NodeSnapshot past = api.Node.Snapshot with { IsReplaying = true };
        api.Node.Do(new PatchConfig("""{"pause":true}""", 0));
        NodeSnapshot present = api.Node.Snapshot;

        api.Node.Snapshot = past;
        api.Node.NextSnapshot = present;
        Assert.Contains("\"pause\": true", (await api.SendAsync("GET", path)).Text);
    }
}
