using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using Patroni.Raft.Raft.Transport;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>What tells a node's connection from everybody else's on a shared port.</summary>
public sealed class HttpUpgradeTests
{
    [Theory]
    [InlineData("GET /raft/connect HTTP/1.1\r\nHost: x\r\n\r\n", true)]
    [InlineData("GET /raft/members HTTP/1.1\r\n", false)]
    [InlineData("GET /primary HTTP/1.1\r\n", false)]
    [InlineData("POST /raft/connect HTTP/1.1\r\n", false)]
    [InlineData("\u0016\u0003\u0001\u0002", false)]
    [InlineData("G\0\0\0PRFT", false)]
    [InlineData("GET /raft/c", null)]
    [InlineData("G", null)]
    public void The_first_bytes_tell(string sent, bool? isNode)
        => Assert.Equal(isNode, HttpUpgrade.Begins(new ReadOnlySequence<byte>(Encoding.Latin1.GetBytes(sent))));

    [Theory]
    [InlineData("Connection: Upgrade\r\nUpgrade: patroni-raft\r\n", true)]
    [InlineData("connection: upgrade\r\nupgrade:Patroni-Raft\r\n", true)]
    [InlineData("", false)]
    [InlineData("Connection: Upgrade\r\nUpgrade: websocket\r\n", false)]
    public async Task The_protocol_is_changed_only_for_who_asks_for_it(string headers, bool isChanged)
    {
        Pipe input = new(), output = new();
        await input.Writer.WriteAsync(Encoding.ASCII.GetBytes($"GET /raft/connect HTTP/1.1\r\nHost: x\r\n{headers}\r\n"));
        Exception? refusal = await Record.ExceptionAsync(() => HttpUpgrade.AcceptAsync(new PipeStream(new Duplex(input.Reader, output.Writer)), default));
        await output.Writer.CompleteAsync();
        using var answer = new StreamReader(output.Reader.AsStream());
        string[] parts = (await answer.ReadToEndAsync()).Split("\r\n\r\n");
        Assert.Equal(isChanged, refusal is null);
        Assert.StartsWith(isChanged ? "HTTP/1.1 101 " : "HTTP/1.1 426 ", parts[0], StringComparison.Ordinal);
        if (!isChanged) Assert.Contains($"\r\nContent-Length: {parts[1].Length}", parts[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("426 Upgrade Required", "does not forward \"Upgrade: patroni-raft\"")]
    [InlineData("421 Misdirected Request", "reused a connection")]
    [InlineData("200 OK", "raft.self_addr")]
    public async Task A_node_that_is_not_let_through_says_what_stands_between(string status, string told)
    {
        Pipe input = new(), output = new();
        await input.Writer.WriteAsync(Encoding.ASCII.GetBytes($"HTTP/1.1 {status}\r\nContent-Length: 2\r\n\r\n{{}}"));
        var stream = new PipeStream(new Duplex(input.Reader, output.Writer));
        IOException refusal = await Assert.ThrowsAsync<IOException>(() => HttpUpgrade.AskAsync(stream, new IPEndPoint(IPAddress.Loopback, 1), default));
        Assert.Contains(told, refusal.Message, StringComparison.Ordinal);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
