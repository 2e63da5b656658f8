using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;

namespace Patroni.Raft.Cli.Sandbox.Relay;

/// <summary>The startup message or the cancel request with which a PostgreSQL client opens a connection.</summary>
internal sealed record StartupPacket(byte[] Bytes)
{
    private const int CancelRequest = 80877102, SslRequest = 80877103, GssEncryptionRequest = 80877104;
    // The length and the request code.
    private const int HeaderLength = 8;
    // PostgreSQL's MAX_STARTUP_PACKET_LENGTH, which excludes the length itself.
    private const int LongestPacket = 10_004;
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    /// <summary>Null unless the packet is a cancel request.</summary>
    public byte[]? CancelKey => Code == CancelRequest ? Bytes[HeaderLength..] : null;

    private int Code => BinaryPrimitives.ReadInt32BigEndian(Bytes.AsSpan(4));

    /// <summary>Declines encryption, because the relay must read the responses. Null for another protocol.</summary>
    public static async Task<StartupPacket?> ReadAsync(Socket client, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Limit);
        await using var stream = new NetworkStream(client);
        while (true)
        {
            byte[] bytes = new byte[4];
            await stream.ReadExactlyAsync(bytes, limit.Token);
            int length = BinaryPrimitives.ReadInt32BigEndian(bytes);
            if (length is < HeaderLength or > LongestPacket) return null;
            Array.Resize(ref bytes, length);
            await stream.ReadExactlyAsync(bytes.AsMemory(4), limit.Token);
            var packet = new StartupPacket(bytes);
            if (packet.Code is not (SslRequest or GssEncryptionRequest)) return packet;
            await stream.WriteAsync("N"u8.ToArray(), limit.Token);
        }
    }

    /// <summary>The error cannot_connect_now, after which a multi-host driver tries its next host.</summary>
    public static byte[] Refusal(string message)
    {
        byte[] error = [(byte)'E', 0, 0, 0, 0, .. Encoding.UTF8.GetBytes($"SFATAL\0VFATAL\0C57P03\0M{message}\0\0")];
        BinaryPrimitives.WriteInt32BigEndian(error.AsSpan(1), error.Length - 1);
        return error;
    }
}
