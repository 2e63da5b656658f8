using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Network;
using Patroni.Raft.ChaosTests.PowerCuts;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Real reboots: unflushed pages are lost, the boot id is new, and the runtime directories are empty.</summary>
public sealed class PowerCutTests
{
    private const string Regressions = "clone/one/standby/standby.signal:content#1";
    private static readonly string Seed = Settings.Text("CHAOS_SEED", Settings.Text("TEST_SAMPLE", "1"));

    [Fact]
    public async Task Sweep_of_power_cuts_loses_nothing_and_needs_no_repair()
    {
        bool isWhole = Settings.Has("CHAOS_SWEEP");
        Assert.True(Power.Exists || !isWhole, "The sweep needs root and loop devices.");
        string all = string.Join(',', Procedure.All.Select(static one => one.Name));
        string chosen = isWhole ? Settings.Text("CHAOS_ONLY", all) : Sample();
        int limit = isWhole ? (int)Settings.Number("CHAOS_CUTS", int.MaxValue) : 1;
        string earlier = Settings.Has("CHAOS_RESUME") ? await File.ReadAllTextAsync(Settings.Text("CHAOS_RESUME", "")) : "";

        await using var sweeper = new Sweeper(new Report());
        IEnumerable<string[]> names = chosen.Split(',').Select(static name => name.Split('/', 3));
        foreach (IGrouping<string, string[]> group in names.GroupBy(static name => name[0]))
        {
            Procedure procedure = Assert.Single(Procedure.All, one => one.Name == group.Key);
            IEnumerable<PowerCut> named = group.Where(static name => name.Length == 3)
                .Select(static name => new PowerCut(name[2], HitsAll: name[1] == "all"));
            foreach (PowerCut cut in await sweeper.SweepAsync(procedure, named))
                sweeper.Failures.Add($"{procedure.Name} has no write {cut.Write}");
            if (group.All(static name => name.Length == 3)) continue;
            List<PowerCut> cuts = await sweeper.FindCutsAsync(procedure, earlier);
            await sweeper.SweepAsync(procedure, Choose(procedure, cuts, earlier, limit));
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

    /// <summary>Two procedures, chosen by the seed. An upgrade would need a second version of PostgreSQL.</summary>
    private static string Sample()
    {
        int seed = int.Parse(Seed, CultureInfo.InvariantCulture);
        string[] setups = ["join", "init"];
        string[] others = ["promotion", "snapshot", "rotate-ca", "clone", "rewind", "backup-setup", "restore"];
        return $"{setups[seed % setups.Length]},{Regressions},{others[seed % others.Length]}";
    }

    /// <summary>The cuts for this run, in their given order. A new write does not change the rank of others.</summary>
    private static IEnumerable<PowerCut> Choose(Procedure procedure, List<PowerCut> cuts, string earlier, int limit)
    {
        ulong parts = (ulong)Settings.Number("CHAOS_PARTS", 1), part = (ulong)Settings.Number("CHAOS_PART", 1);
        Assert.InRange(part, 1UL, parts);
        ulong Rank(PowerCut cut) => BitConverter.ToUInt64(SHA256.HashData(Encoding.UTF8.GetBytes($"{Seed} {cut}")));

        return cuts.Intersect(cuts
            .Where(cut => Rank(cut) % parts == part - 1)
            .Where(cut => !earlier.Contains($"passed {procedure.NameOf(cut)} ", StringComparison.Ordinal))
            .OrderBy(Rank)
            .Take(limit));
    }
}
