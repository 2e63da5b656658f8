using Patroni.Raft.Agent.Setup;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Doctor;
using Patroni.Raft.Cli.Setup;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Setup;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The faults that a cluster on one machine without systemd cannot have. The integration suite covers the others.</summary>
public sealed class DoctorTests
{
    [Theory]
    [InlineData("enabled", "always", true, Finding.Ok)]
    [InlineData("static", "on-failure", true, Finding.Ok)]
    [InlineData("disabled", "always", true, Finding.Warning)]
    [InlineData("enabled-runtime", "always", true, Finding.Warning)]
    [InlineData("enabled", "no", true, Finding.Warning)]
    [InlineData("enabled", "always", false, Finding.Warning)]
    public void Service_must_be_enabled_restart_and_supervise_the_agent(string state, string restart, bool isMain, string status)
    {
        string shown = $"Restart={restart}\nMainPID={(isMain ? Environment.ProcessId : 0)}\nWantedBy=multi-user.target\nUnitFileState={state}\n";
        Assert.Equal(status, FailureChecklist.OfUnit(AgentUnit.Parse("patroni-raft@main.service", shown)).Status);
    }

    [Theory]
    [InlineData("clock", "1", "X64", -3000)]
    [InlineData("agent-version", "2", "X64", 0)]
    [InlineData("architecture", "1", "Arm64", 0)]
    public void Difference_between_machines_is_a_warning(string check, string version, string architecture, long offsetMs)
    {
        InspectionResponse usual = new("a", "1", "X64", 0, [], new Dictionary<string, string>(), []);
        Inspected other = new(usual with { Name = "b", Version = version, Architecture = architecture }, "", 200) { ClockOffsetMs = offsetMs };
        Assert.Equal(check, Assert.Single(MemberChecks.OfDifferences([new(usual, "", 200), other]), static one => one.Status != Finding.Ok).Check);
    }

    [Theory]
    [InlineData("localhost:2", Finding.Warning)]
    [InlineData("[::1]:2", Finding.Warning)]
    [InlineData("192.0.2.1:1", Finding.Ok)]
    public async Task Placement_recognizes_another_name_of_the_same_host(string address, string status)
    {
        NodeAddresses[] nodes = [new("a", "127.0.0.2:1", "", false, true), new("b", address, "", false, true)];
        Assert.Equal(status, (await ClusterChecklist.OfPlacementAsync(nodes, CancellationToken.None)).Status);
    }

    [Fact]
    public void Storage_in_memory_is_a_warning() => Assert.Equal(Finding.Warning, NodeChecklist.OfStorage("/dev/shm").Status);

    [Fact]
    public void Cancelled_commits_are_counted_in_the_log_of_the_collector_and_expire()
    {
        string data = Directory.CreateTempSubdirectory().FullName, output = Path.Combine(data, "missing");
        try
        {
            Assert.Null(CancelledCommits.Count(data, output));
            File.WriteAllText(Path.Combine(data, "current_logfiles"), "csvlog today.csv\n");
            File.WriteAllText(Path.Combine(data, "today.csv"), $"""
                2026-03-01 10:00:00.000 UTC,WARNING,01000,"{CancelledCommits.Warning}"
                2026-03-02 10:00:00.000 UTC,WARNING,01000,"{CancelledCommits.Warning}"
                2026-03-02 10:00:01.000 UTC,ERROR,57014,"canceling statement due to user request"
                """);
            Assert.Equal(1, CancelledCommits.Count(data, output, new(2026, 3, 2)));
        }
        finally
        {
            Directory.Delete(data, recursive: true);
        }
    }
}
