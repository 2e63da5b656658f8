using System.Diagnostics;
using Patroni.Raft.ChaosTests.Clients;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.ChaosTests.Nemesis;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Cli.Sandbox.Clients;
using Xunit;

namespace Patroni.Raft.ChaosTests;

/// <summary>
/// The production profile passes its oracle. CHAOS_PROFILE selects a run of CHAOS_MINUTES. The short run joins the
/// collection to keep the load low.
/// </summary>
[Collection("one cluster at a time")]
public sealed class ProfileTests
{
    private static readonly string Mode = Settings.Text("CHAOS_PROFILE", "short");
    private static readonly int Seed = (int)Settings.Number("CHAOS_SEED", 1);
    private static readonly double Minutes = Settings.Number("CHAOS_MINUTES", 1);

    private readonly Slowness bounds =
        (Mode == "short" ? new(Archive: 7, Restore: 0.5, Checkpoint: 5, Login: 2, Latency: 0.1) : Slowness.Bounds)
        .Only(Settings.Text(Slowness.Variable, Mode == "lasting" ? "archive" : "all"));

    private readonly Random random = new(Seed);
    private readonly Report report = new();
    private readonly Stopwatch watch = Stopwatch.StartNew();
    private readonly List<string> failures = [];
    private History? history;

    /// <summary>Distant sites need a long Raft election timeout, and the lease must outlast an election.</summary>
    private double Ttl => Math.Max(Settings.Number("CHAOS_TTL", 10), Math.Round(100 * bounds.Latency));

    [Fact]
    public async Task Production_profile_passes_its_oracle()
    {
        if (Mode != "short")
            report.Say($"tests/chaos/run --profile {Mode} --minutes {Minutes} --seed {Seed} --ttl {Ttl} --slowness {bounds}");
        await using var cluster = new ChaosCluster(new()
        {
            Nodes = ProductionProfile.NodeCount, SynchronousMode = "quorum",
            LoginSeconds = Mode == "lasting" ? 3 + bounds.Login : 30, StatementSeconds = Mode == "lasting" ? 20 : 300,
        });
        await using var profile = new ProductionProfile(cluster, new()
        {
            Network = cluster.Network, MaximumLatency = bounds.Latency,
            // In the short run no lease has to expire, and none may expire because the machine is busy.
            Dynamic = Mode == "short" ? ProfileOptions.LongTimeouts : $$"""{ "ttl": {{Ttl}}, "retry_timeout": {{(int)(Ttl * 0.3)}} }""",
        });
        try
        {
            await cluster.RunAsync(() => RunAsync(cluster, profile));
        }
        catch (Exception e)
        {
            report.Say($"FAILED: {e.Message.Split('\n')[0]}");
            throw new InvalidOperationException($"{report}\n{e.Message}", e);
        }
        finally
        {
            Results.Save(cluster, history ?? new Ledger().ToHistory(new Dictionary<int, long[]>()), $"profile-{Mode}");
        }
    }

    private async Task RunAsync(ChaosCluster cluster, ProductionProfile profile)
    {
        await profile.StartAsync();
        cluster.CommandFile = cluster[1].ClusterFile;
        Say("the profile is ready");
        watch.Restart();
        HarnessNode[] lost = [];
        if (Mode == "lasting") await InjectFaultsAsync(cluster, profile);
        else if (Mode == "quiet") await WatchReportsAsync(profile);
        else await MakeChangesAsync(profile);
        if (Mode == "short") lost = [await LosePrimaryAsync(cluster, profile)];
        Say("the oracle checks the data");
        Fail(await ProfileOracle.JudgeAsync(profile, lost));
        int reports = profile.Events.All.Count(static one => one.Type == "slot_ended" && one["slot"] == ProductionProfile.Slot);
        Say($"--- {profile.Writer.Acknowledged} commits through the proxy, {profile.Consumer.Rows.Count} changes consumed, "
            + $"{reports} reports about the logical slot, {failures.Count} findings");
        Assert.True(failures.Count == 0, $"{failures.Count} findings");
    }

    private async Task MakeChangesAsync(ProductionProfile profile)
    {
        var changes = new PlannedChanges(profile, new(Seed), line => Say($"  {line}"));
        var disruptions = new DisruptionCheck(profile);
        foreach (PlannedChange change in Mode == "short" ? [PlannedChange.Switchover] : UntilTheEnd(DrawChanges()))
        {
            await PrepareAsync(profile, change.ToString());
            long since = Stopwatch.GetTimestamp();
            Fail(disruptions.Judge(await changes.MakeAsync(change)));
            Say($"  settled; longest pause behind the proxy {profile.Writer.LongestGapSince(since).TotalSeconds:F1} s");
        }
    }

