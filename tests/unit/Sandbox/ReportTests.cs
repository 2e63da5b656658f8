using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Xml.Linq;
using Patroni.Raft.Cli.Sandbox;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Faults;
using Patroni.Raft.Cli.Sandbox.Reports;
using Xunit;

namespace Patroni.Raft.UnitTests.Sandbox;

public sealed class ReportTests
{
    private const string Awkward = "<a href=\"x\">&amp; ]]> 'it' $(id) `id` \\ é 😀";
    private static readonly Fault Crash = new(FaultKind.HostCrash);

    private static SandboxReport Failed(string message) => new(
    [
        new(1, [Crash], [new(Crash, "node1", "node2", TimeSpan.FromSeconds(4.5), 3)], 100, TimeSpan.FromSeconds(20), null),
        new(2, [Crash], [new(Crash, "node1", null, TimeSpan.FromSeconds(150), null)], 50, TimeSpan.FromSeconds(160), new(Failure.NoRecovery, message)),
    ])
    { FailingSchedule = [Crash], Replay = message };

    [Fact]
    public void JUnit_has_the_figures_and_keeps_text_as_text()
    {
        XElement suite = XDocument.Parse(ReportFormats.JUnit(Failed(Awkward + "\u001b\ud800"))).Descendants("testsuite").Single();
        Assert.Equal(["2", "1", "0"], new[] { "tests", "failures", "errors" }.Select(name => (string?)suite.Attribute(name)));
        Assert.Equal(["1", "host-crash:1", "4.50", "3"],
            suite.Element("testcase")!.Descendants("property").Select(static property => (string?)property.Attribute("value")));
        XElement failure = suite.Descendants("failure").Single();
        Assert.Equal(Awkward + "\uFFFD\uFFFD", (string?)failure.Attribute("message"));
        Assert.Contains(Awkward, failure.Value);
    }

    [Fact]
    public void JSON_has_the_figures_and_keeps_text_as_text()
    {
        JsonNode report = JsonNode.Parse(ReportFormats.Json(Failed(Awkward)))!;
        Assert.Equal(("failed", Awkward), ((string?)report["result"], (string?)report["replay"]));
        Assert.Equal("""{"fault":"host-crash","node":"node1","primary_after":"node2","outage_seconds":4.5,"lost_commits":3,"missed":false}""",
            report["runs"]![0]!["faults"]![0]!.ToJsonString());
    }

    [Fact]
    public void Unfinished_test_is_an_error_in_every_format()
    {
        var report = new SandboxReport([]) { Error = Awkward };
        Assert.Equal("error", (string?)JsonNode.Parse(ReportFormats.Json(report))!["result"]);
        Assert.Equal(Awkward, (string?)XDocument.Parse(ReportFormats.JUnit(report)).Descendants("error").Single().Attribute("message"));
        Assert.Empty(ReportFormats.Text(report));
    }

    [Fact]
    public async Task Shell_reads_the_printed_command_as_the_original_words()
    {
        string[] words = [Awkward, "", "a b", "*", "~", "#", "A=b", "line\nbreak", "{a,b}", "plain"];
        using Process shell = Process.Start(new ProcessStartInfo("/bin/sh", ["-c", ReportFormats.ShellCommand(["printf", "%s|", .. words])])
        { RedirectStandardOutput = true })!;
        Assert.Equal(string.Concat(words.Select(static word => word + "|")), await shell.StandardOutput.ReadToEndAsync());
    }

    [Theory]
    [InlineData("DoublePrimary", Failure.TwoPrimaries, Failure.TwoPrimaries)]
    [InlineData("Duplicated", Failure.InconsistentData, Failure.InconsistentData)]
    [InlineData("Invented", Failure.InconsistentData, Failure.InconsistentData)]
    [InlineData("Lost", null, Failure.LostCommits)]
    [InlineData("StaleRead", null, Failure.InconsistentData)]
    [InlineData("Reordered", null, Failure.InconsistentData)]
    public void Anomaly_fails_a_run_unless_an_allowed_loss_explains_it(string kind, string? ifLossIsAllowed, string ifLossIsForbidden)
    {
        Anomaly[] found = [new(Enum.Parse<AnomalyKind>(kind), "")];
        Assert.Equal((ifLossIsAllowed, ifLossIsForbidden), (TestRun.Judge(found, false)?.Code, TestRun.Judge(found, true)?.Code));
    }
}
