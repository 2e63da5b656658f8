namespace Patroni.Raft.Tests.Shared;

/// <summary>A long series of similar cases. <c>./test --all</c> sets TEST_SAMPLE to a seed, and other runs take every case.</summary>
internal static class Sweep
{
    /// <summary>All cases, or a seeded sample of them in their original order.</summary>
    /// <param name="name">Gives each sweep its own sample.</param>
    /// <param name="size">The size of the sample.</param>
    /// <param name="cases">The whole sweep.</param>
    public static IEnumerable<T> Of<T>(string name, int size, params T[] cases)
    {
        if (!int.TryParse(Environment.GetEnvironmentVariable("TEST_SAMPLE"), out int seed)) return cases;
        int[] order = [.. Enumerable.Range(0, cases.Length)];
        new Random(seed + name.Sum(static letter => letter)).Shuffle(order);
        return order.Take(size).Order().Select(index => cases[index]);
    }
}
