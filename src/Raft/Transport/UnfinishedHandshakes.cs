using System.Collections.Concurrent;
using System.Net;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// Keeps a handshake running after its request has timed out, and gives it to the next request. On an overloaded host or
/// a slow link, TLS takes longer than one Raft request may, so starting again each time would never connect.
/// </summary>
internal sealed class UnfinishedHandshakes
{
    /// <summary>The limit of a handshake, and the time for which an unused one is kept.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<(EndPoint, ConnectionPurpose), Kept> kept = new();

    /// <summary>The handshake that an earlier request left; null when there is none or it has failed.</summary>
    public Task<(Stream Stream, EndPoint? Local)>? Take(EndPoint peer, ConnectionPurpose purpose) =>
        kept.TryRemove((peer, purpose), out var left) && left.Handshake is { IsFaulted: false, IsCanceled: false } usable
            ? usable
            : null;

    /// <summary>Offers a handshake to the next request, and closes its connection if no request takes it.</summary>
    public async Task KeepAsync(EndPoint peer, ConnectionPurpose purpose, Task<(Stream Stream, EndPoint? Local)> handshake)
    {
        var offer = new Kept(handshake);
        if (kept.TryAdd((peer, purpose), offer))
        {
            await Task.Delay(Limit);
            if (!kept.TryRemove(new((peer, purpose), offer))) return;
        }

        await ((Task)handshake).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (handshake.IsCompletedSuccessfully) await (await handshake).Stream.DisposeAsync();
    }

    /// <summary>Compared by reference, because one handshake can be offered several times.</summary>
    private sealed class Kept(Task<(Stream Stream, EndPoint? Local)> handshake)
    {
        public Task<(Stream Stream, EndPoint? Local)> Handshake => handshake;
    }
}
