using System.Text.RegularExpressions;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary><c>list</c> and <c>restart-agent --all</c> with agents of the latest release.</summary>
public sealed class AgentUpgradeTests
{
    [RollingUpgradeTests.ReleaseFact]
    public async Task All_agents_are_upgraded_in_order_after_each_refusal_has_been_followed()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = true });
        if (!await InstallOlderReleaseAsync(cluster)) return;
        await cluster.FormAndRunAsync(async () =>
        {
            TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync(), witness = cluster["witness1"];
            var before = (await cluster.EpochAsync(), primary.PostmasterId(), replica.PostmasterId());
            await using Writer writer = await Writer.StartAsync(cluster);
            await ListsAsync(witness, replica, primary);

            Install(witness, Product.Program);
            Install(primary, Product.Program);
            replica.KillAgent();
            await StopsAtAsync(replica);
            replica.Start();
            await cluster.WholeAsync();
            await Wait.UntilAsync("the replica's agent", async () => (bool?)(await replica.GetAsync("/agent")).Json?["ready"] == true);
            await ListsAsync(witness, replica, primary);

            // The new program is missing on the replica, so the primary keeps its agent.
            await StopsAtAsync(replica);
            await ListsAsync(replica, primary);

            Install(replica, Product.Program);
            await cluster.WholeAsync();
            bool raises = (int)(await cluster.StateAsync())["feature_level"]! < FeatureLevels.SupportedFeatureLevel;
            Printed upgraded = await cluster.CommandAsync("restart-agent", "--all");
            Assert.True(upgraded.ExitCode == 0, upgraded.ToString());
            Assert.Equal(raises, Regex.IsMatch(upgraded.Output, $"downgrade .* {primary.Name}"));
            await ListsAsync();
            await Wait.UntilAsync("the feature level",
                async () => (int)(await cluster.StateAsync())["feature_level"]! == FeatureLevels.SupportedFeatureLevel);

            long? run = (long?)(await primary.GetAsync("/agent")).Json!["run"];
            Assert.Equal(0, (await cluster.CommandAsync("restart-agent", TestCluster.Scope, "--all")).ExitCode);
            Assert.Equal(2, (await cluster.CommandAsync("restart-agent", primary.Name, "--all")).ExitCode);
            Assert.Equal(run, (long?)(await primary.GetAsync("/agent")).Json!["run"]);

            await writer.MoreAsync(50);
            Assert.Empty(writer.Failures);
            Assert.Equal(before, (await cluster.EpochAsync(), primary.PostmasterId(), replica.PostmasterId()));
            await cluster.VerifyAsync(writer);
        });

        Task ListsAsync(params TestNode[] older) => Wait.UntilAsync($"list to name {older.Length} older agents", async () =>
            Regex.Matches((await cluster.CommandAsync("list")).Output, @"(\w+) \(\d+\.\d+\.\d+\)")
                .Select(static match => match.Groups[1].Value).SequenceEqual(older.Select(static node => node.Name)));

        async Task StopsAtAsync(TestNode node)
        {
            Printed printed = await cluster.CommandAsync("restart-agent", "--all");
            Assert.True(printed.ExitCode == 1 && printed.Error.Contains($"agent of {node.Name}", StringComparison.Ordinal), printed.ToString());
        }
    }

    [RollingUpgradeTests.ReleaseFact]
    public async Task Two_nodes_are_upgraded_during_a_pause()
    {
        await using var cluster = new TestCluster(ClusterOptions.Calm with { DataNodes = 2, Witness = false });
        if (!await InstallOlderReleaseAsync(cluster)) return;
        await cluster.FormAndRunAsync(async () =>
        {
            string epoch = await cluster.EpochAsync();
            foreach (TestNode node in cluster.Nodes) Install(node, Product.Program);
            Assert.Contains("pause --wait", (await cluster.CommandAsync("restart-agent", "--all")).Error);
            foreach (string[] command in (string[][])[["pause", "--wait"], ["restart-agent", "--all"], ["resume", "--wait"]])
            {
                Printed printed = await cluster.CommandAsync(command);
                Assert.True(printed.ExitCode == 0, printed.ToString());
            }

            await cluster.WholeAsync();
            Assert.Equal(FeatureLevels.SupportedFeatureLevel, (int)(await cluster.StateAsync())["feature_level"]!);
            Assert.Equal(epoch, await cluster.EpochAsync());
        });
    }

    /// <summary>False right after a release, when both builds have the same version.</summary>
    private static async Task<bool> InstallOlderReleaseAsync(TestCluster cluster)
    {
        string released = RollingUpgradeTests.Released!;
        foreach (TestNode node in cluster.Nodes)
        {
            node.Executable = [$"{cluster.Root}/patroni-raft-{node.Name}"];
            Install(node, released);
        }

        return await Shell.MustAsync(released, "--version") != (await Product.RunAsync(cluster.Root, ["--version"])).Output;
    }

    private static void Install(TestNode node, string program)
    {
        File.Delete(node.Executable[0]);
        File.CreateSymbolicLink(node.Executable[0], program);
    }
}
