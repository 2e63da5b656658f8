using Xunit;

namespace Patroni.Raft.IntegrationTests.Sandbox;

public sealed class ShrinkingTests
{
    // A partitioned asynchronous primary acknowledges commits until its lease ends, and no standby receives them.
    [Fact]
    public async Task Lost_commits_are_traced_to_the_partition_and_the_printed_command_replays_them()
    {
        using var project = new SandboxProject();
        BackgroundProgram sandbox = project.Start(
            "patroni-raft sandbox --config async.yml --fail-on-loss --schedule switchover:0,partition:0 --json report.json --logs logs");
        await sandbox.EndsWithAsync(1);
        Assert.Contains("shared_buffers from 32GB", sandbox.Output);
        Assert.Contains("wrok_mem", sandbox.Output);

        Assert.Equal("lost_commits", (string?)project.Report["runs"]![0]!["failure"]!["code"]);
        Assert.Equal([false, true], project.Report["runs"]![0]!["faults"]!.AsArray().Select(static fault => (int)fault!["lost_commits"]! > 0));
        Assert.Equal(("partition:0", true), ((string?)project.Report["failing_schedule"], (bool)project.Report["minimal"]!));
        Assert.Equal(6, new DirectoryInfo(Path.Combine(project.Root, "logs")).GetFiles().Count(static log => log.Length > 0));
        await project.Start((string)project.Report["replay"]!).EndsWithAsync(1);
    }
}
