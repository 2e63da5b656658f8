using System.Buffers;
using System.Net;
using System.Text;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// How a connection between nodes begins with <c>raft.transport: http</c>: as a request to switch protocols, which whatever stands between the nodes knows from
/// WebSockets, and by which the REST API's port tells a node from everybody else. It proves nothing; TLS and the handshake follow on the same connection.
/// </summary>
internal static class HttpUpgrade
{
    /// <summary>What is asked for; <see cref="Mark"/> begins with it.</summary>
    public const string Path = "/raft/connect";

    /// <summary>A proxy may have added headers.</summary>
    private const int HeadBytesLimit = 8 * 1024;

    private const string Protocol = "patroni-raft";

    /// <summary>What the first bytes of such a connection are.</summary>
    public static ReadOnlySpan<byte> Mark => "GET /raft/connect "u8;

    private static ReadOnlySpan<byte> Answer => "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: patroni-raft\r\n\r\n"u8;

    private static ReadOnlySpan<byte> Refusal =>
        "HTTP/1.1 426 Upgrade Required\r\nConnection: Upgrade, close\r\nUpgrade: patroni-raft\r\n"u8
        + "Content-Type: text/plain\r\nContent-Length: 46\r\n\r\nOnly nodes of the Raft group connect to this.\n"u8;

    /// <summary>Whether a connection begins so; null while too little of it has arrived to tell.</summary>
    public static bool? Begins(in ReadOnlySequence<byte> bytes)
    {
        Span<byte> first = stackalloc byte[Mark.Length];
        var known = first[..(int)Math.Min(bytes.Length, first.Length)];
        bytes.Slice(0, known.Length).CopyTo(known);
        return !Mark.StartsWith(known) ? false : known.Length == Mark.Length ? true : null;
    }

    /// <exception cref="IOException">Something else than a node answered.</exception>
    public static async Task AskAsync(Stream stream, EndPoint peer, CancellationToken cancellation)
    {
        var name = RaftAddress.Format(peer);
        var request = $"GET {Path} HTTP/1.1\r\nHost: {name}\r\nConnection: Upgrade\r\nUpgrade: patroni-raft\r\n\r\n";
        await stream.WriteAsync(Encoding.ASCII.GetBytes(request), cancellation);
        await stream.FlushAsync(cancellation);
        var status = (await ReadHeadAsync(stream, cancellation)).Split('\r')[0];
        var why = status.Split(' ') switch
        {
            [_, "101", ..] => null,
            [_, "426", ..] => $"a proxy between the nodes does not forward \"Upgrade: {Protocol}\"",
            [_, "421", ..] => "a proxy between the nodes reused a connection, but Raft needs a new connection",
            _ => "its raft.self_addr points to another service, or to the REST API of a node with raft.transport: tcp",
        };
        if (why is not null)
        {
            throw new IOException($"{name} answered \"{status}\" to a Raft connection: {why}.");
        }
    }

    /// <exception cref="InvalidDataException">The caller did not ask for the change of protocol, and was told so.</exception>
    public static async Task AcceptAsync(Stream stream, CancellationToken cancellation)
    {
        var isAsked = AsksForUpgrade(await ReadHeadAsync(stream, cancellation));
        await stream.WriteAsync((isAsked ? Answer : Refusal).ToArray(), cancellation);
        await stream.FlushAsync(cancellation);
        if (!isAsked)
        {
            throw new InvalidDataException($"the request for {Path} came without \"Upgrade: {Protocol}\", which a proxy "
                + "between the nodes must forward");
        }
    }

    private static bool AsksForUpgrade(string head) => head.Split("\r\n").Skip(1).Select(static line => line.Split(':', 2)).Any(static header =>
        header is [var name, var value] && name.Equals("Upgrade", StringComparison.OrdinalIgnoreCase)
        && value.Split(',').Any(static protocol => protocol.Trim().Equals(Protocol, StringComparison.OrdinalIgnoreCase)));

    /// <summary>Neither side sends anything behind its head before the other has answered.</summary>
    private static async Task<string> ReadHeadAsync(Stream stream, CancellationToken cancellation)
    {
        var head = new byte[HeadBytesLimit];
        for (var length = 0; length < head.Length;)
        {
            var count = await stream.ReadAsync(head.AsMemory(length), cancellation);
            if (count == 0)
            {
                throw new EndOfStreamException();
            }

            length += count;
            var end = head.AsSpan(0, length).IndexOf("\r\n\r\n"u8);
            if (end >= 0)
            {
                return Encoding.Latin1.GetString(head, 0, end);
            }
        }

        throw new InvalidDataException("The HTTP headers are too long.");
    }
}
