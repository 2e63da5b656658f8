using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Raft.Transport;

/// <summary>
/// The Raft port. It listens from before the first formation until the end; handshaken consensus connections are handed to the
/// library while it runs over their transport, the others are served here. A slow or hostile caller holds up nobody else.
/// </summary>
internal sealed partial class PeerListener : IAsyncDisposable
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);
    private readonly Socket socket;
    private readonly PeerTls? tls;
    private readonly Func<GroupIdentity> identity;
    private readonly PeerContacts contacts;
    private readonly IPeerRequests requests;
    private readonly ILogger logger;
    private readonly HandshakeGate handshakes = new();
    private readonly CancellationTokenSource stopping = new();
    private readonly ConsensusPort consensus = new();
    private readonly Task accepting;

    private PeerListener(
        Socket socket, PeerTls? tls, Func<GroupIdentity> identity, PeerContacts contacts, IPeerRequests requests, ILogger logger, bool isShared)
    {
        this.socket = socket;
        this.tls = tls;
        this.identity = identity;
        this.contacts = contacts;
        this.requests = requests;
        this.logger = logger;
        Shared = isShared ? new SharedPort(this) : null;
        accepting = AcceptLoopAsync();
    }

    /// <exception cref="RaftStartException">The address is in use or not ours.</exception>
    public static PeerListener Start(
        IPEndPoint address, PeerTls? tls, Func<GroupIdentity> identity, PeerContacts contacts, IPeerRequests requests, ILogger logger, bool isShared = false)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (isShared && address.Address.Equals(IPAddress.IPv6Any))
            {
                // As the API listens on every address.
                socket.DualMode = true;
            }

            EndDeadConnections(socket);
            socket.Bind(address);
            socket.Listen(512);
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw new RaftStartException(
                e.SocketErrorCode is SocketError.AddressAlreadyInUse ? RaftStartFailure.AddressInUse : RaftStartFailure.Configuration,
                $"The Raft port {address} cannot be opened: {ErrorText.Of(e)}. Check raft.bind_addr and raft.self_addr, and "
                    + "whether another process uses the port.",
                e);
        }

        return new PeerListener(socket, tls, identity, contacts, requests, logger, isShared);
    }

    /// <summary>The same port for the REST API; null when that has one of its own.</summary>
    public SharedPort? Shared { get; }

    /// <summary>Gives the connections of one transport to the library.</summary>
    public IConnectionListenerFactory For(ConnectionPurpose purpose) => consensus.For(purpose);

    public async ValueTask DisposeAsync()
    {
        await stopping.CancelAsync();
        socket.Dispose();
        await accepting;
    }

    /// <summary>
    /// A node that lost its power, or its network for minutes, never says that its connections are over, and this node only listens on them: each
    /// would hold its descriptor until the agent ends. What is accepted inherits the options.
    /// </summary>
    private static void EndDeadConnections(Socket socket)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 60);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 10);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 6);
    }

    private async Task AcceptLoopAsync()
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                var client = await socket.AcceptAsync(stopping.Token);
                if (Shared?.TryHand(client) is not true)
                {
                    var caller = handshakes.Enter(client, client.RemoteEndPoint);
                    _ = Task.Run(() => HandleAsync(client, caller));
                }
            }
            catch (Exception e) when (stopping.IsCancellationRequested && e is OperationCanceledException or ObjectDisposedException or SocketException)
            {
                return;
            }
            catch (SocketException e)
            {
                // Out of descriptors, or the caller was gone already: go on, but not in a spin.
                LogAcceptFailed(logger, ErrorText.Of(e));
                await Task.Delay(100, CancellationToken.None);
            }
        }
    }

    private async Task HandleAsync(Socket client, HandshakeGate.Caller caller)
    {
        try
        {
            client.NoDelay = true;
            var beginsWithHttp = await BeginsWithHttpAsync(client);
            if (beginsWithHttp || Shared is null)
            {
                await ServeAsync(new NetworkStream(client, ownsSocket: true), client.LocalEndPoint, caller, beginsWithHttp);
            }
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // Gone, or silent, before it said anything.
        }
        finally
        {
            handshakes.Leave(caller);
            client.Dispose();
        }
    }

    /// <summary>Looks at the first bytes without taking them.</summary>
    private async Task<bool> BeginsWithHttpAsync(Socket client)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping.Token);
        timeout.CancelAfter(HandshakeTimeout);
        var first = new byte[HttpUpgrade.Mark.Length];
        while (true)
        {
            var count = await client.ReceiveAsync(first, SocketFlags.Peek, timeout.Token);
            if (count == 0)
            {
                throw new EndOfStreamException();
            }

            if (HttpUpgrade.Begins(new ReadOnlySequence<byte>(first, 0, count)) is { } known)
            {
                return known;
            }

            await Task.Delay(10, timeout.Token);
        }
    }

    /// <summary>Serves a connection that the REST API's server took and that begins as a node's.</summary>
    public async Task ServeAsync(ConnectionContext connection)
    {
        var caller = handshakes.Enter(new Aborting(connection), connection.RemoteEndPoint);
        await ServeAsync(new PipeStream(connection.Transport), connection.LocalEndPoint, caller, beginsWithHttp: true);
    }

    /// <summary>Serves one connection until its end.</summary>
    private async Task ServeAsync(Stream stream, EndPoint? local, HandshakeGate.Caller caller, bool beginsWithHttp)
    {
        var isKnown = false;
        try
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping.Token);
            timeout.CancelAfter(HandshakeTimeout);
            if (beginsWithHttp)
            {
                await HttpUpgrade.AcceptAsync(stream, timeout.Token);
            }

            if (tls is not null)
            {
                stream = await tls.AuthenticateServerAsync(stream, timeout.Token);
            }

            var hello = await Hello.ReceiveAsync(stream, timeout.Token);
            var answer = Judge(hello);
            await Hello.AnswerAsync(stream, answer, identity(), consensus.Purpose, timeout.Token);
            if (hello is null || answer is not HandshakeAnswer.Accepted)
            {
                // Agents never start at the same instant. A peer that calls too early retries.
                if (answer is not HandshakeAnswer.NotReady && handshakes.IsToBeTold(caller))
                {
                    LogRefused(logger, caller.Address, Describe(answer));
                }

                return;
            }

            handshakes.Leave(caller);
            isKnown = true;
            await ServeAsync(stream, local, hello);
        }
        catch (Exception e)
        {
            // Whatever a stranger sent: the connection is over, and its descriptor is free again.
            if (!isKnown && !stopping.IsCancellationRequested && e is not OperationCanceledException and not EndOfStreamException
                && handshakes.IsToBeTold(caller))
            {
                // With a password, the certificates are derived from it, and the operator knows of none.
                string setting = tls?.Setting ?? "raft.password";
                bool isOtherPassword = setting == "raft.password" && ErrorText.TlsFailureOf(e) == ErrorText.TlsFailure.Untrusted;
                LogHandshakeFailed(logger, caller.Address, setting,
                    isOtherPassword ? "the other side has no Raft password in common with this node" : ErrorText.Of(e));
            }
        }
        finally
        {
            handshakes.Leave(caller);
            stream.Dispose();
        }
    }

    private static string Describe(HandshakeAnswer refusal) => refusal switch
    {
        HandshakeAnswer.OtherGroup => "that node belongs to another Raft group; check its Raft addresses",
        HandshakeAnswer.OtherGeneration =>
            "force-new-cluster left one of the two nodes behind. That node stops its primary, and must join again; see docs/membership.md",
        HandshakeAnswer.OtherTransport => "that node uses another transport; raft.transport must be the same on all nodes",
        _ => "that node uses a different version of the Raft handshake; upgrade the older agent",
    };

    private HandshakeAnswer Judge(Hello? hello)
    {
        if (hello is null)
        {
            return HandshakeAnswer.OtherVersion;
        }

        // Anybody who passed authentication may ask who we are: that is how a node finds out that it is in the wrong group.
        if (hello.Purpose is ConnectionPurpose.Requests)
        {
            return HandshakeAnswer.Accepted;
        }

        if (consensus.Purpose is not { } runs || !requests.AcceptsConsensus)
        {
            return HandshakeAnswer.NotReady;
        }

        var answer = Hello.Judge(identity(), hello.Identity);
        return answer is HandshakeAnswer.Accepted && hello.Purpose != runs ? HandshakeAnswer.OtherTransport : answer;
    }

    private async Task ServeAsync(Stream stream, EndPoint? local, Hello hello)
    {
        if (hello.Purpose is not ConnectionPurpose.Requests)
        {
            var connection = new PeerConnection(stream, local, hello.Sender, contacts.Of(hello.Sender));
            if (!consensus.TryHand(hello.Purpose, connection))
            {
                await connection.DisposeAsync();
            }

            await connection.Closed;
            return;
        }

        var sameGroup = Hello.Judge(identity(), hello.Identity) is HandshakeAnswer.Accepted;
        await PeerRequestServer.RunAsync(stream, requests, sameGroup, stopping.Token);
        stream.Dispose();
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The Raft port could not accept a connection: {Error}")]
    private static partial void LogAcceptFailed(ILogger logger, string error);

    [LoggerMessage(Level = LogLevel.Warning, Message = "A Raft connection from {Address} was refused: {Answer}")]
    private static partial void LogRefused(ILogger logger, IPAddress address, string answer);

    [LoggerMessage(Level = LogLevel.Warning,
        Message = "A Raft connection from {Address} failed during the handshake: {Error}. If that host is a member, "
            + "check its {Setting}")]
    private static partial void LogHandshakeFailed(ILogger logger, IPAddress address, string setting, string error);

    private sealed class Aborting(ConnectionContext connection) : IDisposable
    {
        public void Dispose() => connection.Abort();
    }
}