    /// <summary>Slowness alone must cause no problem, and must leave no check without a result.</summary>
    private async Task WatchReportsAsync(ProductionProfile profile)
    {
        await PrepareAsync(profile, "no change");
        HarnessNode primary = await profile.PrimaryAsync();
        HashSet<string> reported = [];
        using PeriodicTimer rate = new(TimeSpan.FromSeconds(1));
        for (var quiet = Stopwatch.StartNew(); quiet.Elapsed.TotalMinutes < Minutes; await rate.WaitForNextTickAsync())
            Fail(MemberReports.In((await primary.GetAsync("/cluster")).Json!).Where(reported.Add));
    }

    /// <summary>The primary is lost for good while its archiver is behind.</summary>
    private async Task<HarnessNode> LosePrimaryAsync(ChaosCluster cluster, ProductionProfile profile)
    {
        await profile.SlowDownAsync(new(Archive: bounds.Archive));
        await profile.SwitchWalAsync(2);
        ChaosNode primary = await cluster.PrimaryAsync();
        Say($"{primary.Name} is lost");
        primary.KillAll();
        return primary;
    }

    private async Task InjectFaultsAsync(ChaosCluster cluster, ProductionProfile profile)
    {
        await using Workload workload = await Workload.StartAsync(cluster.DataNodes, Seed);
        await using NewClient client = await NewClient.StartAsync(cluster);
        var striker = new LastingStriker(cluster, new(cluster, workload.Ledger, report.Say), client);
        TimeSpan bound = TimeSpan.FromSeconds(Math.Max(Ttl, 15) + 10);
        LastingFault[] faults = Settings.Chosen(LastingFault.All, static fault => fault.Name);
        foreach (LastingFault fault in UntilTheEnd(LastingFault.Draw(Seed, faults)))
        {
            await PrepareAsync(profile, fault.ToString());
            long since = Stopwatch.GetTimestamp();
            (ChaosNode node, TimeSpan outage) = await striker.RunAsync(fault, bound);
            await cluster.WholeAsync(profile.Deadline);
            await profile.SettleAsync();
            Say($"  on {node.Name}: outage {outage.TotalSeconds:F1} s for a new client, "
                + $"{profile.Writer.LongestGapSince(since).TotalSeconds:F1} s behind the proxy");
            // Every other kind of slowness can add its own time to a failover.
            if (outage > bound && profile.Slowness with { Archive = 0 } == Slowness.None)
                Fail([$"the outage exceeds {bound.TotalSeconds} s"]);
        }
        history = await workload.EndAsync();
        Verdict verdict = Checker.Judge(history);
        report.Tell(verdict, workload.Ledger, []);
        Fail(verdict.Anomalies.Take(30));
    }

    /// <summary>Sets the slowness, and gives the archiver and the checkpointer work.</summary>
    private async Task PrepareAsync(ProductionProfile profile, string next)
    {
        Slowness slowness = Mode is "short" or "quiet" ? bounds : bounds.Draw(random);
        Say($"{next} with {slowness}");
        await profile.SlowDownAsync(slowness);
        await profile.DirtyPagesAsync();
        await profile.SwitchWalAsync(Mode == "lasting" ? 1 : 2);
    }

    /// <summary>Every other change is a switchover.</summary>
    private IEnumerable<PlannedChange> DrawChanges()
    {
        PlannedChange[] round = Settings.Chosen(Enum.GetValues<PlannedChange>(), static change => change.ToString());
        while (true)
        {
            random.Shuffle(round);
            foreach (PlannedChange change in round)
            {
                if (change == PlannedChange.Switchover && round.Length > 1) continue;
                if (round.Contains(PlannedChange.Switchover)) yield return PlannedChange.Switchover;
                yield return change;
            }
        }
    }

    private IEnumerable<T> UntilTheEnd<T>(IEnumerable<T> schedule) =>
        schedule.TakeWhile((_, index) => index == 0 || watch.Elapsed.TotalMinutes < Minutes);

    /// <summary>The run continues, and fails at its end.</summary>
    private void Fail(IEnumerable<object> findings)
    {
        foreach (object finding in findings)
        {
            failures.Add($"{finding}");
            Say($"  FINDING {finding}");
        }
    }

    private void Say(string line) => report.Say($"{watch.Elapsed.TotalSeconds,7:F1} s  {line}");
}
