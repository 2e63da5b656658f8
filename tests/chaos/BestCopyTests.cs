using System.Diagnostics;
using System.Globalization;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>Faults that endanger the best copy of the data, in strict synchronous mode.</summary>
public sealed class BestCopyTests
{
    /// <summary>
    /// Runs each data fault once. With CHAOS_BEST_COPY=1 it draws them from CHAOS_SEED for CHAOS_MINUTES instead, mixed with ordinary faults.
    /// CHAOS_NODES, CHAOS_TTL and CHAOS_MODE are those of <see cref="MixedChaosTests"/>.
    /// </summary>
    [Fact]
    public async Task Data_faults_lose_no_acknowledged_commit_and_explain_denies_no_loss()
    {
        int seed = (int)Settings.Number("CHAOS_SEED", 2);
        double ttl = Settings.Number("CHAOS_TTL", 6), minutes = Settings.Number("CHAOS_MINUTES", 1);
        var options = new ChaosOptions
        {
            Nodes = (int)Settings.Number("CHAOS_NODES", 3), Ttl = ttl, LoopWait = Math.Max(0.5, ttl / 5), RetryTimeout = ttl * 0.3, Failsafe = seed % 2 == 1,
            SynchronousMode = Settings.Text("CHAOS_MODE", "on"), Dynamic = """{ "synchronous_mode_strict": true }""",
            ConfigurePostgres = static (node, postgresql) =>
            {
                FailingTool.Install(node, postgresql);
                postgresql["remove_data_directory_on_rewind_failure"] = node.Number % 2 == 1;
            },
        };
        var report = new Report();
        var watch = new Stopwatch();
        IEnumerable<DataFault> schedule = DataFault.Tour(TimeSpan.FromSeconds(ttl));
        if (Settings.Has("CHAOS_BEST_COPY"))
        {
            schedule = DataFault.Draw(seed, TimeSpan.FromSeconds(ttl), options.Nodes).TakeWhile(_ => watch.Elapsed.TotalMinutes < minutes);
            report.Say(string.Create(CultureInfo.InvariantCulture,
                $"tests/chaos/run --best-copy --minutes {minutes} --seed {seed} --nodes {options.Nodes} --ttl {ttl} --mode {options.SynchronousMode} --transport {options.Transport}"));
        }
        try
        {
            await ChaosCluster.RunAsync(options, cluster =>
            {
                watch.Start();
                return RunAsync(cluster, schedule, seed, report);
            });
        }
        catch (Exception e)
        {
            report.Say($"FAILED: {e.Message.Split('\n')[0]}");
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
    }

    private static async Task RunAsync(ChaosCluster cluster, IEnumerable<DataFault> schedule, int seed, Report report)
    {
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, seed);
        var person = new Operator(cluster, report.Say);
        History? history = null;
        try
        {
            var striker = new DataStriker(cluster, workload, person, report.Say);
            List<DataFaultKind> done = [];
            foreach (DataFault fault in schedule)
            {
                await striker.RunAsync(fault);
                done.Add(fault.Kind);
            }
            history = await workload.EndAsync() with { LossClaims = person.LossClaims };
            Verdict verdict = Checker.Judge(history);
            Anomaly[] wrong = [.. verdict.Anomalies.DistinctBy(static anomaly => anomaly.Kind)];
            report.Say($"--- judgement of {Count(done)}");
            report.Tell(verdict, workload.Ledger, wrong);
            report.Say($"explain reported {Count(history.LossClaims.Select(static claim => claim.Loss))}; denied losses "
                + $"{verdict.Count(AnomalyKind.DeniedLoss)}; left out for nodes that were promoted by hand {verdict.PromotedByHand}");
            report.Say(cluster.Addresses.Summary);
            Assert.True(wrong.Length == 0, string.Join("\n", wrong.Select(static anomaly => anomaly.ToString())));
            Assert.Empty(cluster.Addresses.Doubles);
        }
        finally
        {
            Results.Save(cluster, history ?? workload.Ledger.ToHistory(new Dictionary<int, long[]>()), "best copy");
        }
    }

    private static string Count<T>(IEnumerable<T> kinds)
        where T : struct, Enum => string.Join(", ", kinds.Order().CountBy(static kind => kind).Select(static pair => $"{pair.Value} {pair.Key}"));
}
