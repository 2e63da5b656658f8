using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Postgres.Provisioning;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.UnitTests;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Postgres;

/// <summary>A sign of life that is written all the time disturbs no tool, is copied by none, and outlives a start of PostgreSQL.</summary>
public sealed class OwnerFileHarmlessTests
{
    [Fact]
    public async Task Clones_rewinds_and_starts_do_not_mind_it()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        await using OtherHost beatsInA = new(a.Settings.DataDir, intervalMs: 1);
        await using TestInstance b = await TestInstance.StandbyOfAsync(a, "b");
        Assert.Null(OwnerFile.Read(b.Settings.DataDir));
        await b.UntilAsync(s => s.Receiver is { IsStreaming: true });
        await b.PromoteAsync();
        await a.SqlAsync("CREATE TABLE lost AS SELECT n FROM generate_series(1, 1000) n");
        await b.CheckpointAsync();
        await a.StopAsync();
        await using OtherHost beatsInB = new(b.Settings.DataDir, intervalMs: 1);
        RewindResult result = await a.Rewinder.RunAsync(b.Settings.ConnectAddress, a.Controller.VerifyStopped()!, Permits.Rewind);
        Assert.True(result is RewindResult.Done, result.ToString());
        await a.StartAsync(LaunchMode.Standby, b);
        await a.UntilAsync(s => s is { Receiver.IsStreaming: true, Timeline.Value: 2 });
    }

    [Fact]
    public async Task It_stands_after_a_start_and_after_a_crash()
    {
        await using TestInstance a = await TestInstance.PrimaryAsync("a");
        OwnerBeat sign = new("b", "", "h", new("n"), 1, false);
        OwnerFile.Write(a.Settings.DataDir, sign);
        await a.StopAsync(StopMode.Immediate);
        await a.StartAsync(LaunchMode.Primary);
        Assert.Equal(sign, OwnerFile.Read(a.Settings.DataDir));
    }
}
