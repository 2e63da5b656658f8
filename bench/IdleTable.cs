using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench;

/// <summary>The memory and the processor time that the managers of three idle nodes need, without PostgreSQL.</summary>
internal sealed class IdleTable(Workplace workplace, TimeSpan watched)
{
    public async Task PrintAsync()
    {
        using var cluster = new GuideCluster(workplace, "idle");
        await cluster.StartAsync();
        var proxy = new GeneratedProxy(cluster);
        await proxy.StartAsync();
        Console.WriteLine($"{Report.Heading(workplace)}\n");
        Console.WriteLine("| Three nodes | Memory (PSS) | Processor time |\n|---|---|---|");
        await PrintRowAsync("Patroni.Raft, with the guards", [.. cluster.Nodes.SelectMany(static node => node.Guards.Append(node.AgentId))]);
        if (workplace.Patroni.Length == 0) return;

        var patroni = new PatroniTakeover(cluster);
        await patroni.StartAsync(PatroniTiming.Defaults);
        await proxy.AdaptToPatroniAsync();
        await PrintRowAsync($"{PatroniTiming.Defaults.Title}, with etcd", [.. patroni.ProcessIds]);
    }

    private async Task PrintRowAsync(string title, int[] processes)
    {
        long before = processes.Sum(Processes.CpuTicks);
        await Task.Delay(watched);
        double percent = (processes.Sum(Processes.CpuTicks) - before) / watched.TotalSeconds;
        Console.WriteLine($"| {title} | {processes.Sum(Processes.PssKib) / 1024.0:0} MiB | {percent:0.0} % of a core |");
    }
}
