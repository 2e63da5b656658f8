using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Security;
using Patroni.Raft.Raft.Transport;
using Patroni.Raft.UnitTests.Api;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

/// <summary>Strangers at the Raft port: they take neither the node's descriptors nor the place of other nodes, and do not fill its log.</summary>
public sealed class HandshakeGateTests
{
    private static readonly GroupIdentity Identity = new(Guid.NewGuid(), 1);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_node_gets_through_beside_strangers_who_say_nothing_and_few_of_those_are_held()
    {
        IPEndPoint address = FreePort();
        await using PeerListener listener = PeerListener.Start(address, null, () => Identity, new(), new Nobody(), NullLogger.Instance);
        var strangers = new List<Socket>();
        try
        {
            for (int i = 0; i < 300; i++) strangers.Add(await ConnectAsync(address, "127.0.0.3"));
            var dialer = new PeerDialer(address, null, () => Identity, new());
            using var limit = new CancellationTokenSource(Limit);
            (Stream stream, _) = await dialer.DialAsync(address, ConnectionPurpose.Requests, limit.Token);
            // They are taken in order: what had to be closed for them is closed by now, long before their time for a handshake is over.
            Assert.InRange(strangers.Count(IsOpen), 1, HandshakeGate.Most);
            await stream.DisposeAsync();
        }
        finally
        {
            strangers.ForEach(static socket => socket.Dispose());
        }
    }

    [Fact]
    public async Task Noise_is_told_once_and_ends_its_own_connection_only()
    {
        IPEndPoint address = FreePort();
        var log = new Lines();
        await using PeerListener listener = PeerListener.Start(address, null, () => Identity, new(), new Nobody(), log);
        var random = new Random(1);
        for (int i = 0; i < 100; i++)
        {
            using Socket stranger = await ConnectAsync(address, "127.0.0.3");
            byte[] noise = new byte[random.Next(1, 200)];
            random.NextBytes(noise);
            // A length that is taken for one, so that more than the frame is read.
            if (i % 2 == 0 && noise.Length > 4) BitConverter.TryWriteBytes(noise, noise.Length - 4);
            await stranger.SendAsync(noise);
            stranger.Shutdown(SocketShutdown.Send);
            using var limit = new CancellationTokenSource(Limit);
            try
            {
                Assert.Equal(0, await stranger.ReceiveAsync(new byte[64], limit.Token));
            }
            catch (SocketException)
            {
                // Closed before all of it was read.
            }
        }
        Assert.InRange(log.Count, 0, 1);
    }

