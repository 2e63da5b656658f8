using Patroni.Raft.ChaosTests.Cluster;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>A rewind or a clone fills the disk that also holds the agent's state and the Raft log.</summary>
public sealed class ToolFillsDiskTests
{
    private static readonly ChaosOptions Options = new()
    {
        SynchronousMode = "quorum", OneDisk = true, ConfigurePostgres = FailingTool.Install,
    };

    [Fact]
    public Task Member_removes_the_unusable_copy_and_streams_again() =>
        ChaosCluster.RunAsync(Options, static async cluster =>
        {
            ChaosNode former = await cluster.PrimaryAsync();
            foreach (ChaosNode standby in cluster.Nodes.Except([former]))
                cluster.Network.Cut(former.Number, standby.Number);
            await former.SqlAsync("SET synchronous_commit = local; CREATE TABLE discarded ()");
            former.KillAll();
            former.DataDisk.Fill(leaveMegabytes: 200);
            await cluster.OtherPrimaryAsync(former);
            cluster.Network.Heal();

            FailingTool rewind = new(former, FailingTool.Rewind), clone = new(former, FailingTool.Basebackup);
            rewind.ArmToFillDisk(hangs: false);
            clone.ArmToFillDisk(hangs: true);
            // An agent that cannot write its Raft log exits, which can end the clone early.
            await UntilAsync("the re-clone to fill the disk", async () => clone.HasFailed || await former.StreamsAsync());
            former.KillAll();
            await UntilAsync("the former primary to stream", () => former.StreamsAsync());

            Assert.False(rewind.IsArmed || clone.IsArmed);
            Assert.True(await former.SqlAsync<bool>("SELECT to_regclass('discarded') IS NULL"));

            // Restarts agents, as the service manager would.
            Task UntilAsync(string what, Func<Task<bool>> condition) => Wait.UntilAsync(what, () =>
            {
                cluster.StartAll();
                return condition();
            });
        });
}
