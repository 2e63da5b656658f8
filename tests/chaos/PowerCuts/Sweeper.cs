using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;

namespace Patroni.Raft.ChaosTests.PowerCuts;

/// <summary>Runs trials one after the other, on the same cluster where possible, and collects the failures.</summary>
internal sealed class Sweeper(Report report) : IAsyncDisposable
{
    private SweepCluster? cluster;
    private int wear;

    public List<string> Failures { get; } = [];

    /// <summary>Runs a procedure undisturbed, and returns its cuts. A new write does not change the seeded order of the others.</summary>
    public async Task<PowerCut[]> FindCutsAsync(Procedure procedure, string seed)
    {
        List<string> writes = (await RunAsync(procedure, null))?.Writes ?? [];
        // An atomic replacement is one write with two flushes. One node is cut at the first, and all nodes at the second.
        PowerCut[] cuts =
        [
            .. writes.Where(static write => !write.Contains(WriteNames.Rename, StringComparison.Ordinal))
                .Select(static write => new PowerCut(write, HitsAll: false)),
            .. writes.Where(write => procedure.Members == 0
                    ? write.Contains(WriteNames.Rename, StringComparison.Ordinal)
                    : !write.Contains(WriteNames.Content, StringComparison.Ordinal))
                .Select(static write => new PowerCut(write, HitsAll: true)),
        ];
        report.Say($"{procedure.Name} has {cuts.Length} cuts, at: {string.Join(' ', writes)}");
        return [.. cuts.OrderBy(cut => BitConverter.ToUInt64(SHA256.HashData(Encoding.UTF8.GetBytes($"{seed} {cut}"))))];
    }

    /// <summary>Returns null after a failure.</summary>
    public async Task<Trial?> RunAsync(Procedure procedure, PowerCut? cut)
    {
        string name = $"{procedure.Name}/{cut?.ToString() ?? "undisturbed"}";
        var watch = Stopwatch.StartNew();
        if (wear + procedure.Wear > 100 || cluster?.Members.Count > procedure.Members) await DisposeAsync();
        SweepCluster used = cluster ??= new();
        wear += procedure.Wear;
        try
        {
            await using var trial = new Trial(used, cut);
            await used.Hosts.RunAsync(async () =>
            {
                await used.GrowAsync(procedure.Members);
                await procedure.RunAsync(trial);
                await used.VerifyAsync();
            });
            report.Say($"{(cut is null || trial.WasCut ? "passed" : "unreached")} {name} ({watch.Elapsed.TotalSeconds:F0} s)");
            return trial;
        }
        catch (ScenarioFailedException error)
        {
            report.Say($"FAILED {name}: {error.Message}");
            Failures.Add($"{name}: {error.Message}");
            await DisposeAsync();
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (cluster is not null) await cluster.DisposeAsync();
        (cluster, wear) = (null, 0);
    }
}
