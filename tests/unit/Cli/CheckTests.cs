using System.Text;
using System.Text.RegularExpressions;
using Patroni.Raft.Cli.Checks;
using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary><c>check</c> against the answers that the API really gives; Golden/screens/checks.txt has what monitoring systems read.</summary>
public sealed partial class CheckTests
{
    private static async Task<string> AllAsync(ApiFixture api)
    {
        var text = new StringBuilder();
        foreach (ClusterCheck check in ClusterChecks.All)
        {
            (int code, string output, _) = await FakeApi.RunAsync(["check", check.Name], url: $"http://127.0.0.1:{api.Host.Port}");
            text.Append($"{code} {output.Replace($"127.0.0.1:{api.Host.Port}", "api")}");
        }
        return Ages().Replace(text.ToString(), "for (long)");
    }

    [Fact]
    public async Task All_of_them_in_good_and_in_bad_times()
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        string text = "# whole\n" + await AllAsync(api);
        api.Node.Do(new TouchMember(new("node1"), RecordedCluster.Report(1) with { ReplayLsn = new(1), ReceiveLsn = new(2) }));
        api.Node.Do(new ExpireMember(new("node2"), api.Node.Cluster.State.Members[new("node2")].LastTouchIndex));
        api.Node.Do(new PatchConfig("""{"pause": true}""", 0));
        text += "# paused, node1 far behind, node2 gone\n" + await AllAsync(api);
        api.Node.Do(new PatchConfig("""{"pause": false}""", 0));
        api.Node.Cluster.ClockMs += 20_000;
        api.Node.Do(new ExpireLeader(api.Node.Cluster.Lease.Epoch, api.Node.Cluster.Lease.LastRenewalIndex, false, new("node2")));
        text += "# nobody leads\n" + await AllAsync(api);
        RepositoryFiles.MustBe("tests/unit/Cli/Golden/screens/checks.txt", text);
    }

    [Theory]
    [InlineData("cluster_has_replica --warning 3:", 1)]
    [InlineData("cluster_has_replica --critical 3:", 2)]
    [InlineData("cluster_has_replica -w @2 --critical ~:", 1)]
    [InlineData("hot_standby_delay --critical 0 --member node1", 0)]
    [InlineData("hot_standby_delay --member node9", 3)]
    [InlineData("cluster_has_leader --member node1", 3)]
    [InlineData("cluster_has_leader --warning x", 3)]
    [InlineData("cluster_has_leder", 3)]
    [InlineData("cluster_has_leader --bogus", 3)]
    [InlineData("", 3)]
    public async Task Thresholds_and_mistakes(string arguments, int expected)
    {
        await using ApiFixture api = await ApiFixture.StartAsync();
        (int code, string output,
            string error) = await FakeApi.RunAsync(["check", .. arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries)],
                url: $"http://127.0.0.1:{api.Host.Port}");
        Assert.Equal((expected, ""), (code, error));
        Assert.Contains(((CheckStatus)expected).ToString().ToUpperInvariant() + " - ", output);
    }

    [Fact]
    public async Task Nobody_who_answers_is_unknown_and_only_for_the_node_itself_an_alarm()
    {
        (int code, string output, _) = await FakeApi.RunAsync(["check", "cluster_has_leader"], url: "http://127.0.0.1:1");
        Assert.Equal(3, code);
        Assert.StartsWith("cluster_has_leader UNKNOWN - No node can be reached", output);
        Assert.Equal(2, (await FakeApi.RunAsync(["check", "node_is_alive"], url: "http://127.0.0.1:1")).Code);
        Assert.Equal(3, (await FakeApi.RunAsync(["check", "node_is_primary"], url: "http://127.0.0.1:1")).Code);
    }

    [Theory]
    [InlineData("10", "10", new[] { 0, 10 }, new[] { -1, 11 })]
    [InlineData("10:", "10:", new[] { 10, 99 }, new[] { 9 })]
    [InlineData("~:10", "~:10", new[] { -99, 10 }, new[] { 11 })]
    [InlineData("10:20", "10:20", new[] { 10, 20 }, new[] { 9, 21 })]
    [InlineData("@10:20", "@10:20", new[] { 9, 21 }, new[] { 10, 20 })]
    [InlineData("0:", "0:", new[] { 0 }, new[] { -1 })]
    [InlineData("1kB", "1024", new[] { 1024 }, new[] { 1025 })]
    public void Ranges_are_those_of_monitoring_plugins(string text, string written, int[] fine, int[] alerting)
    {
        AlertRange range = AlertRange.Parse(text, ofSizes: true)!;
        Assert.Equal(written, range.ToString());
        Assert.All(fine, value => Assert.False(range.Alerts(value)));
        Assert.All(alerting, value => Assert.True(range.Alerts(value)));
        Assert.All(["", "x", "1:2:3", "20:10", "@"], static wrong => Assert.Null(AlertRange.Parse(wrong, ofSizes: false)));
    }

    [Fact]
    public void The_monitoring_page_has_every_check() =>
        Assert.All(ClusterChecks.All, static check => Assert.Contains(
            $"| `{check.Name}` | {check.Description} | {Usual(check.Warning)} | {Usual(check.Critical)} |",
            File.ReadAllText(Path.Combine(RepositoryFiles.Root, "docs/monitoring.md"))));

    [GeneratedRegex("for [0-9.]+ s")]
    private static partial Regex Ages();

    private static string Usual(string range) => range.Length == 0 ? "" : $"`{range}`";
}
