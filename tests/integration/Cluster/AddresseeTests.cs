using System.Text.Json.Nodes;
using Patroni.Raft.IntegrationTests.Cluster.Harness;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Cluster;

/// <summary>A command acts on the member that it names, and in the situation that the operator has confirmed.</summary>
[Collection(SharedClusterCollection.Name)]
public sealed class AddresseeTests(SharedCluster shared)
{
    private const string WrongAddress = "address.wrong";

    [Fact]
    public Task Commands_for_a_member_with_the_address_of_another_change_neither() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), meant = await cluster.ReplicaAsync();
        TestNode bystander = cluster.DataNodes.Single(node => node != primary && node != meant);
        string before = await IdentitiesAsync(cluster);

        await cluster.AdvertiseAsync(meant, primary);
        await RefusedAsync("restart", TestCluster.Scope, meant.Name, "--force");
        await RefusedAsync("restart-agent", meant.Name);
        await RefusedAsync("reload", TestCluster.Scope, meant.Name, "--force");
        await cluster.AdvertiseAsync(meant, bystander);
        await RefusedAsync("reinit", TestCluster.Scope, meant.Name, "--force");

        // A request for the whole cluster needs no particular member.
        await cluster.AdvertiseAsync(meant, meant);
        await cluster.AdvertiseAsync(primary, meant);
        Assert.Equal(0, (await Product.RunAsync(cluster.Root, ["pause", "-d", meant.ApiUrl])).ExitCode);
        Assert.True((bool?)(await meant.GetAsync("/config")).Json!["pause"]);
        Assert.Equal(0, (await Product.RunAsync(cluster.Root, ["resume", "-d", meant.ApiUrl])).ExitCode);
        await cluster.AdvertiseAsync(primary, primary);

        async Task RefusedAsync(params string[] command)
        {
            Printed printed = await cluster.CommandAsync(command);
            Assert.Equal(before, await IdentitiesAsync(cluster));
            Assert.Contains($"Correct restapi.connect_address on {meant.Name}", printed.Output + printed.Error);
            Assert.Equal(1, printed.ExitCode);
        }
    });

    [Fact]
    public Task Address_of_another_member_is_reported_until_it_is_corrected() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), meant = await cluster.ReplicaAsync();
        await cluster.AdvertiseAsync(meant, primary);

        Printed validated = await Product.RunAsync(cluster.Root, ["run", cluster.File, "--name", meant.Name, "--validate-config", "-i"]);
        Assert.Contains("restapi.connect_address", validated.Error);
        Assert.Equal(1, validated.ExitCode);
        Printed listed = await cluster.CommandAsync("list");
        Assert.Contains($"[{WrongAddress}]", listed.Output + listed.Error);
        Assert.Contains($"Correct restapi.connect_address on {meant.Name}", (await cluster.CommandAsync("doctor")).Output);
        // This report would also find an agent of another cluster.
        await Wait.UntilAsync("the member's own probe", async () =>
            (await ReportedAsync()).Any(members => members.SequenceEqual([meant.Name])));

        await cluster.AdvertiseAsync(meant, meant);
        await Wait.UntilAsync("the reports to end", async () => (await ReportedAsync()).Length == 0);

        async Task<string[][]> ReportedAsync() =>
        [
            .. from condition in (await primary.GetAsync("/cluster")).Json?["raft"]?["conditions"] as JsonArray ?? []
               where (string?)condition!["code"] == WrongAddress
               select condition!["members"]!.AsArray().Select(static name => (string)name!).ToArray(),
        ];
    });

    [Fact]
    public Task Questions_that_stay_open_during_a_switchover_do_not_cover_the_new_primary() => shared.RunAsync(async cluster =>
    {
        TestNode primary = await cluster.PrimaryAsync(), next = await cluster.ReplicaAsync();
        TestNode third = cluster.DataNodes.Single(node => node != primary && node != next);
        string[][] commands =
        [
            ["restart", TestCluster.Scope, next.Name, "--scheduled", "now", "--pg-version", "99.0"], ["fence", next.Name],
            ["failover", "--candidate", third.Name], ["reinit", TestCluster.Scope, third.Name],
        ];
        PseudoTerminal[] terminals =
            [.. commands.Select(command => PseudoTerminal.Start(cluster.Root, null, [.. command, "-c", cluster.File, "-d", third.ApiUrl]))];
        try
        {
            foreach (PseudoTerminal terminal in terminals) await terminal.ExpectAsync("Are you sure");
            do await cluster.SwitchOverAsync();
            while (await cluster.PrimaryAsync() == primary);
            await cluster.WholeAsync();
            string before = await IdentitiesAsync(cluster);
            foreach (PseudoTerminal terminal in terminals)
            {
                await terminal.TypeAsync("y\n");
                int code = await terminal.EndAsync();
                Assert.Equal(before, await IdentitiesAsync(cluster));
                Assert.Equal(1, code);
                Assert.Matches(@"now: +node\d has the role leader", terminal.Text);
            }
        }
        finally
        {
            foreach (PseudoTerminal terminal in terminals) await terminal.DisposeAsync();
        }
    });

    /// <summary>Changes when an agent or a PostgreSQL restarts or stops, or a member is re-cloned or promoted.</summary>
    private static async Task<string> IdentitiesAsync(TestCluster cluster) => string.Join('\n', await Task.WhenAll(cluster.DataNodes.Select(
        static async node => $"{node.Name}: {(await node.GetAsync("/agent")).Json?["run"]} "
            + await node.TrySqlAsync("SELECT pg_postmaster_start_time()::text || ' ' || pg_is_in_recovery()"))));
}
