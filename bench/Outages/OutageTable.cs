using System.Diagnostics;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Outages;

/// <summary>The write pauses of an application behind the generated proxy, beside Patroni or beside a bare script.</summary>
internal sealed class OutageTable(Workplace workplace, string name) : IDisposable
{
    private const string Ours = "Patroni.Raft";
    private readonly GuideCluster cluster = new(workplace, name);
    private readonly List<Run> runs = [];
    private PatroniTakeover? patroni;
    private ScriptedCluster? script;
    private int loopWaitSeconds = 1;

    /// <summary>Something that happens to the primary.</summary>
    private sealed record Event(string Title, Func<HarnessNode, Task> CauseAsync);

    private sealed record Run(string Title, string System, TimeSpan Pause, int Errors);

    private Event Switchover => new("Switchover", SwitchOverAsync);

    private static Event Stop => new("Stop of the primary's service", static primary =>
    {
        primary.SignalAgent(ProcessControl.SigTerm);
        return primary.AgentExitAsync();
    });

    private Event SlowArchive => new("Switchover while archiving takes 8 s", primary =>
    {
        cluster.Archive.Delay(new(Archive: 8));
        return SwitchOverAsync(primary);
    });

    private Event LostHost => new("The primary's host stops answering", primary =>
    {
        cluster.Hosts.Lose(primary);
        return primary.AgentExitAsync();
    });

    /// <summary>Planned changes and a lost host, without a limit on the load.</summary>
    public async Task CompareWithPatroniAsync(int planned, int others)
    {
        GeneratedProxy proxy = await StartAsync();
        await MeasureAsync(Ours, proxy, rate: null, (planned, [Switchover, Stop]), (others, [SlowArchive, LostHost]));
        if (workplace.Patroni.Length == 0) return;

        patroni = new(cluster);
        await patroni.StartAsync(PatroniTiming.Defaults);
        await proxy.AdaptToPatroniAsync();
        foreach (PatroniTiming timing in new[] { PatroniTiming.Defaults, PatroniTiming.Fastest })
        {
            await Rest.SendAsync(HttpMethod.Patch, cluster.Nodes[0].ApiUrl + "/config", timing.Json);
            // Each member reads the change in its next loop, and shows that nowhere.
            await Task.Delay(TimeSpan.FromSeconds(2 * loopWaitSeconds));
            if ((int?)(await cluster.Nodes[1].GetAsync("/config")).Json?["ttl"] != timing.Ttl)
                throw new InvalidOperationException($"Patroni does not have the timing {timing}.");
            loopWaitSeconds = timing.LoopWait;
            await MeasureAsync(timing.Title, proxy, rate: null, (others, [Switchover, Stop, SlowArchive, LostHost]));
        }
    }

    /// <summary>Switchovers at a third of pgbench's maximum.</summary>
    public async Task CompareWithScriptAsync(int count)
    {
        GeneratedProxy proxy = await StartAsync();
        int rate = await PgbenchLoad.MaximumRateAsync(workplace, proxy.Conninfo) / 3;
        Event[] paced = [Switchover with { Title = $"Switchover at {rate} transactions a second" }];
        await MeasureAsync(Ours, proxy, rate, (count, paced));
        script = new(cluster, proxy);
        await script.TakeOverAsync();
        await MeasureAsync("Script", proxy, rate, (count, paced));
        await GuideCluster.CatchUpAsync(script.Primary);
        await script.StopArchivingAsync();
        await MeasureAsync("Script, without an archive", proxy, rate, (count, paced));
    }

