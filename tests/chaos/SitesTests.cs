using System.Globalization;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.ChaosTests.Sites;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>
/// Two sites of which one follows the other, and a line between them that breaks, while nodes on both sides fail and operators change the sites.
/// </summary>
public sealed class SitesTests
{
    /// <summary>
    /// CHAOS_MINUTES (0.2), CHAOS_SEED (3; odd ones keep WAL for the other site in a slot), CHAOS_TTL (4), CHAOS_NODES (3 at each site, of which one is a
    /// witness unless CHAOS_LAYOUT is data).
    /// </summary>
    [Fact]
    public async Task Changes_of_sites_amidst_faults_lose_nothing_and_only_one_site_writes()
    {
        double minutes = Settings.Number("CHAOS_MINUTES", 0.2), ttl = Settings.Number("CHAOS_TTL", 4);
        int seed = (int)Settings.Number("CHAOS_SEED", 3), nodes = (int)Settings.Number("CHAOS_NODES", 3);
        bool hasWitness = Settings.Text("CHAOS_LAYOUT", "both") != "data";
        var options = new ChaosOptions
        {
            Nodes = nodes, Witness = hasWitness, Ttl = ttl, LoopWait = Math.Max(0.5, ttl / 5), RetryTimeout = ttl * 0.3, Synchronous = false,
        };
        var report = new Report();
        report.Say(string.Create(CultureInfo.InvariantCulture,
            $"tests/chaos/run --sites --minutes {minutes} --seed {seed} --nodes {nodes} --ttl {ttl} --layout {(hasWitness ? "witness" : "data")} --transport {options.Transport}"));
        try
        {
            await RunAsync(options, SiteRound.Make(seed, TimeSpan.FromMinutes(minutes), TimeSpan.FromSeconds(ttl), nodes), seed, report);
        }
        catch (Exception e)
        {
            report.Say($"FAILED: {e.Message.Split('\n')[0]}");
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
    }

    private static async Task RunAsync(ChaosOptions options, IReadOnlyList<SiteRound> rounds, int seed, Report report)
    {
        foreach (SiteRound round in rounds) report.Say($"  {round}");
        await using var sites = new TwoSites(options, hasSlots: seed % 2 == 1, report.Say);
        await sites.Writer.RunAsync(() => sites.Follower.RunAsync(async () =>
        {
            await sites.FormAsync();
            await using Workload workload = await Workload.StartAsync(sites.Both.SelectMany(static site => site.DataNodes), seed);
            History? history = null;
            try
            {
                var strikers = sites.Both.ToDictionary(static site => site, site => new Striker(site, workload.Ledger, report.Say));
                List<TimeSpan> wholes = [];
                foreach (SiteRound round in rounds)
                {
                    await StrikeAsync(round, sites, strikers);
                    wholes.Add(await sites.WholeAsync());
                    report.Say(string.Create(CultureInfo.InvariantCulture, $"both sites are whole after {wholes[^1].TotalSeconds:F1} s; {sites.Writer.Options.Scope} writes"));
                    await workload.MoreAsync(20);
                }
                history = await workload.EndAsync() with { Followings = sites.Followings };
                Verdict verdict = Checker.Judge(history);
                report.Say($"--- judgement: {rounds.Count(static round => round.MoveAfter is not null)} changes of sites, {sites.Reinitialized} members copied anew because they asked for it");
                report.Tell(verdict, workload.Ledger, verdict.Anomalies);
                TimeSpan limit = TimeSpan.FromSeconds(options.Ttl + 20);
                int late = wholes.Count(whole => whole > limit);
                report.Tell(wholes, limit, late);
                Assert.True(verdict.Anomalies.Count == 0, string.Join("\n", verdict.Anomalies.Take(30).Select(static anomaly => anomaly.ToString())));
            }
            finally
            {
                history ??= workload.Ledger.ToHistory(new Dictionary<int, long[]>());
                foreach (ChaosCluster site in sites.Both) Results.Save(site, history, site.Options.Scope);
            }
        }));
    }

    private static async Task StrikeAsync(SiteRound round, TwoSites sites, Dictionary<ChaosCluster, Striker> strikers)
    {
        Task[] all =
        [
            BreakAsync(round, sites), strikers[sites.Writer].RunAsync([round.AtWriter]), strikers[sites.Follower].RunAsync([round.AtFollower]),
            round.MoveAfter is { } after ? MoveAsync(after) : Task.CompletedTask,
        ];
        await Task.WhenAll(all);

        async Task MoveAsync(TimeSpan after)
        {
            await Task.Delay(after);
            await sites.MoveAsync();
        }
    }

    private static async Task BreakAsync(SiteRound round, TwoSites sites)
    {
        // Who writes now, also when that changes meanwhile.
        (ChaosCluster writer, ChaosCluster follower) = (sites.Writer, sites.Follower);
        await Task.Delay(round.LinkAfter);
        switch (round.Link)
        {
            case LinkFault.Cut: sites.Link.Cut(); break;
            case LinkFault.Deaf: sites.Link.CutInto(follower.Network); break;
            case LinkFault.Mute: sites.Link.CutInto(writer.Network); break;
            default: sites.Link.Slow(); break;
        }
        await Task.Delay(round.LinkFor);
        sites.Link.Heal();
    }
}
