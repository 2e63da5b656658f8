using System.Diagnostics;
using System.Text.Json.Nodes;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>
/// Commits resume while a fault is still in place, and a load that resembles a fault causes no failover. With
/// CHAOS_LIVENESS=1 the tests run for CHAOS_MINUTES. The short forms join the collection to keep the load low.
/// </summary>
[Collection("one cluster at a time")]
public sealed class LivenessTests
{
    private static readonly bool IsLong = Settings.Has("CHAOS_LIVENESS");
    private static readonly int Seed = (int)Settings.Number("CHAOS_SEED", 1);
    private static readonly double Minutes = Settings.Number("CHAOS_MINUTES", 1), Ttl = Settings.Number("CHAOS_TTL", 10);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(IsLong ? Math.Max(Ttl, 15) : 5);
    private static readonly TimeSpan Bound = StallTimeout + TimeSpan.FromSeconds(10);
    private readonly Report report = new();
    private readonly Stopwatch watch = new();

    [Fact]
    public Task Lasting_faults_do_not_keep_new_clients_from_committing() => RunAsync("lasting", async (cluster, workload, client) =>
    {
        IEnumerable<LastingFault> schedule = IsLong
            ? UntilTheEnd(LastingFault.Draw(Seed, Settings.Chosen(LastingFault.All, static fault => fault.Name)))
            : [new(ServiceFault.PauseReplay, Victim.SyncStandby, true), new(ServiceFault.StopWalSenders, Victim.Primary, true)];
        var striker = new LastingStriker(cluster, new(cluster, workload.Ledger, report.Say), client);
        List<TimeSpan> outages = [];
        foreach (LastingFault drawn in schedule)
        {
            // Strict mode forbids commits when one of two copies is lost.
            LastingFault fault = cluster.DataNodes.Count > 2 ? drawn : drawn with { IsStrict = false };
            Say($"{fault}");
            (ChaosNode node, TimeSpan outage) = await striker.RunAsync(fault, IsLong ? Bound : TimeSpan.Zero);
            outages.Add(outage);
            Say($"  on {node.Name}: outage {outage.TotalSeconds:F1} s{(outage > Bound ? ", BEYOND THE BOUND" : "")}");
            await cluster.WholeAsync();
            await workload.MoreAsync(20);
        }
        int late = outages.Count(static outage => outage > Bound);
        string summary = $"{outages.Count} faults, longest outage {outages.Max().TotalSeconds:F1} s, beyond {Bound.TotalSeconds} s: {late}";
        // A loaded machine stretches times, so the short form has a wider bound.
        return (summary, outages.Max() <= (SpeedLimit.IsEnforced ? Bound : 4 * Bound));
    });

    [Fact]
    public Task False_alarms_cause_no_failover_and_no_fence() => RunAsync("false-alarms", async (cluster, workload, client) =>
    {
        ChaosNode primary = await cluster.PrimaryAsync();
        string epoch = await primary.EpochAsync();
        var alarms = new FalseAlarms(cluster, primary, client, IsLong ? Bound + TimeSpan.FromSeconds(10) : StallTimeout * 1.6);
        int count = 0;
        foreach (Load load in IsLong ? UntilTheEnd(DrawLoads()) : [Load.StrictWithHungStandbys])
        {
            Say($"{load}");
            long before = await primary.LastEventAsync();
            Say($"  {await alarms.RunAsync(load)}");
            await cluster.WholeAsync();
            await workload.MoreAsync(20);
            JsonArray events = await Wait.ForAsync("the events",
                async () => (await primary.GetAsync($"/events?since={before}&limit=1000")).Json?["events"] as JsonArray);
            Assert.DoesNotContain(events, static record => (string?)record!["event"]!["type"] is "vacancy_opened" or "guard_fenced");
            Assert.Equal((epoch, alarms.Postmaster), (await primary.EpochAsync(), primary.PostmasterId()));
            count++;
        }
        return ($"{count} loads, no failover and no fence", true);
    });

    private static IEnumerable<Load> DrawLoads()
    {
        var random = new Random(Seed);
        Load[] round = Settings.Chosen(Enum.GetValues<Load>(), static load => load.ToString());
        while (true)
        {
            random.Shuffle(round);
            foreach (Load load in round) yield return load;
        }
    }

    private IEnumerable<T> UntilTheEnd<T>(IEnumerable<T> schedule) =>
        schedule.TakeWhile((_, index) => index == 0 || watch.Elapsed.TotalMinutes < Minutes);

    private void Say(string line) => report.Say($"{watch.Elapsed.TotalSeconds,7:F1} s  {line}");

    private async Task RunAsync(string name, Func<ChaosCluster, Workload, NewClient, Task<(string Summary, bool IsInTime)>> scenario)
    {
        // In the short forms no lease has to expire, and none may expire because the machine is busy.
        var options = new ChaosOptions
        {
            Nodes = (int)Settings.Number("CHAOS_NODES", 3), Witness = IsLong && Settings.Text("CHAOS_LAYOUT", "") == "witness",
            Ttl = IsLong ? Ttl : 30, LoopWait = Math.Max(0.5, Ttl / 5), RetryTimeout = Ttl * 0.3,
            SynchronousMode = Settings.Text("CHAOS_MODE", "on"),
            Dynamic = IsLong ? null : $$"""{ "primary_stall_timeout": {{StallTimeout.TotalSeconds}} }""",
        };
        if (IsLong)
        {
            report.Say($"tests/chaos/run --{name} --minutes {Minutes} --seed {Seed} --nodes {options.Nodes} --ttl {Ttl} "
                + $"--layout {(options.Witness ? "witness" : "data")} --mode {options.SynchronousMode} --transport {options.Transport}");
        }
        try
        {
            await ChaosCluster.RunAsync(options, async cluster =>
            {
                await using Workload workload = await Workload.StartAsync(cluster.DataNodes, Seed);
                await using NewClient client = await NewClient.StartAsync(cluster);
                History? history = null;
                try
                {
                    watch.Start();
                    (string summary, bool isInTime) = await scenario(cluster, workload, client);
                    Verdict verdict = Checker.Judge(history = await workload.EndAsync());
                    report.Say($"--- {summary}");
                    report.Tell(verdict, workload.Ledger, verdict.Anomalies);
                    Assert.Empty(verdict.Anomalies);
                    Assert.Empty(cluster.Addresses.Doubles);
                    Assert.True(isInTime, summary);
                }
                finally
                {
                    Results.Save(cluster, history ?? workload.Ledger.ToHistory(new Dictionary<int, long[]>()), name);
                }
            });
        }
        catch (Exception e)
        {
            report.Say($"FAILED: {e.Message.Split('\n')[0]}");
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
    }
}
