using System.Globalization;

namespace Patroni.Raft.IntegrationTests.Cluster.Harness;

/// <summary>Measures what an agent, its guard and its backends hold.</summary>
internal static class AgentFootprint
{
    /// <summary>Something that must not grow.</summary>
    /// <param name="Name">Its name.</param>
    /// <param name="UsualStep">The most that it may grow in most periods.</param>
    /// <param name="Total">The most that single events may add in all.</param>
    internal sealed record Figure(string Name, long UsualStep, long Total);

    /// <summary>pg_stat_activity does not show a login that waits for a lock.</summary>
    public const string WaitingLogins = """
        SELECT count(DISTINCT pid) FROM pg_locks WHERE NOT granted AND pid NOT IN (SELECT pid FROM pg_stat_activity)
        """;

    private const string Backends = """
        SELECT array(SELECT pid FROM pg_stat_activity WHERE application_name = 'Patroni.Raft' AND backend_type = 'client backend')
        """;

    /// <summary>Each figure with its value. Memory is in kB.</summary>
    public static async Task<(Figure Figure, long Value)[]> MeasureAsync(TestNode node)
    {
        int[] backends = await node.SqlAsync<int[]>(Backends), programs = [node.AgentId, .. node.Guards];
        return
        [
            (new($"{node.Name} connections", 0, 0), backends.Length + await node.SqlAsync<long>(WaitingLogins)),
            // A backend fills its caches again after an invalidation, and keeps the highest size of its heap.
            (new($"{node.Name} backend memory", 32, 1 << 10), backends.Sum(MemoryOf)),
            (new($"{node.Name} backend descriptors", 0, 0), backends.Sum(DescriptorsOf)),
            // The runtime compiles hot methods again, and sizes its heap by the rate of allocations.
            (new($"{node.Name} agent memory", 1 << 10, 8 << 10), programs.Sum(MemoryOf)),
            // The runtime keeps an assembly open from its first use on.
            (new($"{node.Name} agent descriptors", 0, 4), programs.Sum(DescriptorsOf)),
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
