using System.Globalization;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Measures what an agent, its guard and its backends hold.</summary>
internal static class AgentFootprint
{
    /// <summary>pg_stat_activity does not show a login that waits for a lock.</summary>
    public const string WaitingLogins = """
        SELECT count(DISTINCT pid) FROM pg_locks WHERE NOT granted AND pid NOT IN (SELECT pid FROM pg_stat_activity)
        """;

    private const string Backends = """
        SELECT array(SELECT pid FROM pg_stat_activity WHERE application_name = 'Patroni.Raft' AND backend_type = 'client backend')
        """;

    /// <summary>Each figure with its name, and with the growth that is only noise. Memory is in kB.</summary>
    public static async Task<(string Name, long Value, long Noise)[]> MeasureAsync(TestNode node)
    {
        int[] backends = await node.SqlAsync<int[]>(Backends), programs = [node.AgentId, .. node.Guards];
        return
        [
            ($"{node.Name} connections", backends.Length + await node.SqlAsync<long>(WaitingLogins), 0),
            ($"{node.Name} backend memory", backends.Sum(MemoryOf), 512),
            ($"{node.Name} backend descriptors", backends.Sum(DescriptorsOf), 0),
            // The runtime compiles hot methods again, and sizes its heap by the rate of allocations.
            ($"{node.Name} agent memory", programs.Sum(MemoryOf), 8 << 10),
            ($"{node.Name} agent descriptors", programs.Sum(DescriptorsOf), 0),
        ];
    }

    /// <summary>Shared buffers and mapped files are left out.</summary>
    private static long MemoryOf(int process) => OrZero(() => File.ReadLines($"/proc/{process}/status")
        .Select(static line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
        .Sum(static words => words is ["RssAnon:" or "VmSwap:", var size, _] ? long.Parse(size, CultureInfo.InvariantCulture) : 0));

    private static long DescriptorsOf(int process) => OrZero(() => Directory.GetFileSystemEntries($"/proc/{process}/fd").Length);

    /// <summary>The session of a check can end at any time.</summary>
    private static long OrZero(Func<long> read)
    {
        try
        {
            return read();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }
}
