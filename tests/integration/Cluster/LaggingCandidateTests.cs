using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A switchover to a candidate that has too much replication lag for a moment.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class LaggingCandidateTests(SharedCluster shared)
{
    [Fact]
    public Task Primary_serves_clients_until_the_candidate_has_caught_up() => shared.RunAsync(async cluster =>
    {
        await using Writer writer = await Writer.StartAsync(cluster);
        TestNode old = await cluster.PrimaryAsync(), candidate = await cluster.ReplicaAsync();
        JsonNode? limit = (await old.GetAsync("/config")).Json!["maximum_lag_on_failover"]?.DeepClone();
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = 1 << 20 })).Status);
        int receiver = await candidate.SqlAsync<int>("SELECT pid FROM pg_stat_wal_receiver");
        Task<ApiAnswer> asked;
        ProcessControl.Signal(receiver, ProcessControl.SigStop);
        try
        {
            string written = await old.SqlAsync<string>("SELECT pg_logical_emit_message(true, 'test', repeat('x', 4 << 20))::text");
            await Wait.UntilAsync("a renewal with the new position", async () =>
                await old.SqlAsync<bool>($"SELECT '{(await cluster.StateAsync())["lifecycle"]!["lease"]!["last_lsn"]}'::pg_lsn >= '{written}'"));
            asked = old.AskForSwitchoverAsync(candidate, Wait.Seconds);
            await Wait.UntilAsync("the primary to wait", () =>
                asked.IsCompleted || File.ReadAllText(old.Log).Contains("[switchover.catch-up]", StringComparison.Ordinal));
            await old.SqlAsync("SELECT txid_current()");
        }
        finally
        {
            ProcessControl.Signal(receiver, ProcessControl.SigCont);
        }

        Assert.True((await asked).Status == 200, (await asked).ToString());
        Assert.Same(candidate, await cluster.PrimaryAsync());
        Assert.Equal(200, (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = limit })).Status);
        await cluster.VerifyAsync(writer);
    });
}
