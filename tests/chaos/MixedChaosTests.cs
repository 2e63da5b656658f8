using System.Globalization;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Faults of all kinds after a schedule that a seed makes, while clients append, read and pulse.</summary>
public sealed class MixedChaosTests
{
    // Beyond this after the last fault, in addition to ttl, a cluster is not whole again in time.
    private const double WholeSeconds = 10;

    /// <summary>
    /// CHAOS_MINUTES (0.5), CHAOS_SEED (28), CHAOS_NODES (3), CHAOS_TTL (4), CHAOS_LAYOUT (both, data, witness), CHAOS_ASYNC=1: commits wait for no standby,
    /// and then lost appends are told only, because an asynchronous failover may lose them by its nature. CHAOS_MODE (on, quorum): the product chooses the
    /// synchronous standbys. RAFT_TRANSPORT (tcp, http). CHAOS_STRICT=1: being whole again in
    /// time is demanded, not only told.
    /// </summary>
    [Fact]
    public async Task Mixed_faults_lose_nothing_and_never_make_two_primaries()
    {
        double minutes = Settings.Number("CHAOS_MINUTES", 0.5);
        int seed = (int)Settings.Number("CHAOS_SEED", 28), nodes = (int)Settings.Number("CHAOS_NODES", 3);
        double ttl = Settings.Number("CHAOS_TTL", 4);
        bool synchronous = Settings.Number("CHAOS_ASYNC", 0) == 0;
        var options = new ChaosOptions
        { Nodes = nodes, Ttl = ttl, LoopWait = Math.Max(0.5, ttl / 5), RetryTimeout = ttl * 0.3, Synchronous = synchronous, Failsafe = seed % 2 == 1 };
        string mode = Settings.Text("CHAOS_MODE", "");
        if (mode.Length > 0) options = options with { SynchronousMode = mode };
        string layout = Settings.Text("CHAOS_LAYOUT", "both");
        var report = new Report();
        report.Say(
            $"tests/chaos/run --minutes {minutes.ToString(CultureInfo.InvariantCulture)} --seed {seed} --nodes {nodes} --ttl "
                + $"{ttl.ToString(CultureInfo.InvariantCulture)} --layout "
                    + $"{layout}{(synchronous ? "" : " --async")}{(mode.Length > 0 ? " --mode " + mode : "")} --transport {options.Transport}");
        try
        {
            if (layout != "witness") await RunAsync(options, $"{nodes} data nodes", minutes * (layout == "both" ? 2.0 / 3 : 1), seed, report);
            // The smallest cluster that survives the loss of one: of two data nodes, with a witness.
            if (layout != "data")
                await RunAsync(options with { Nodes = 3, Witness = true }, "2 data nodes and a witness", minutes / (layout == "both" ? 3 : 1), seed, report);
        }
        catch (Exception e)
        {
            report.Say($"FAILED: {e.Message.Split('\n')[0]}");
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
    }

    private static Task RunAsync(ChaosOptions options, string layout, double minutes, int seed, Report report)
    {
        IReadOnlyList<Fault> schedule = Schedule.Make(seed, TimeSpan.FromMinutes(minutes), TimeSpan.FromSeconds(options.Ttl), options.Nodes);
        report.Say($"--- {layout}{(options.Failsafe ? ", failsafe mode" : "")}: {schedule.Count} faults");
        foreach (Fault fault in schedule) report.Say($"  {fault}");
        return ChaosCluster.RunAsync(options, cluster => RunAsync(cluster, layout, schedule, seed, report));
    }

    private static async Task RunAsync(ChaosCluster cluster, string layout, IReadOnlyList<Fault> schedule, int seed, Report report)
    {
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, seed);
        History? history = null;
        try
        {
            var striker = new Striker(cluster, workload.Ledger, report.Say);
            await striker.RunAsync(schedule);
            await striker.RestAsync();
            await workload.MoreAsync(20);
            history = await workload.EndAsync();
            Verdict verdict = Checker.Judge(history);
            Anomaly[] wrong = [.. verdict.Anomalies.Where(anomaly => cluster.Options.Synchronous || anomaly.Kind == AnomalyKind.DoublePrimary)];
            report.Say($"--- {layout}: judgement");
            report.Tell(verdict, workload.Ledger, wrong);
            report.Say(cluster.Addresses.Summary);
            TimeSpan limit = TimeSpan.FromSeconds(cluster.Options.Ttl + WholeSeconds);
            int late = striker.Wholes.Count(whole => whole > limit);
            report.Tell(striker.Wholes, limit, late);
            Assert.True(wrong.Length == 0, string.Join("\n", wrong.Take(30).Select(anomaly => anomaly.ToString())));
            Assert.Empty(cluster.Addresses.Doubles);
            // A loaded machine stretches times, so the short form only tells them.
            if (Settings.Has("CHAOS_STRICT")) Assert.True(late == 0, $"{late} times the cluster was not whole again within {limit.TotalSeconds} s");
        }
        finally
        {
            Results.Save(cluster, history ?? workload.Ledger.ToHistory(new Dictionary<int, long[]>()), layout);
        }
    }
}
