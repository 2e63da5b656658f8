using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>raft status</c> lists non-voters and does not count them.</summary>
public sealed class NonVoterOutputTests
{
    [Fact]
    public void Responding_non_voters_do_not_make_a_quorum()
    {
        var status = new AgentStatus(Role: "follower");
        SurveyedVoter Node(string name, bool responds) => new(name, $"{name}:7008", null, true, responds ? status : null);
        var survey = new GroupSurvey([Node("a", true), Node("b", false), Node("c", false)], null) { NonVoters = [Node("d", true), Node("e", true)] };
        SettingMap json = SettingJson.ParseObject(RaftStatusTable.Render(survey, null, "json"), new List<ConfigurationProblem>())!;
        Assert.Equal((3, 1, 2), (SettingReader.Integer(json["voters"]), SettingReader.Integer(json["answering"]), ((SettingList)json["non_voters"]!).Items.Length));
        Assert.Contains("d\td:7008\tNon-voter", RaftStatusTable.Render(survey, null, "tsv"), StringComparison.Ordinal);
    }
}
