using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A host crash less than <c>ttl</c> after the agents started.</summary>
public sealed class EarlyFailoverTests
{
    [Fact]
    public Task Synchronous_standby_is_promoted_although_a_replica_does_not_answer() => TestCluster.RunAsync(ClusterOptions.Calm, async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode standby = await FastFailover.EnableAsync(cluster), old = await cluster.PrimaryAsync();
        IReadOnlyList<int> frozen = cluster.DataNodes.Single(node => node != old && node != standby).PostgresProcesses;
        foreach (int process in frozen) ProcessControl.Signal(process, ProcessControl.SigStop);
        try
        {
            old.Crash();
            await Wait.UntilAsync("the promotion of the synchronous standby", standby.IsPrimaryAsync);
        }
        finally
        {
            foreach (int process in frozen) ProcessControl.Signal(process, ProcessControl.SigCont);
        }

        old.Start();
        await writer.MoreAsync(20);
        await cluster.VerifyAsync(writer);
    });
}
