using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>switchover --check</c> shows the result of the primary's logins to its poolers.</summary>
public sealed class SwitchoverPoolerCheckTests
{
    [Theory]
    [InlineData(200, "ready", 0, "ok    node1")]
    [InlineData(200, "unreachable", 0, "note  the pooler p:6432")]
    [InlineData(200, "refused", 1, "pooler.password on node0")]
    // An older agent, and one that does not answer.
    [InlineData(404, "", 0, "ok    node1")]
    [InlineData(0, "", 1, "no    node0")]
    public async Task Only_a_refused_or_unfinished_login_fails_the_check(int status, string state, int exitCode, string lastLine)
    {
        await using FakeApi api = await FakeApi.StartAsync();
        api.Answers["GET /explain"] = (200, """{"now": {}, "takeover": [{"name": "node1", "fit": true, "lag": 0}], "changes": [], "last_id": 1}""");
        api.Answers["GET /poolers"] = (status, status == 200 ? $$"""{"poolers": [{"name": "p:6432", "state": "{{state}}", "reason": "why"}]}""" : "unknown");
        (int code, string output, _) = await api.RunAsync("switchover lab --check");
        Assert.Equal(exitCode, code);
        Assert.Contains(lastLine, output.TrimEnd().Split('\n')[^1], StringComparison.Ordinal);
    }
}
