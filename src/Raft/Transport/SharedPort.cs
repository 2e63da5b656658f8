using System.Buffers;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// The one port of a node whose <c>raft.self_addr</c> is its REST API's address. The Raft group needs it first and longest; while the API runs it takes every
/// connection, and gives those of nodes back.
/// </summary>
public sealed class SharedPort
{
    private readonly PeerListener listener;
    private volatile Channel<Socket>? taken;

    internal SharedPort(PeerListener listener) => this.listener = listener;

    /// <summary>What other nodes ask for at the beginning of a connection.</summary>
    public const string ConnectPath = HttpUpgrade.Path;

    /// <summary>Whether a connection is another node's, by its first bytes; null while they are too few to tell.</summary>
    public static bool? IsNode(in ReadOnlySequence<byte> first) => HttpUpgrade.Begins(first);

    /// <summary>From now on all connections go to <see cref="AcceptAsync"/>.</summary>
    public void Attach() => taken = Channel.CreateUnbounded<Socket>();

    /// <summary>The group serves its nodes again, and everybody else is refused.</summary>
    public void Detach()
    {
        if (Interlocked.Exchange(ref taken, null) is { } ended)
        {
            ended.Writer.TryComplete();
            while (ended.Reader.TryRead(out var left))
            {
                left.Dispose();
            }
        }
    }

    /// <summary>The next connection; null after <see cref="Detach"/>.</summary>
    public async ValueTask<Socket?> AcceptAsync(CancellationToken cancellation)
    {
        try
        {
            return taken is { } present ? await present.Reader.ReadAsync(cancellation) : null;
        }
        catch (ChannelClosedException)
        {
            return null;
        }
    }

    /// <summary>Serves another node until its connection ends. It must prove that it belongs to the group before anything else.</summary>
    /// <param name="connection">The connection, nothing of it consumed.</param>
    public Task ServeAsync(ConnectionContext connection) => listener.ServeAsync(connection);

    internal bool TryHand(Socket connection) => taken is { } present && present.Writer.TryWrite(connection);
}
