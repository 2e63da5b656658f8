using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.AspNetCore.Connections;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.Security;

namespace Patroni.Raft.Raft.Transport;

/// <summary>Opens connections to other nodes: TCP, a request for the upgrade where HTTP is expected, TLS, handshake.</summary>
internal sealed class PeerDialer(EndPoint self, PeerTls? tls, Func<GroupIdentity> identity, PeerContacts contacts, bool beginsWithHttp = false)
    : IConnectionFactory
{
    private readonly UnfinishedHandshakes unfinished = new();

    /// <summary>Called with a peer that passed authentication and then refused the connection, and with the peer's group.</summary>
    public Action<EndPoint, GroupIdentity>? Refused { get; init; }

    public async ValueTask<ConnectionContext> ConnectAsync(EndPoint endpoint, CancellationToken cancellation = default)
    {
        var (stream, local) = await DialAsync(endpoint, ConnectionPurpose.Consensus, cancellation);
        return new PeerConnection(stream, local, endpoint, contacts.Of(endpoint));
    }

    /// <summary>A connection for a transport that speaks its own protocol on it.</summary>
    public async Task<Stream> OpenAsync(EndPoint peer, ConnectionPurpose purpose, CancellationToken cancellation)
        => new ContactStream((await DialAsync(peer, purpose, cancellation)).Stream, contacts.Of(peer));

    public async Task<(Stream Stream, EndPoint? Local)> DialAsync(EndPoint peer, ConnectionPurpose purpose, CancellationToken cancellation)
    {
        var handshake = unfinished.Take(peer, purpose) ?? TryPasswordsAsync(await ConnectSocketAsync(peer, cancellation), peer, purpose);
        try
        {
            return await handshake.WaitAsync(cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            _ = unfinished.KeepAsync(peer, purpose, handshake);
            throw;
        }
    }

    /// <summary>An unanswered TCP connect is not kept: a new one notices a repaired network sooner than the kernel's retries do.</summary>
    private static async Task<Socket> ConnectSocketAsync(EndPoint peer, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await (peer is DnsEndPoint named
                ? socket.ConnectAsync((await PeerResolver.Shared.ResolveAsync(named.Host, cancellation)).Addresses, named.Port, cancellation)
                : socket.ConnectAsync(peer, cancellation));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>All attempts are one handshake to <see cref="UnfinishedHandshakes"/>, so a slow link reaches the last attempt too.</summary>
    private async Task<(Stream Stream, EndPoint? Local)> TryPasswordsAsync(Socket socket, EndPoint peer, ConnectionPurpose purpose)
    {
        using var limit = new CancellationTokenSource(UnfinishedHandshakes.Limit);
        for (var pairing = 0; ; pairing++)
        {
            try
            {
                if (pairing > 0) socket = await ConnectSocketAsync(peer, limit.Token);
                return await EstablishAsync(socket, peer, purpose, pairing, limit.Token);
            }
            catch (AuthenticationException) when (pairing + 1 < tls?.Pairings)
            {
                // The peer showed the key of another password.
            }
            catch (OperationCanceledException e)
            {
                throw new IOException("the handshake timed out", e);
            }
        }
    }

    private async Task<(Stream Stream, EndPoint? Local)> EstablishAsync(
        Socket socket, EndPoint peer, ConnectionPurpose purpose, int pairing, CancellationToken cancellation)
    {
        Stream? stream = null;
        try
        {
            var local = socket.LocalEndPoint;
            stream = new NetworkStream(socket, ownsSocket: true);
            if (beginsWithHttp)
            {
                await HttpUpgrade.AskAsync(stream, peer, cancellation);
            }

            if (tls is not null)
            {
                stream = await tls.AuthenticateClientAsync(stream, HostOf(peer), cancellation, pairing);
            }

            await ShakeHandsAsync(stream, peer, purpose, cancellation);
            return (stream, local);
        }
        catch
        {
            stream?.Dispose();
            socket.Dispose();
            throw;
        }
    }

    private async Task ShakeHandsAsync(Stream stream, EndPoint peer, ConnectionPurpose purpose, CancellationToken cancellation)
    {
        var own = identity();
        try
        {
            await new Hello(purpose, own, self).SendAsync(stream, cancellation);
            await Hello.ReceiveAnswerAsync(stream, peer, own, cancellation);
        }
        catch (HandshakeRefusedException refusal)
        {
            Refused?.Invoke(peer, refusal.Theirs);
            throw;
        }
        catch (IOException e) when (tls?.IsOfOwnAuthority is { } isOfOwnAuthority)
        {
            // With TLS 1.3 a caller is through before the other side has judged its certificate, and hears of the refusal only here.
            if (isOfOwnAuthority)
            {
                // A node that is just ending hangs up as well: no proof that it is a stranger.
                throw new IOException(
                    $"the peer closed the connection after receiving the certificate of {RaftAddress.Format(self)}. If "
                        + "this repeats, check that the certificate (raft.tls.certfile) has not expired and is signed by "
                        + "the CA in the peer's raft.tls.cafile.",
                    e);
            }

            throw new IOException(
                $"{RaftAddress.Format(peer)} rejected this node's certificate (raft.tls.certfile), which is not signed by "
                    + "the CA in this node's raft.tls.cafile. Install a certificate signed by that CA.",
                new AuthenticationException(e.Message, e));
        }
    }

    private static string HostOf(EndPoint peer) => peer is DnsEndPoint dns ? dns.Host : ((IPEndPoint)peer).Address.ToString();
}
