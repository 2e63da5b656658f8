using System.Collections.Concurrent;
using Patroni.Raft.Agent.Node;

namespace Patroni.Raft.Cli.Node;

/// <summary>
/// Messages on their way to somebody who may be slow or hang - a pipe nobody reads, a disk in trouble - and for whom the sender must not wait:
/// a thread of its own delivers, and what does not fit meanwhile is lost and counted, as in Patroni (<c>log.max_queue_size</c>).
/// </summary>
/// <typeparam name="T">A message.</typeparam>
internal sealed class DeliveryQueue<T> : IDisposable
{
    private readonly BlockingCollection<T> messages = [];
    private readonly Thread deliverer;
    private readonly TimeSpan lastWords;
    private long lost;
    private int ended;

    /// <param name="name">Name of the thread.</param>
    /// <param name="deliver">Delivers one message; it must not throw.</param>
    /// <param name="size">Messages kept at most.</param>
    /// <param name="lastWords">How long the end waits for what is left.</param>
    public DeliveryQueue(string name, Action<T> deliver, int size, TimeSpan lastWords)
    {
        Size = size;
        this.lastWords = lastWords;
        deliverer = new(() =>
        {
            foreach (T message in messages.GetConsumingEnumerable()) deliver(message);
        })
        { IsBackground = true, Name = name };
        deliverer.Start();
    }

    /// <summary>Messages kept at most.</summary>
    public int Size { get; set; }

    /// <summary>Messages waiting, and messages lost since the start.</summary>
    public LogBacklog Backlog => new(messages.Count, Interlocked.Read(ref lost));

    /// <summary>Takes a message, or counts it as lost. Never waits.</summary>
    public void Add(T message)
    {
        try
        {
            if (messages.Count < Size && messages.TryAdd(message)) return;
        }
        catch (InvalidOperationException)
        {
            // It has ended.
        }
        Interlocked.Increment(ref lost);
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref ended, 1) == 1) return;
        messages.CompleteAdding();
        // The collection is not disposed while a deliverer that hangs still reads from it.
        if (deliverer.Join(lastWords)) messages.Dispose();
    }
}
