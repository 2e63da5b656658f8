using Patroni.Raft.Api.Contracts;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The command line acts on the reply code. It reads the text only if the server sends no code.</summary>
public sealed class ReplyCodeTests
{
    [Theory]
    [InlineData(ReplyCodes.HandoverUnknown, "Any other wording", "result unknown")]
    [InlineData("handover.future", "Switchover status unknown", "failed")]
    [InlineData(null, "Switchover status unknown", "result unknown")]
    [InlineData(null, "Switchover failed: pooler status unknown", "failed")]
    public async Task Code_decides_whether_a_switchover_failed(string? code, string text, string result)
    {
        await using FakeApi api = await FakeApi.StartAsync();
        api.Code = code;
        api.Answers["POST /switchover"] = (503, text);
        (int exit, string output, _) = await api.RunAsync("switchover --candidate node1 --force");
        Assert.Equal(1, exit);
        Assert.Contains($"Switchover {result}, details: 503", output);
    }
}
