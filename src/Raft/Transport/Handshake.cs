using System.Buffers.Binary;
using System.Net;
using Patroni.Raft.Raft.Log;

namespace Patroni.Raft.Raft.Transport;

/// <summary>What a connection is for.</summary>
internal enum ConnectionPurpose : byte
{
    /// <summary>The library's consensus protocol (<c>RaftTransport.Tcp</c>).</summary>
    Consensus = 1,

    /// <summary>Our requests between nodes: identity, forwarded proposals, read index.</summary>
    Requests = 2,

    /// <summary>The library's consensus as HTTP requests.</summary>
    Http = 3,
}

internal enum HandshakeAnswer : byte
{
    Accepted = 0,
    OtherGroup = 1,
    OtherGeneration = 2,
    OtherVersion = 3,
    NotReady = 4,
    OtherTransport = 5,
}

/// <summary>The connection was refused by the other node, for a reason that an operator should see.</summary>
internal sealed class HandshakeRefusedException(HandshakeAnswer answer, string message) : IOException(message)
{
    public HandshakeAnswer Answer { get; } = answer;

    /// <summary>The group and the generation of the other node.</summary>
    public GroupIdentity Theirs { get; init; }
}

/// <summary>
/// The first exchange on every connection: who calls, and which group both belong to. It keeps nodes of another group, or of a
/// generation that force-new-cluster left behind, out of the consensus.
/// </summary>
internal sealed record Hello(ConnectionPurpose Purpose, GroupIdentity Identity, EndPoint Sender)
{
    private const byte Version = 1;
    private const int BytesLimit = 1024;

    private static ReadOnlySpan<byte> Magic => "PRFT"u8;

    public async Task SendAsync(Stream stream, CancellationToken cancellation)
    {
        var writer = new ByteWriter();
        writer.Raw(Magic);
        writer.Byte(Version);
        writer.Byte((byte)Purpose);
        writer.Identity(Identity);
        writer.Text(RaftAddress.Format(Sender));
        await Framing.WriteAsync(stream, writer.ToArray(), cancellation);
    }

    /// <summary>Null if the caller speaks another version.</summary>
    public static async Task<Hello?> ReceiveAsync(Stream stream, CancellationToken cancellation)
    {
        var bytes = await Framing.ReadAsync(stream, BytesLimit, cancellation);
        var reader = new ByteReader(bytes);
        if (!reader.Take(4).SequenceEqual(Magic))
        {
            throw new InvalidDataException("The client is not a patroni-raft agent.");
        }

        return reader.Byte() == Version
            ? new Hello((ConnectionPurpose)reader.Byte(), reader.Identity(), RaftAddress.Parse(reader.Text()))
            : null;
    }

    public static async Task AnswerAsync(Stream stream, HandshakeAnswer answer, GroupIdentity identity, ConnectionPurpose? runs, CancellationToken cancellation)
    {
        var writer = new ByteWriter();
        writer.Byte((byte)answer);
        writer.Identity(identity);
        writer.Byte((byte)(runs ?? 0));
        await Framing.WriteAsync(stream, writer.ToArray(), cancellation);
    }

    /// <exception cref="HandshakeRefusedException">The other node does not want this connection.</exception>
    public static async Task ReceiveAnswerAsync(Stream stream, EndPoint from, GroupIdentity own, CancellationToken cancellation)
    {
        var bytes = await Framing.ReadAsync(stream, BytesLimit, cancellation);
        var reader = new ByteReader(bytes);
        var answer = (HandshakeAnswer)reader.Byte();
        if (answer is HandshakeAnswer.Accepted)
        {
            return;
        }

        var theirs = reader.Identity();
        var peer = RaftAddress.Format(from);
        throw new HandshakeRefusedException(answer, answer switch
        {
            HandshakeAnswer.OtherGroup => $"{peer} belongs to another Raft group ({theirs.ClusterId}; this node: "
                + $"{own.ClusterId}). Check the Raft addresses.",
            HandshakeAnswer.OtherGeneration =>
                $"{peer} has Raft generation {theirs.Generation}, but this node has {own.Generation}. force-new-cluster "
                    + "excluded the node with the lower generation: join that node again, as docs/membership.md describes.",
            HandshakeAnswer.OtherTransport =>
                $"{peer} uses the transport "
                    + $"{((ConnectionPurpose)reader.Byte() is ConnectionPurpose.Http ? "http" : "tcp")}, but this node "
                    + "does not: raft.transport must be the same on all nodes.",
            HandshakeAnswer.OtherVersion => $"{peer} uses a different version of the Raft handshake. Upgrade the older agent.",
            _ => $"{peer} is not ready yet.",
        })
        { Theirs = theirs };
    }

    /// <summary>Unknown identities are accepted: a new node learns its group from the log.</summary>
    public static HandshakeAnswer Judge(GroupIdentity own, GroupIdentity theirs)
    {
        if (!own.IsKnown || !theirs.IsKnown)
        {
            return HandshakeAnswer.Accepted;
        }

        return own.ClusterId != theirs.ClusterId ? HandshakeAnswer.OtherGroup
            : own.Generation != theirs.Generation ? HandshakeAnswer.OtherGeneration
            : HandshakeAnswer.Accepted;
    }
}

/// <summary>Length-prefixed messages.</summary>
internal static class Framing
{
    public static async Task WriteAsync(Stream stream, ReadOnlyMemory<byte> message, CancellationToken cancellation)
    {
        var bytes = new byte[4 + message.Length];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, message.Length);
        message.CopyTo(bytes.AsMemory(4));
        await stream.WriteAsync(bytes, cancellation);
        await stream.FlushAsync(cancellation);
    }

    public static async Task<byte[]> ReadAsync(Stream stream, int limit, CancellationToken cancellation)
    {
        var prefix = new byte[4];
        await stream.ReadExactlyAsync(prefix, cancellation);
        var length = BinaryPrimitives.ReadInt32LittleEndian(prefix);
        if (length < 0 || length > limit)
        {
            throw new InvalidDataException($"A message of {length} bytes exceeds the limit of {limit}.");
        }

        var message = new byte[length];
        await stream.ReadExactlyAsync(message, cancellation);
        return message;
    }
}
