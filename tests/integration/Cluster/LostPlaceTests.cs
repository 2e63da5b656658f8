using System.Text.Json.Nodes;
using Patroni.Raft.Guard.Protocol;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.Linux;
using Patroni.Raft.StateMachine.Memory;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>Whatever happens to the volatile place of lease file and guard, a primary that is renewed stays one.</summary>
public sealed class LostPlaceTests
{
    [Fact]
    public Task A_renewed_primary_outlives_the_removal_of_the_place_and_its_agents_restart_with_one_guard() =>
    TestCluster.RunAsync(new() { Ttl = 15 }, async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode primary = await cluster.PrimaryAsync();
        int postmaster = primary.PostmasterId(), guard = primary.GuardId()!.Value;
        string epoch = await cluster.EpochAsync();
        var files = new GuardFiles(primary.DataDirectory);
        HeldLease before = new LeaseFile(files).Read() ?? throw new InvalidOperationException("the primary has no lease");
        await TestCluster.RemoveAsync(files.Directory);
        // Renewed long after the lease that was in the file.
        await Wait.UntilAsync("renewals in a file made anew",
            () => new LeaseFile(primary.DataDirectory).Read() is { } now && now.DeadlineMs > before.DeadlineMs + 20_000);
        await writer.MoreAsync(10);
        Assert.Equal((postmaster, guard, epoch), (primary.PostmasterId(), primary.GuardId(), await cluster.EpochAsync()));

        // Where nothing can be written it goes on all the same, and every member tells people why the next agent may not find its lease.
        string lease = new GuardFiles(primary.DataDirectory).Lease;
        await Wait.UntilAsync("something else to be where the file was", () => IsDirectoryInsteadOf(lease));
        TestNode replica = await cluster.ReplicaAsync();
        await Wait.UntilAsync("the reason in GET /cluster",
            async () => (await replica.GetAsync("/cluster")).Body.Contains("the lease file cannot be written", StringComparison.Ordinal));
        await writer.MoreAsync(10);
        Directory.Delete(lease);
        await Wait.UntilAsync("no reason any more",
            async () => !(await replica.GetAsync("/cluster")).Body.Contains("the lease file cannot be written", StringComparison.Ordinal));
        Assert.Equal((postmaster, guard, epoch), (primary.PostmasterId(), primary.GuardId(), await cluster.EpochAsync()));

        // How long an agent takes to start on a busy machine is not what is asked here.
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["ttl"] = 180 })).Status);
        await Wait.UntilAsync("a lease that outlasts a restart",
            () => new LeaseFile(primary.DataDirectory).Read() is { } now && now.DeadlineMs > BootClock.NowMs + 120_000);

        // Lost once more, and at once the agent is another: it must find the guard, and what that knows, before the lease is over.
        primary.KillAgent();
        await TestCluster.RemoveAsync(new GuardFiles(primary.DataDirectory).Directory);
        primary.Start();
        await Wait.UntilAsync("the new agent to lead", () => primary.IsPrimaryAsync());
        await writer.MoreAsync(10);
        Assert.Equal((postmaster, epoch), (primary.PostmasterId(), await cluster.EpochAsync()));
        Assert.Equal([guard], ProcessControl.GuardsOf(primary.DataDirectory));
        await cluster.VerifyAsync(writer);
    });

    /// <summary>The agent may write its file between the two steps.</summary>
    private static bool IsDirectoryInsteadOf(string file)
    {
        File.Delete(file);
        try
        {
            return Directory.CreateDirectory(file).Exists;
        }
        catch (IOException)
        {
            return false;
        }
    }
}
