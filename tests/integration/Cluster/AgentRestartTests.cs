using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary><c>restart-agent</c> replaces the program, and PostgreSQL keeps running.</summary>
public sealed class AgentRestartTests
{
    [Fact]
    public async Task Primary_survives_a_start_that_outlasts_ttl_and_is_replaced_if_no_agent_returns()
    {
        await using var cluster = new TestCluster(new() { DataNodes = 2, Witness = true, Ttl = 10, RetryTimeout = 3 });
        string program = $"{cluster.Root}/patroni-raft", gate = $"{cluster.Root}/gate";
        File.CreateSymbolicLink(program, Product.Program);
        foreach (TestNode node in cluster.Nodes) node.Executable = [program];
        await cluster.RunAsync(async () =>
        {
            await cluster.FormAsync();
            TestNode primary = await cluster.PrimaryAsync(), replica = await cluster.ReplicaAsync(), witness = cluster["witness1"];
            var before = (await cluster.EpochAsync(), primary.PostmasterId(), replica.PostmasterId());
            await RestartAsync(witness);
            await RestartAsync(replica);

            Install("exit 1");
            await AssertRefusedAsync(primary, "would not start");

            Install($"[[ $* = *--validate-config* ]] || until [ -e {gate} ]; do sleep 0.1; done; exec {Product.Program} \"$@\"");
            long events = await replica.LastEventAsync();
            Task restart = RestartAsync(primary);
            await replica.EventTimeAsync(events, "member_went_silent");
            await AssertRefusedAsync(witness, "no quorum");
            await primary.SqlAsync("CREATE TABLE written ()");
            await File.WriteAllTextAsync(gate, "");
            await restart;
            await cluster.WholeAsync();
            Assert.Equal(before, (await cluster.EpochAsync(), primary.PostmasterId(), replica.PostmasterId()));

            await cluster.SwitchOverAsync();
            await cluster.WholeAsync();
            File.Delete(gate);
            Assert.Equal(1, (await cluster.CommandAsync("restart-agent", replica.Name, "--timeout", "1")).ExitCode);
            await cluster.OtherPrimaryAsync(replica);
            Assert.Empty(replica.PostgresProcesses);
        });

        void Install(string script)
        {
            File.WriteAllText(program + ".new", $"#!/bin/bash\n{script}\n");
            File.SetUnixFileMode(program + ".new", UnixFileMode.UserRead | UnixFileMode.UserExecute);
            File.Move(program + ".new", program, overwrite: true);
        }

        async Task RestartAsync(TestNode node)
        {
            Printed printed = await cluster.CommandAsync("restart-agent", node.Name);
            Assert.True(printed.ExitCode == 0, printed.ToString());
        }

        async Task AssertRefusedAsync(TestNode node, string cause) =>
            Assert.Contains(cause, (await cluster.CommandAsync("restart-agent", node.Name)).ToString());
    }
}
