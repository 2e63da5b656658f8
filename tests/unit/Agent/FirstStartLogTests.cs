using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.UnitTests.Raft;
using Xunit;

namespace Patroni.Raft.UnitTests.Agent;

/// <summary>
/// A healthy first start logs no warning and no refusal. Each race is set up separately, because a whole cluster on an
/// overloaded machine has real reasons to warn.
/// </summary>
public sealed class FirstStartLogTests
{
    [Fact]
    public async Task Waiting_for_an_agent_that_has_not_started_is_no_warning()
    {
        using var absent = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        absent.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var self = new IPEndPoint(IPAddress.Loopback, 1);
        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        var log = new RecordingLogger(stop.Cancel);
        await using var client = new PeerRequestClient(new(self, null, static () => default, new()));
        var formation = new Formation(
            self, [self, absent.LocalEndPoint!], Guid.NewGuid(), RaftTransport.Tcp, RaftSecurity.None, client, log);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => formation.WaitAsync(stop.Token));

        (LogLevel level, string text) = Assert.Single(log.Lines);
        Assert.Equal(LogLevel.Information, level);
        Assert.Contains($"{absent.LocalEndPoint}", text);
        Assert.DoesNotContain("refused", text);
    }

    [Fact]
    public async Task Peer_that_connects_before_raft_runs_is_not_logged()
    {
        IPEndPoint address = HandshakeGateTests.FreePort();
        var log = new RecordingLogger();
        await using PeerListener listener =
            PeerListener.Start(address, null, static () => default, new(), new HandshakeGateTests.Nobody(), log);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(5));

        HandshakeAnswer? answer = null;
        while (answer is null) answer = await ConnectAsync(address, limit.Token);

        Assert.Equal(HandshakeAnswer.NotReady, answer);
        Assert.Empty(log.Lines);
    }

    [Theory]
    [InlineData(OutcomeCode.IllegalTransition, 1, LogLevel.Debug)]
    [InlineData(OutcomeCode.NotReady, 1, LogLevel.Debug)]
    [InlineData(OutcomeCode.IllegalTransition, 6, LogLevel.Information)]
    [InlineData(OutcomeCode.NameTaken, 1, LogLevel.Information)]
    public void Lost_race_is_hidden_but_lasting_rejection_is_logged(OutcomeCode code, int times, LogLevel level) =>
        Assert.Equal(level, LogPolicy.OfRejection(code, times));

    [Theory]
    [InlineData("action.look-again", 0, LogLevel.Debug)]
    [InlineData("action.running", 0, LogLevel.Debug)]
    [InlineData("action.look-again", 60_000, LogLevel.Information)]
    [InlineData("leader.promote", 0, LogLevel.Information)]
    public void Bookkeeping_is_hidden_unless_it_persists(string rule, long durationMs, LogLevel level) =>
        Assert.Equal(level, LogPolicy.OfDecision(NodeRule.All[rule], durationMs));

    [Fact]
    public void Hidden_rules_exist_and_report_no_trouble() =>
        Assert.All(LogPolicy.Bookkeeping, static rule => Assert.NotEqual(RuleKind.Trouble, NodeRule.All[rule].Kind));

    /// <summary>Null if the listener's handshake timeout expired first, which a stalled machine can cause.</summary>
    private static async Task<HandshakeAnswer?> ConnectAsync(IPEndPoint address, CancellationToken cancellation)
    {
        using var peer = new TcpClient(AddressFamily.InterNetwork);
        await peer.ConnectAsync(address, cancellation);
        NetworkStream stream = peer.GetStream();
        try
        {
            await new Hello(ConnectionPurpose.Consensus, default, address).SendAsync(stream, cancellation);
            await Hello.ReceiveAnswerAsync(stream, address, default, cancellation);
            return HandshakeAnswer.Accepted;
        }
        catch (HandshakeRefusedException refusal)
        {
            // The listener logs before it closes the connection.
            await stream.CopyToAsync(Stream.Null, cancellation);
            return refusal.Answer;
        }
        catch (IOException)
        {
            return null;
        }
    }

    private sealed class RecordingLogger(Action? afterLine = null) : ILogger
    {
        public ConcurrentQueue<(LogLevel Level, string Text)> Lines { get; } = new();

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            Lines.Enqueue((logLevel, formatter(state, exception)));
            afterLine?.Invoke();
        }
    }
}
