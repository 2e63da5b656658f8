using System.Diagnostics;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>The usual soft limit is too small for an API that many hold connections to, and is there for programs like those that the agent starts.</summary>
public sealed class DescriptorLimitTests
{
    [Fact]
    public async Task The_agent_takes_what_its_hard_limit_allows_and_its_children_get_what_it_was_started_with()
    {
        // As if this process had been started with one less than it can have: nobody else in it notices.
        long started = Math.Min(DescriptorLimit.Of(Environment.ProcessId)!.Value, 65_536) - 1;
        using (var tool = Process.Start("prlimit", ["--pid", $"{Environment.ProcessId}", $"--nofile={started}:"]))
        {
            await tool.WaitForExitAsync();
            Assert.Equal(0, tool.ExitCode);
        }

        long raised = DescriptorLimit.Raise();
        Assert.True(raised > started, $"{raised} after {started}");
        Assert.Equal(raised, DescriptorLimit.Of(Environment.ProcessId));
        (ChildProcess? child, string? error) = ChildProcess.Start(new() { File = "/bin/sleep", Arguments = ["600"], WorkingDirectory = "/" });
        Assert.True(child is not null, error);
        using (child)
        {
            try
            {
                Assert.Equal(started, DescriptorLimit.Of(child.Pid));
            }
            finally
            {
                child.KillGroup();
            }
        }
    }
}
