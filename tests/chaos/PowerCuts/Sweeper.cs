using System.Diagnostics;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>Runs trials one after the other, on the same cluster where possible, and collects the failures.</summary>
internal sealed class Sweeper(Report report) : IAsyncDisposable
{
    private SweepCluster? cluster;
    private int wear;

    public List<string> Failures { get; } = [];

    /// <summary>The cuts of a procedure, in the order of their writes.</summary>
    public async Task<List<PowerCut>> FindCutsAsync(Procedure procedure)
    {
        List<string> writes = await ListAsync(procedure);
        List<PowerCut> cuts = [];
        foreach (string write in writes)
        {
            // An atomic replacement has two flushes. One node is cut at the first, and all nodes at the second.
            bool isRename = write.Contains(WriteNames.Rename, StringComparison.Ordinal);
            bool isContent = write.Contains(WriteNames.Content, StringComparison.Ordinal);
            if (!isRename) cuts.Add(new(write, HitsAll: false));
            if (isRename || (!isContent && procedure.Members > 0)) cuts.Add(new(write, HitsAll: true));
        }
        report.Say($"{procedure.Name} has {cuts.Count} cuts, at: {string.Join(' ', writes)}");
        return cuts;
    }

    /// <summary>Tries each cut once, and returns those that were not reached.</summary>
    public async Task<List<PowerCut>> SweepAsync(Procedure procedure, IEnumerable<PowerCut> cuts)
    {
        List<PowerCut> open = [.. cuts], unreached = [];
        while (open.Count > 0)
        {
            int before = open.Count;
            if (await RunAsync(procedure, open) is { } trial) unreached.AddRange(trial.Tried.Except(trial.Reached));
            if (open.Count < before) continue;
            // The preparation has failed, or no stage has the role of this cut.
            unreached.Add(open[0]);
            open.RemoveAt(0);
        }
        return unreached;
    }

    private async Task<List<string>> ListAsync(Procedure procedure)
    {
        // A used cluster has files, such as timeline histories, whose writes would not recur on the next cluster.
        if (wear > 0) await DisposeAsync();
        return (await RunAsync(procedure, []))?.Writes ?? [];
    }

    /// <summary>Returns null after a failure.</summary>
    private async Task<Trial?> RunAsync(Procedure procedure, List<PowerCut> open)
    {
        var watch = Stopwatch.StartNew();
        if (wear + procedure.Wear > 100 || cluster?.Members.Count > procedure.Members) await DisposeAsync();
        SweepCluster used = cluster ??= new();
        wear += procedure.Wear;
        var trial = new Trial(used, open);
        try
        {
            await using (trial)
            {
                await used.Hosts.RunAsync(async () =>
                {
                    await used.GrowAsync(procedure.Members);
                    await procedure.RunAsync(trial);
                    await used.VerifyAsync();
                });
            }
        }
        catch (ScenarioFailedException error)
        {
            string names = string.Join(',', trial.Tried.DefaultIfEmpty().Select(procedure.NameOf));
            report.Say($"FAILED {names}: {error.Message}");
            Failures.Add($"{names}: {error.Message}");
            await DisposeAsync();
            return null;
        }
        foreach (PowerCut? cut in trial.Tried.DefaultIfEmpty())
        {
            string result = cut is null || trial.Reached.Contains(cut) ? "passed" : "unreached";
            report.Say($"{result} {procedure.NameOf(cut)} ({watch.Elapsed.TotalSeconds:F0} s)");
        }
        return trial;
    }

    public async ValueTask DisposeAsync()
    {
        if (cluster is not null) await cluster.DisposeAsync();
        (cluster, wear) = (null, 0);
    }
}
