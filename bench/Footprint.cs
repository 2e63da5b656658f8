namespace Patroni.Raft.Bench;

/// <summary>Memory and processor time of the manager of three idle nodes, PostgreSQL excluded.</summary>
/// <param name="PssMib">Proportional set size of all of them.</param>
/// <param name="CpuPercentOfACore">Processor time.</param>
internal sealed record Footprint(double PssMib, double CpuPercentOfACore)
{
    /// <summary>Lets the cluster rest for 10 s, then watches for the given time; memory is read at its end.</summary>
    public static async Task<Footprint> MeasureAsync(ManagedCluster cluster, TimeSpan watched)
    {
        await Task.Delay(TimeSpan.FromSeconds(10));
        var before = Ticks(cluster);
        await Task.Delay(watched);
        var after = Ticks(cluster);
        var spent = after.Sum(p => p.Value - before.GetValueOrDefault(p.Key));
        return new(after.Keys.Sum(Processes.PssKib) / 1024.0, spent / watched.TotalSeconds);
    }

    private static Dictionary<int, long> Ticks(ManagedCluster cluster) =>
        cluster.ManagerProcesses().ToDictionary(id => id, Processes.CpuTicks);
}
