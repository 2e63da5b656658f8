using System.Buffers.Binary;
using System.Text;
using Patroni.Raft.Cli.Sandbox.Relay;
using Xunit;

namespace Patroni.Raft.UnitTests.Sandbox;

public sealed class ResponseTrackerTests
{
    private static byte[] Message(char type, string body)
    {
        byte[] message = [(byte)type, 0, 0, 0, 0, .. Encoding.ASCII.GetBytes(body)];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - 1);
        return message;
    }

    [Fact]
    public void Acknowledgement_is_found_wherever_the_network_splits_the_stream()
    {
        // A large row whose data looks like acknowledgements, and a message without a body.
        string row = string.Concat(Enumerable.Repeat("C\0\0\0\vCOMMIT\0Z\0\0\0\u0005I", 30));
        byte[] earlier = [.. Message('1', ""), .. Message('C', "INSERT 0 1\0"), .. Message('D', row), .. Message('Z', "T")];
        byte[] stream = [.. earlier, .. Message('2', ""), .. Message('C', "COMMIT\0")];
        for (int size = 1; size <= stream.Length; size++)
        {
            var tracker = new ResponseTracker();
            byte[][] chunks = [.. stream.Chunk(size)];
            Assert.All(chunks[..^1], chunk => Assert.Null(tracker.Read(chunk)));
            Assert.Equal(Math.Max(0, earlier.Length - (size * (chunks.Length - 1))), tracker.Read(chunks[^1]));
            Assert.Null(tracker.Read(Message('Z', "I")));
        }
    }

    [Theory]
    [InlineData(8)]
    [InlineData(260)]
    public void Cancel_key_is_kept_whole(int length)
    {
        var tracker = new ResponseTracker();
        byte[] message = Message('K', new string('k', length));
        Assert.Null(tracker.Read([.. message, .. Message('Z', "I")]));
        Assert.Equal(message[5..], tracker.CancelKey);
    }
}