    public void Print()
    {
        Console.WriteLine($"{Report.Heading(workplace)}\n");
        Console.WriteLine("| Event | System | Runs | Pause, median | Maximum | Client errors in all runs "
            + $"| {Ours}'s median against it |\n|---|---|---|---|---|---|---|");
        foreach (IGrouping<string, Run> subject in runs.GroupBy(static run => run.Title))
        {
            var ours = new Durations(subject.Where(static run => run.System == Ours).Select(static run => run.Pause));
            foreach (IGrouping<string, Run> row in subject.GroupBy(static run => run.System))
            {
                var pauses = new Durations(row.Select(static run => run.Pause));
                (string title, string ratio) = row.Key == Ours ? (subject.Key, "") : ("", ours.Against(pauses));
                Console.WriteLine($"| {title} | {row.Key} | {pauses.Count} | {pauses.MedianAndMaximum} "
                    + $"| {row.Sum(static run => run.Errors)} | {ratio} |");
            }
        }
    }

    public void Dispose()
    {
        script?.Dispose();
        cluster.Dispose();
    }

    private async Task<GeneratedProxy> StartAsync()
    {
        await cluster.StartAsync();
        var proxy = new GeneratedProxy(cluster);
        await proxy.StartAsync();
        await PgbenchLoad.CreateTablesAsync(workplace, proxy.Conninfo);
        await SettleAsync();
        return proxy;
    }

    /// <summary>The events of a series alternate, so that a drift of the machine's speed affects all alike.</summary>
    private async Task MeasureAsync(string system, GeneratedProxy proxy, int? rate, params (int Count, Event[] Events)[] series)
    {
        await (await SettleAsync()).SqlAsync("TRUNCATE written");
        await using var writer = new Writer([proxy.ConnectionString], TimeSpan.FromMilliseconds(10));
        await using var load = new PgbenchLoad(workplace, proxy.Conninfo, rate);
        foreach (Event happening in series.SelectMany(static one => Enumerable.Repeat(one.Events, one.Count)).SelectMany(static one => one))
        {
            HarnessNode primary = await SettleAsync();
            await writer.MoreAsync(40);
            // The event begins at any moment between two lease renewals.
            await Task.Delay(TimeSpan.FromSeconds(Random.Shared.NextDouble() * loopWaitSeconds));
            (long since, int errors) = (Stopwatch.GetTimestamp(), writer.Failed + load.Errors);
            await happening.CauseAsync(primary);
            await writer.MoreAsync(40);
            runs.Add(new(happening.Title, system, writer.LongestGapSince(since), writer.Failed + load.Errors - errors));
            Console.Error.WriteLine($"{DateTime.Now:HH:mm:ss.fff} {runs[^1]}");
            Repair(primary);
        }
        await writer.StopAsync();
        long[] rows = await (await SettleAsync()).SqlAsync<long[]>("SELECT array(SELECT id FROM written)");
        if (writer.AcknowledgedRows.Except(rows).Any()) throw new InvalidOperationException($"{system} has lost commits.");
    }

    private async Task<HarnessNode> SettleAsync()
    {
        HarnessNode primary = script?.Primary ?? await cluster.HealthyAsync();
        await GuideCluster.CatchUpAsync(primary);
        // After an event, the former primary archives its backlog and the new one reads the repository.
        await Wait.ForAsync("pgBackRest to end", () => Task.FromResult(IsBackupToolRunning() ? null : primary), pauseMs: 300);
        return primary;
    }

    private static bool IsBackupToolRunning() =>
        ProcessControl.Where(static id => File.ReadAllText($"/proc/{id}/comm") == "pgbackrest\n").Count > 0;

    private async Task SwitchOverAsync(HarnessNode primary)
    {
        HarnessNode candidate = cluster.Nodes[ProfileHosts.NumberOf(primary) % cluster.Nodes.Length];
        if (script is not null)
        {
            await script.SwitchOverAsync(primary, candidate);
            return;
        }
        ApiAnswer answer = await primary.AskForSwitchoverAsync(candidate, Wait.Seconds);
        await Wait.UntilAsync($"the new primary after {answer}", candidate.IsPrimaryAsync);
    }

    private void Repair(HarnessNode node)
    {
        cluster.Archive.Delay(Slowness.None);
        if (node.AgentRuns) return;
        cluster.Hosts.Network.Plug(ProfileHosts.NumberOf(node));
        patroni?.StartEtcd(node);
        node.Start();
    }
}