    [Fact]
    public async Task The_kernel_ends_connections_whose_other_end_lost_its_power()
    {
        IPEndPoint address = FreePort();
        await using PeerListener listener = PeerListener.Start(address, null, () => Identity, new(), new Nobody(), NullLogger.Instance, isShared: true);
        listener.Shared!.Attach();
        using Socket caller = await ConnectAsync(address, "127.0.0.1");
        using var limit = new CancellationTokenSource(Limit);
        using Socket? accepted = await listener.Shared.AcceptAsync(limit.Token);
        Assert.Equal(1, (int)accepted!.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive)!);
        Assert.InRange((int)accepted.GetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime)!, 1, 300);
    }

    /// <summary>Also one that trusts the others: it is through with its part of the handshake before they judge its certificate.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_node_with_a_certificate_of_another_authority_is_refused_and_told_what_to_look_at(bool trustsTheOthers)
    {
        string directory = Directory.CreateTempSubdirectory("raft-tls").FullName;
        try
        {
            using Authority ours = new(), theirs = new();
            RaftSecurity member = Certificates(directory, "member", ours, ours);
            RaftSecurity stranger = Certificates(directory, "stranger", theirs, trustsTheOthers ? ours : theirs);
            IPEndPoint address = FreePort();
            using PeerTls? tls = PeerTls.Create(member);
            await using PeerListener listener = PeerListener.Start(address, tls, () => Identity, new(), new Nobody(), NullLogger.Instance);
            Assert.Null(await DialAsync(address, member));
            Exception? refusal = await DialAsync(address, stranger);
            // What a node does not start for when all others answer so, and what it says then.
            Assert.True(refusal is not null && PeerTrust.IsStranger(refusal), $"{refusal}");
            string told = PeerTrust.Refusal([address], stranger).Message;
            Assert.Contains($"raft.tls.cafile ({directory}/stranger-ca.crt)", told, StringComparison.Ordinal);
            Assert.Contains($"raft.tls.certfile ({directory}/stranger.crt)", told, StringComparison.Ordinal);
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>What `raft add` says of a node that runs and has another secret.</summary>
    [Fact]
    public async Task Who_asks_a_node_with_another_secret_is_told_which_setting_differs()
    {
        string password = await WhyUnansweredAsync(
            RaftSecurity.Password("correct horse batterz", "demo"), RaftSecurity.Password("correct horse battery", "demo"));
        Assert.Contains("raft.password", password, StringComparison.Ordinal);
        Assert.DoesNotContain("is unreachable", password, StringComparison.Ordinal);
        string directory = Directory.CreateTempSubdirectory("raft-tls").FullName;
        try
        {
            using Authority ours = new(), theirs = new();
            RaftSecurity own = Certificates(directory, "own", ours, ours);
            string authority = await WhyUnansweredAsync(Certificates(directory, "stranger", theirs, theirs), own);
            Assert.Contains($"raft.tls.cafile ({directory}/own-ca.crt)", authority, StringComparison.Ordinal);
            Assert.DoesNotContain("is unreachable", authority, StringComparison.Ordinal);
            // Its certificate is of our authority, but it judges ours by another one, and only hangs up.
            Assert.Contains("raft.tls.cafile", await WhyUnansweredAsync(Certificates(directory, "doubter", ours, theirs), own), StringComparison.Ordinal);
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>What a node says when it could not ask the other.</summary>
    private static async Task<string> WhyUnansweredAsync(RaftSecurity other, RaftSecurity own)
    {
        IPEndPoint address = FreePort();
        using PeerTls? tls = PeerTls.Create(other);
        await using PeerListener listener = PeerListener.Start(address, tls, () => Identity, new(), new Nobody(), NullLogger.Instance);
        Exception? error = await DialAsync(address, own);
        Assert.NotNull(error);
        return PeerTrust.WhyUnanswered(address, new IPEndPoint(IPAddress.Loopback, 1), own, error);
    }

    /// <summary>Null when the connection was established.</summary>
    private static async Task<Exception?> DialAsync(IPEndPoint address, RaftSecurity own)
    {
        using PeerTls? tls = PeerTls.Create(own);
        var dialer = new PeerDialer(address, tls, () => Identity, new());
        using var limit = new CancellationTokenSource(Limit);
        return await Record.ExceptionAsync(async () =>
        {
            (Stream stream, _) = await dialer.DialAsync(address, ConnectionPurpose.Requests, limit.Token);
            await stream.DisposeAsync();
        });
    }

    /// <summary>The files of a node: its certificate with the key, and the authority by which it judges others.</summary>
    private static RaftSecurity Certificates(string directory, string name, Authority signer, Authority trusted)
    {
        string file = Path.Combine(directory, name);
        using X509Certificate2 certificate = signer.Issue(name, isServer: true);
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        File.WriteAllText(file + ".crt", certificate.ExportCertificatePem());
        File.WriteAllText(file + ".key", key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(file + "-ca.crt", trusted.Certificate.ExportCertificatePem());
        return RaftSecurity.Certificates(file + ".crt", file + ".key", file + "-ca.crt");
    }

    /// <summary>Below the ports that the kernel gives away: another test could get it before it is opened here.</summary>
    internal static IPEndPoint FreePort()
    {
        while (true)
        {
            var address = new IPEndPoint(IPAddress.Loopback, Random.Shared.Next(12_000, 32_000));
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            try
            {
                socket.Bind(address);
                return address;
            }
            catch (SocketException)
            {
                // Taken: another one.
            }
        }
    }

    private static async Task<Socket> ConnectAsync(IPEndPoint to, string from)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Parse(from), 0));
        await socket.ConnectAsync(to);
        return socket;
    }

    private static bool IsOpen(Socket socket) => !socket.Poll(0, SelectMode.SelectRead);

    private sealed class Lines : ILogger
    {
        private int count;

        public int Count => Volatile.Read(ref count);

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Interlocked.Increment(ref count);
    }

    /// <summary>A node that has nothing to say.</summary>
    internal sealed class Nobody : IPeerRequests
    {
        public Task<byte[]> AnswerNonVoterAsync(RequestKind kind, ReadOnlyMemory<byte> request, CancellationToken cancellation)
            => throw new NotSupportedException();

        public Task<ImmutableHashSet<string>> ProbeAsync(CancellationToken cancellation) => throw new NotSupportedException();

        public RequestRelay Relay { get; } = new();

        public NodeFacts Facts =>
            new(new IPEndPoint(IPAddress.Loopback, 1), Identity, Guid.Empty, false, [], [], [], null, ImmutableDictionary<string, string>.Empty, "tcp", "tcp");

        public bool AcceptsConsensus => false;

        public Task<(ForwardStatus Status, ReadOnlyMemory<byte> Outcome)> ProposeForwardedAsync(ProposalId id, ReadOnlyMemory<byte> payload, TimeSpan timeout,
            CancellationToken cancellation) =>
            throw new NotSupportedException();

        public void Invite(GroupIdentity group) => throw new NotSupportedException();

        public byte[] ReadFile(long number, long offset) => throw new NotSupportedException();

        public string? HideSocket(string member, bool isHidden) => throw new NotSupportedException();
        public bool? FindMarker(string member, long token) => throw new NotSupportedException();

        public void Move(string transport) => throw new NotSupportedException();

        public (long Index, ReadOnlyMemory<byte> Content) ReadSnapshot() => throw new NotSupportedException();

        public Task StandAsideAsync(EndPoint target, TimeSpan duration, CancellationToken cancellation) => throw new NotSupportedException();

        public Task<long?> ReadIndexAsync(TimeSpan timeout, CancellationToken cancellation) => throw new NotSupportedException();
    }
}
