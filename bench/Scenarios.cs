using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench;

/// <summary>What one repetition gave; <see cref="Lost"/> counts acknowledged rows missing at the end.</summary>
/// <param name="WholeAgain">Null where the lost host was not brought back.</param>
internal sealed record Outage(TimeSpan LongestGap, int Acknowledged, int Lost, TimeSpan? WholeAgain);

/// <summary>The bad days, each written once for both systems.</summary>
internal static class Scenarios
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(120);

    /// <summary>All nodes from empty directories until one leads and the others stream.</summary>
    public static async Task<TimeSpan> WholeFromNothingAsync(ManagedCluster cluster)
    {
        var watch = Stopwatch.StartNew();
        cluster.Start();
        await cluster.WaitHealthyAsync(Limit);
        return watch.Elapsed;
    }

    /// <summary>The primary's host crashes; once somebody else takes writes its agent is started again.</summary>
    public static Task<Outage> HostCrashAsync(ManagedCluster cluster) => MeasureAsync(cluster, async (leader, writer) =>
    {
        cluster.CrashHost(leader);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        cluster.StartAgent(leader);
    });

    /// <summary>A human asks for another primary: a synchronous standby, where there are any.</summary>
    public static Task<Outage> SwitchoverAsync(ManagedCluster cluster) => MeasureAsync(cluster, async (leader, writer) =>
    {
        var candidate = cluster.IsSynchronous ? (await cluster.WaitSynchronousAsync(leader, Limit))[0] : cluster.Nodes.First(n => n != leader);
        await ManagedCluster.SwitchoverAsync(leader, candidate);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
    });

    /// <summary>The primary's postmaster alone is killed.</summary>
    public static Task<Outage> PostmasterCrashAsync(ManagedCluster cluster) => MeasureAsync(cluster, async (leader, writer) =>
    {
        ManagedCluster.CrashPostmaster(leader);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
    });

    /// <summary>
    /// The primary's host crashes, and stays away, when the given part of loop_wait has gone by since the turns of the managers: with a long
    /// loop_wait that decides how much of the lease is left.
    /// </summary>
    public static async Task<Outage> LateHostCrashAsync(ManagedCluster cluster, Timing timing, double phase)
    {
        await SlowDownAsync(cluster, timing, phase);
        await using var writer = await Outages.StartAsync(cluster);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        cluster.CrashHost(await cluster.WaitHealthyAsync(Limit));
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        var (gap, acknowledged, lost) = await writer.FinishAsync();
        return new Outage(gap, acknowledged, lost, null);
    }

    /// <summary>The same with a host that lives on, cut off from the other nodes and from clients until somebody else takes writes.</summary>
    public static async Task<Outage> CutOffAsync(ManagedCluster cluster, Timing timing, double phase)
    {
        await SlowDownAsync(cluster, timing, phase);
        await using var writer = await Outages.StartAtEveryNodeAsync(cluster);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        var watch = Stopwatch.StartNew();
        cluster.CutOff(await cluster.WaitHealthyAsync(Limit));
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        var (gap, acknowledged, lost) = await writer.FinishAsync();
        cluster.EndCutOff();
        await cluster.WaitHealthyAsync(Limit);
        return new Outage(gap, acknowledged, lost, watch.Elapsed);
    }

    /// <summary>
    /// Every process of the primary's host stands still for a second while clients write as much as they can; whether another became primary.
    /// </summary>
    public static async Task<bool> FalseAlarmAsync(ManagedCluster cluster)
    {
        var leader = await cluster.WaitHealthyAsync(Limit);
        var timeline = await ManagedCluster.TimelineAsync(leader);
        await using var writer = await Outages.StartAsync(cluster, sessions: 16);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(0.5), Limit);
        await ManagedCluster.StandStillAsync(leader, TimeSpan.FromSeconds(1));
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        var after = await cluster.WaitHealthyAsync(Limit);
        return after != leader || await ManagedCluster.TimelineAsync(after) != timeline;
    }

    /// <summary>A human looks at the cluster: the median of ten calls of <c>list</c>, after one that warms the disk's cache up.</summary>
    public static async Task<TimeSpan> ListAsync(ManagedCluster cluster)
    {
        await cluster.WaitHealthyAsync(Limit);
        var times = new List<TimeSpan>();
        for (var i = 0; i <= 10; i++)
        {
            var watch = Stopwatch.StartNew();
            var output = await cluster.ListAsync();
            times.Add(watch.Elapsed);
            if (cluster.Nodes.FirstOrDefault(n => !output.Contains(n.Name, StringComparison.Ordinal)) is { } missing)
            {
                throw new InvalidOperationException($"The list does not name {missing.Name}: {output}");
            }
        }

        times.RemoveAt(0);
        times.Sort();
        return times[times.Count / 2];
    }

    /// <summary>
    /// Gives a cluster, which was formed with a short loop_wait because that saves minutes, the one to be measured with, and waits until the
    /// managers have taken the turn that goes by it and a part of the next pause is over.
    /// </summary>
    private static async Task SlowDownAsync(ManagedCluster cluster, Timing timing, double phase)
    {
        var leader = await cluster.WaitHealthyAsync(Limit);
        if (cluster.IsSynchronous) await cluster.WaitSynchronousAsync(leader, Limit);
        // Told again what it has, a cluster takes no turn.
        await ManagedCluster.ConfigureAsync(leader, new JsonObject { ["loop_wait"] = 1 });
        await ManagedCluster.ConfigureAsync(leader, new JsonObject { ["loop_wait"] = Settings.Number(timing.LoopWaitSeconds) });
        await Task.Delay(TimeSpan.FromSeconds(timing.LoopWaitSeconds * phase));
    }

    private static async Task<Outage> MeasureAsync(ManagedCluster cluster, Func<NodeAddress, Outages, Task> fault)
    {
        var leader = await cluster.WaitHealthyAsync(Limit);
        await using var writer = await Outages.StartAsync(cluster);
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(2), Limit);
        var watch = Stopwatch.StartNew();
        await fault(leader, writer);
        await cluster.WaitHealthyAsync(Limit);
        var whole = watch.Elapsed;
        await writer.WaitSteadyAsync(TimeSpan.FromSeconds(1), Limit);
        var (gap, acknowledged, lost) = await writer.FinishAsync();
        return new Outage(gap, acknowledged, lost, whole);
    }
}
