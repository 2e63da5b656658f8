using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Patroni.Raft.IntegrationTests.Sandbox;

/// <summary>A PostgreSQL client whose tests choose every message, and see every response.</summary>
internal sealed class WireClient : IDisposable
{
    public const string Closed = "closed";

    private readonly NetworkStream stream;

    public WireClient(IPEndPoint address)
    {
        Socket.Connect(address);
        stream = new(Socket, ownsSocket: true) { ReadTimeout = Wait.Seconds * 1000, WriteTimeout = Wait.Seconds * 1000 };
    }

    public static byte[] Sync => Message('S', "");

    public static byte[] Startup => Packet("\0\u0003\0\0user\0postgres\0\0"u8.ToArray());

    public Socket Socket { get; } = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    public byte[] CancelKey { get; private set; } = [];

    public static byte[] Number(int value) => BitConverter.GetBytes(IPAddress.HostToNetworkOrder(value));

    public static byte[] Packet(byte[] body) => [.. Number(body.Length + 4), .. body];

    public static byte[] Message(char type, string body) => [(byte)type, .. Packet(Encoding.UTF8.GetBytes(body))];

    public static byte[] Query(string sql) => Message('Q', sql + "\0");

    /// <summary>Parse, Bind and Execute, without Sync.</summary>
    public static byte[] Execute(string sql) =>
        [.. Message('P', $"\0{sql}\0\0\0"), .. Message('B', new('\0', 8)), .. Message('E', new('\0', 5))];

    public void Send(params byte[][] messages) => stream.Write([.. messages.SelectMany(static message => message)]);

    public string Ask(params byte[][] messages)
    {
        Send(messages);
        return Read();
    }

    public int ReadByte() => stream.ReadByte();

    /// <summary>The command tags and error codes up to a message type, or up to <see cref="Closed"/>.</summary>
    public string Read(char until = 'Z')
    {
        List<string> seen = [];
        try
        {
            for (byte[] header = new byte[5]; header[0] != until;)
            {
                stream.ReadExactly(header);
                byte[] body = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1)) - 4];
                stream.ReadExactly(body);
                string[] fields = Encoding.UTF8.GetString(body).Split('\0');
                if (header[0] == 'C') seen.Add(fields[0]);
                if (header[0] == 'E') seen.Add(fields.First(static field => field.StartsWith('C'))[1..]);
                if (header[0] == 'K') CancelKey = body;
            }
        }
        catch (EndOfStreamException)
        {
            seen.Add(Closed);
        }
        return string.Join(", ", seen);
    }

    public void Dispose() => stream.Dispose();
}
