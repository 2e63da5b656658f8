using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Dispatch;
using Patroni.Raft.Cli.Parsing;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>A command changes only the member that it names, and only in the situation that it has shown.</summary>
public sealed class ConfirmationTests
{
    private const string Leader = "\"name\": \"node0\", \"role\": \"leader\"", Replica = "\"name\": \"node1\", \"role\": \"replica\"";

    [Theory]
    [InlineData("restart lab node1 --scheduled now --pg-version 99.0", "y")]
    [InlineData("reinit lab node2", "y")]
    [InlineData("reload lab --role replica", "y")]
    [InlineData("fence node1", "y")]
    [InlineData("failover --candidate node1", "y")]
    [InlineData("switchover --leader node0 --candidate node1 --scheduled now", "y")]
    [InlineData("stop-cluster", "y")]
    [InlineData("archive --discard", "y")]
    [InlineData("backup expire --keep 1", "y")]
    [InlineData("raft expire node0", "y")]
    [InlineData("remove lab", "lab\nYes I am aware\nnode0")]
    public async Task Answer_after_a_change_of_the_leader_sends_nothing(string command, string answers)
    {
        await using var api = await FakeApi.StartAsync();
        api.Answers["GET /state"] = (200, "{}");
        api.Answers["GET /archive"] = (200, """{"tracked": true, "unarchived": []}""");
        using StringWriter printed = new();
        using LateReader input = new(answers + "\n", () => SwitchOver(api));
        int code = await CommandLine.RunAsync(
            [.. command.Split(' '), "-d", api.Url], new Terminal(input, printed, printed, interactive: false), ProgramName.Product);
        Assert.Empty(api.Requests);
        Assert.Contains("node1 has the role leader", printed.ToString());
        Assert.Equal(1, code);
    }

    [Fact]
    public async Task Restart_of_the_replicas_skips_one_that_has_become_the_leader()
    {
        await using var api = await FakeApi.StartAsync();
        api.Answers["POST /restart"] = (200, "restarted successfully");
        api.Answered = request =>
        {
            if (request == "POST /restart") SwitchOver(api, "node2");
        };
        Assert.Equal(1, (await api.RunAsync("restart lab --role replica --force")).Code);
        Assert.Single(api.Requests);
    }

    [Theory]
    [InlineData("restart lab node1 --force")]
    [InlineData("reinit lab node1 --force")]
    public async Task Agent_that_ignores_the_names_gets_no_request_for_another_member(string command)
    {
        await using var api = await FakeApi.StartAsync();
        api.IsEveryMember = false;
        Assert.Contains("has reached node0", (await api.RunAsync(command)).Output);
        Assert.Empty(api.Requests);
    }

    private static void SwitchOver(FakeApi api, string to = "node1") => api.Answers["GET /cluster"] = (200, api.Answers["GET /cluster"].Body
        .Replace(Leader, Leader.Replace("leader", "replica"))
        .Replace(Replica.Replace("node1", to), Leader.Replace("node0", to)));

    /// <summary>An operator who answers only after something has happened.</summary>
    private sealed class LateReader(string text, Action meanwhile) : StringReader(text)
    {
        public override string? ReadLine()
        {
            meanwhile();
            return base.ReadLine();
        }
    }
}
