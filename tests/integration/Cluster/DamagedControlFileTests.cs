using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>An agent names a damaged <c>pg_control</c>, keeps voting, and uses none of its values.</summary>
public sealed class DamagedControlFileTests
{
    private const string Stopped = "data.unusable", Running = "postgres.refuses-agent";

    [Fact]
    public Task A_stopped_member_keeps_its_vote_and_its_data_until_a_reinit() => TestCluster.RunAsync(new(), async cluster =>
    {
        TestNode damaged = await cluster.PrimaryAsync();
        await damaged.SqlAsync("CREATE TABLE kept AS SELECT 1 AS id");
        await cluster.CaughtUpAsync();
        string life = damaged.Life;
        damaged.Crash();
        await Wait.UntilAsync("PostgreSQL to end", () => damaged.PostgresProcesses.Count == 0);
        byte[] intact = await File.ReadAllBytesAsync(ControlFileOf(damaged));
        byte[] otherSystem = [(byte)~intact[0], .. intact[1..]];
        (byte[] Content, string Name)[] damages =
            [(otherSystem, "CRC"), (new byte[intact.Length], "zeroed"), (intact[..100], "truncated"), ([], "empty")];
        foreach ((byte[] content, string name) in damages)
        {
            await File.WriteAllBytesAsync(ControlFileOf(damaged), content);
            if (content == otherSystem) damaged.Start();
            await Wait.UntilAsync($"the damage '{name}' to be named", () => NamesAsync(damaged, Stopped, name));
        }

        // Without the third member, a change needs the vote of the damaged one.
        await cluster.OtherPrimaryAsync(damaged);
        TestNode primary = await cluster.PrimaryAsync(), third = cluster.Nodes.Single(node => node != damaged && node != primary);
        await cluster.SetTtlAsync(30);
        third.KillAgent();
        await Wait.UntilAsync("a change with two votes", async () =>
            (await cluster.PatchConfigAsync(new JsonObject { ["maximum_lag_on_failover"] = 1 << 26 })).Status == 200);
        third.Start();
        Assert.Equal(life, damaged.Life);
        Assert.Empty(await File.ReadAllBytesAsync(ControlFileOf(damaged)));

        await cluster.CommandAsync("reinit", TestCluster.Scope, damaged.Name, "--force", "--wait");
        await cluster.WholeAsync();
        Assert.Equal(1, await damaged.SqlAsync<long>("SELECT count(*) FROM kept"));
    });

    [Fact]
    public Task A_running_server_outlasts_a_restart_of_its_agent_and_a_checkpoint_repairs_the_file() =>
        TestCluster.RunAsync(ClusterOptions.Calm with { DataNodes = 2, Witness = true }, async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), standby = await cluster.ReplicaAsync();
        foreach (TestNode node in new[] { primary, standby })
        {
            (int postmaster, string life) = (node.PostmasterId(), node.Life);
            await ZeroUntilNamedAsync(node, Running);
            Assert.True(await primary.IsPrimaryAsync());
            node.KillAgent();
            Zero(node);
            node.Start();
            await ZeroUntilNamedAsync(node, Running);
            // The agent has decided about the server when it has renewed the lease, or applied a change.
            await cluster.SetTtlAsync(node == primary ? 33 : 36);
            await primary.SqlAsync($"CREATE TABLE during_{node.Name} (id int)");

            await primary.SqlAsync("CHECKPOINT");
            await cluster.CaughtUpAsync();
            await node.SqlAsync("CHECKPOINT");
            await Wait.UntilAsync("the problems to end", async () => !await node.HasProblemAsync(Running) && !await node.HasProblemAsync(Stopped));
            await cluster.WholeAsync();
            Assert.Equal((postmaster, life), (node.PostmasterId(), node.Life));
        }

        // A clean stop writes the file too.
        await ZeroUntilNamedAsync(standby, Running);
        await cluster.CommandAsync("fence", standby.Name, "--force");
        await Wait.UntilAsync("PostgreSQL to stop", () => standby.PostgresProcesses.Count == 0);
        await cluster.CommandAsync("unfence", standby.Name);
        await cluster.WholeAsync();
    });

    private static string ControlFileOf(TestNode node) => Path.Combine(node.DataDirectory, "global", "pg_control");

    private static void Zero(TestNode node)
    {
        using var file = File.OpenHandle(ControlFileOf(node), access: FileAccess.Write, share: FileShare.ReadWrite);
        RandomAccess.Write(file, new byte[512], 0);
    }

    /// <summary>A running server can write the file at any time.</summary>
    private static Task ZeroUntilNamedAsync(TestNode node, string code) => Wait.UntilAsync($"{node.Name} to name the damage", () =>
    {
        Zero(node);
        return NamesAsync(node, code, "zeroed");
    });

    private static async Task<bool> NamesAsync(TestNode node, string code, string damage)
    {
        Assert.True(node.AgentRuns, $"the agent of {node.Name} has exited");
        return (await node.GetAsync("/patroni")).Json?["raft"]?["problems"] is JsonArray problems && problems.Any(problem =>
            (string?)problem!["code"] == code && (string)problem["message"]! is var text && text.Contains("pg_control") && text.Contains(damage));
    }
}
