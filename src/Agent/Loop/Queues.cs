using System.Collections.Concurrent;
using System.Collections.Immutable;

namespace Patroni.Raft.Agent.Loop;

/// <summary>Queues in which work beside the loop leaves what it found.</summary>
internal static class Queues
{
    /// <summary>Empties a queue; one that is empty costs nothing.</summary>
    public static ImmutableArray<T> TakeAll<T>(this ConcurrentQueue<T> queue)
    {
        ImmutableArray<T> all = [];
        while (queue.TryDequeue(out T? one)) all = all.Add(one);
        return all;
    }
}
