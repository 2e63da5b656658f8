using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.ChaosTests.PowerCuts;
using Patroni.Raft.StateMachine.Values;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Real reboots: unflushed pages are lost, the boot id is new, and the runtime directories are empty.</summary>
public sealed class PowerCutTests
{
    private const int Parts = 16;

    /// <summary>Cuts that CI runs, or that have found a fault.</summary>
    private static readonly string[] Named =
    [
        "init/one/new/end",
        "clone/one/standby/standby.signal:content#1",
        "rewind/one/former/end",
        "promotion/all/standby/end",
    ];

    // Only a run of a procedure reveals its writes, so a case is a numbered part of them.
    private static readonly Series<string> Cuts = new("cut",
        [.. Named, .. from procedure in Procedure.All from part in Enumerable.Range(1, Parts) select $"{procedure.Name}/{part}"]);

    /// <summary>CHAOS_ONLY repeats single cuts from a report.</summary>
    [Fact]
    [Series(nameof(Cuts))]
    public async Task Sweep_of_power_cuts_loses_nothing_and_needs_no_repair()
    {
        string[] chosen = Settings.Has("CHAOS_ONLY") ? Settings.Text("CHAOS_ONLY", "").Split(',') : Cuts.Chosen;
        await using var sweeper = new Sweeper(new Report());
        foreach (IGrouping<string, string[]> group in chosen.Select(static name => name.Split('/', 3)).GroupBy(static name => name[0]))
        {
            Procedure procedure = Assert.Single(Procedure.All, one => one.Name == group.Key);
            IEnumerable<PowerCut> named = group.Where(static name => name.Length == 3)
                .Select(static name => new PowerCut(name[2], HitsAll: name[1] == "all"));
            foreach (PowerCut cut in await sweeper.SweepAsync(procedure, named))
                sweeper.Failures.Add($"{procedure.Name} has no write {cut.Write}");

            string[] parts = [.. group.Where(static name => name.Length == 2).Select(static name => name[1])];
            if (parts.Length == 0) continue;
            Assert.True(Power.Exists, "The sweep needs root and loop devices.");
            List<PowerCut> cuts = await sweeper.FindCutsAsync(procedure);
            await sweeper.SweepAsync(procedure, cuts.Where(cut => parts.Contains(PartOf(cut))));
        }
        Assert.True(sweeper.Failures.Count == 0, string.Join('\n', sweeper.Failures));
    }

    [Fact]
    public Task Primary_that_boots_and_mounts_last_keeps_the_commits_that_its_standbys_lack() =>
        ChaosCluster.RunAsync(new() { Synchronous = false, HasRealReboots = true, Ttl = 60 }, static async cluster =>
        {
            ChaosNode primary = await cluster.PrimaryAsync();
            ChaosNode[] standbys = [.. cluster.Nodes.Where(node => node != primary)];
            string epoch = await primary.EpochAsync();
            foreach (ChaosNode standby in standbys) standby.KillAll();
            await primary.SqlAsync("CREATE TABLE unreplicated AS SELECT generate_series(1, 40)");
            primary.KillAll();
            foreach (ChaosNode node in cluster.Nodes) node.LosePower();

            foreach (ChaosNode standby in standbys) standby.Start();
            await cluster.RaftLeaderAsync();
            await primary.DataDisk.WhileUnmountedAsync(async () =>
            {
                primary.Start();
                await Wait.UntilAsync("a renewal of the lease without the volume", async () =>
                    await primary.LeaseSecondsLeftAsync() > 0 && await primary.HasProblemAsync("data.unusable"));
            });
            await cluster.WholeAsync();

            Assert.Equal(primary.Name, (await cluster.PrimaryAsync()).Name);
            Assert.Equal(epoch, await primary.EpochAsync());
            Assert.Equal(40, await primary.SqlAsync<long>("SELECT count(*) FROM unreplicated"));
        });

    /// <summary>A new write does not move other cuts to another part.</summary>
    private static string PartOf(PowerCut cut) => $"{((uint)StableHash.Of($"{cut}") % Parts) + 1}";
}
