using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Patroni.Raft.Raft.Log;
using Patroni.Raft.Raft.NonVoters;

namespace Patroni.Raft.Raft.Transport;

/// <summary>Asks other nodes. One connection for each peer, requests in flight side by side; a broken connection fails them all.</summary>
internal sealed class PeerRequestClient(PeerDialer dialer) : IAsyncDisposable
{
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RelayAfter = TimeSpan.FromMilliseconds(500);
    private readonly ConcurrentDictionary<EndPoint, Lazy<Task<Link>>> links = new();

    /// <summary>The leader from which the last answer came by <see cref="Relay"/>.</summary>
    private volatile EndPoint? relayed;

    public RequestRelay Relay { get; } = new();

    /// <summary>On a non-voter that cannot reach the Raft leader: the voter that passes its requests on.</summary>
    public Detour? Detour { get; set; }

    /// <summary>See <see cref="RequestRelay.CollectAsync"/>.</summary>
    public async Task<(long Number, byte[] Request)?> CollectAsync(EndPoint follower, EndPoint self, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.Collect);
        request.Text(RaftAddress.Format(self));
        var answer = await AskAsync(follower, request.ToArray(), cancellation);
        return answer.Length > 8 ? (BinaryPrimitives.ReadInt64LittleEndian(answer), answer[8..]) : null;
    }

    /// <summary>See <see cref="RequestRelay.Deliver"/>.</summary>
    public async Task DeliverAsync(EndPoint follower, long number, byte[] answer, CancellationToken cancellation)
    {
        var request = new ByteWriter(answer.Length + 16);
        request.Byte((byte)RequestKind.Deliver);
        request.Int64(number);
        request.Raw(answer);
        await AskAsync(follower, request.ToArray(), cancellation);
    }

    public async Task<NodeFacts> GetFactsAsync(EndPoint peer, CancellationToken cancellation)
    {
        var answer = await AskAsync(peer, [(byte)RequestKind.Identity], cancellation);
        return NodeFacts.Decode(new ByteReader(answer).Block());
    }

    /// <summary>See <see cref="IPeerRequests.ProbeAsync"/>.</summary>
    public async Task<ImmutableHashSet<string>> ProbeAsync(EndPoint peer, CancellationToken cancellation)
    {
        var answer = await AskAsync(peer, [(byte)RequestKind.Probe], cancellation);
        return [.. new ByteReader(answer).Text().Split(' ', StringSplitOptions.RemoveEmptyEntries)];
    }

    public async Task InviteAsync(EndPoint peer, GroupIdentity group, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.Invite);
        request.Identity(group);
        await AskAsync(peer, request.ToArray(), cancellation);
    }

    /// <summary>See <see cref="IPeerRequests.Move"/>.</summary>
    public async Task MoveAsync(EndPoint peer, string transport, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.Move);
        request.Text(transport);
        await AskAsync(peer, request.ToArray(), cancellation);
    }

    public async Task<(long Index, ReadOnlyMemory<byte> Content)> FetchSnapshotAsync(EndPoint holder, CancellationToken cancellation)
    {
        var answer = await AskAsync(holder, [(byte)RequestKind.Snapshot], cancellation);
        var reader = new ByteReader(answer);
        return (reader.Int64(), reader.Block().ToArray());
    }

    /// <summary>See <see cref="IPeerRequests.StandAsideAsync"/>.</summary>
    public async Task StandAsideAsync(EndPoint peer, EndPoint target, TimeSpan duration, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.StandAside);
        request.Int64((long)duration.TotalMilliseconds);
        request.Text(RaftAddress.Format(target));
        await AskAsync(peer, request.ToArray(), cancellation);
    }

    public async Task<(ForwardStatus Status, ReadOnlyMemory<byte> Outcome)> ForwardAsync(
        EndPoint leader, ProposalId id, ReadOnlyMemory<byte> payload, TimeSpan timeout, CancellationToken cancellation)
    {
        var request = new ByteWriter(payload.Length + 32);
        request.Byte((byte)RequestKind.Forward);
        request.Int64((long)id.Proposer);
        request.Int64((long)id.Sequence);
        request.Int64((long)timeout.TotalMilliseconds);
        request.Raw(payload.Span);
        var answer = await AskLeaderAsync(leader, request.ToArray(), cancellation);
        var reader = new ByteReader(answer);
        return ((ForwardStatus)reader.Byte(), reader.Block().ToArray());
    }

    public async Task<long?> ReadIndexAsync(EndPoint leader, TimeSpan timeout, CancellationToken cancellation)
    {
        var request = new byte[9];
        request[0] = (byte)RequestKind.ReadIndex;
        BinaryPrimitives.WriteInt64LittleEndian(request.AsSpan(1), (long)timeout.TotalMilliseconds);
        var answer = await AskLeaderAsync(leader, request, cancellation);
        var index = BinaryPrimitives.ReadInt64LittleEndian(answer);
        return index < 0 ? null : index;
    }

    /// <summary>See <c>FeedSource.StandingAsync</c>.</summary>
    public async Task<Standing> StandingAsync(EndPoint peer, EndPoint self, CancellationToken cancellation)
        => Standing.Decode(await AskAsync(peer, RequestOf(RequestKind.Standing, self).ToArray(), cancellation));

    /// <summary>See <c>FeedSource.ReadAsync</c>.</summary>
    public async Task<FeedAnswer> FeedAsync(EndPoint leader, EndPoint self, long index, long term, bool mayHold, CancellationToken cancellation)
    {
        var request = RequestOf(RequestKind.Feed, self);
        request.Int64(index);
        request.Int64(term);
        request.Byte(mayHold ? (byte)1 : (byte)0);
        return FeedAnswer.Decode(await AskAsync(leader, request.ToArray(), cancellation));
    }

    /// <summary>Tells a registered non-voter where to fetch the log.</summary>
    public async Task InviteNonVoterAsync(EndPoint peer, GroupIdentity group, NonVoterMark mark, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.InviteNonVoter);
        request.Identity(group);
        mark.Write(request);
        await AskAsync(peer, request.ToArray(), cancellation);
    }

    /// <summary>See <c>RaftNode.RequestVoteChangeAsync</c>.</summary>
    public async Task<string?> ChangeVoteAsync(EndPoint leader, EndPoint self, bool votes, CancellationToken cancellation)
    {
        var request = RequestOf(RequestKind.ChangeVote, self);
        request.Byte(votes ? (byte)1 : (byte)0);
        var refusal = await AskAsync(leader, request.ToArray(), cancellation);
        return refusal.Length == 0 ? null : Encoding.UTF8.GetString(refusal);
    }

    /// <summary>See <see cref="IPeerRequests.ReadFile"/>.</summary>
    public Task<byte[]> ReadFileAsync(EndPoint peer, long number, long offset, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.ReadFile);
        request.Int64(number);
        request.Int64(offset);
        return AskAsync(peer, request.ToArray(), cancellation);
    }

    /// <summary>See <see cref="IPeerRequests.HideSocket"/>.</summary>
    public async Task<string?> HideSocketAsync(EndPoint peer, string member, bool isHidden, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.HideSocket);
        request.Byte(isHidden ? (byte)1 : (byte)0);
        request.Text(member);
        return new ByteReader(await AskAsync(peer, request.ToArray(), cancellation)).Text() is { Length: > 0 } failure ? failure : null;
    }

    /// <summary>See <see cref="IPeerRequests.FindMarker"/>.</summary>
    public async Task<bool?> FindMarkerAsync(EndPoint peer, string member, long token, CancellationToken cancellation)
    {
        var request = new ByteWriter();
        request.Byte((byte)RequestKind.FindMarker);
        request.Int64(token);
        request.Text(member);
        return await AskAsync(peer, request.ToArray(), cancellation) is [var found] ? found != 0 : null;
    }

    /// <summary>Sends the request of a non-voter to the Raft leader, and returns the answer unchanged.</summary>
    public Task<byte[]> PassOnAsync(EndPoint leader, byte[] request, CancellationToken cancellation)
        => AskLinkAsync(leader, request, cancellation);

    public async ValueTask DisposeAsync()
    {
        foreach (var peer in links.Keys)
        {
            if (links.TryRemove(peer, out var link) && link.IsValueCreated)
            {
                await ((Task)link.Value).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (link.Value.IsCompletedSuccessfully)
                {
                    link.Value.Result.Dispose();
                }
            }
        }
    }

    private static ByteWriter RequestOf(RequestKind kind, EndPoint node)
    {
        var request = new ByteWriter();
        request.Byte((byte)kind);
        request.Text(RaftAddress.Format(node));
        return request;
    }

    /// <summary>Asks directly, and also by the relay when that fails or takes long. Only for requests that may be carried out twice.</summary>
    private async Task<byte[]> AskLeaderAsync(EndPoint leader, byte[] request, CancellationToken cancellation)
    {
        using var asking = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var direct = AskAsync(leader, request, asking.Token);
        if (!leader.Equals(relayed))
        {
            await ((Task)direct.WaitAsync(RelayAfter, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (direct.IsCompletedSuccessfully || cancellation.IsCancellationRequested || !Relay.IsOpen(leader))
        {
            return await direct;
        }

        var indirect = Relay.AskAsync(leader, request, asking.Token);
        if (await Task.WhenAny(direct, indirect) == direct && !direct.IsCompletedSuccessfully)
        {
            await ((Task)indirect.WaitAsync(SilenceLimit, cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await asking.CancelAsync();
        await Task.WhenAll((Task)direct, indirect).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var isRelayed = !direct.IsCompletedSuccessfully && indirect.IsCompletedSuccessfully;
        relayed = isRelayed ? leader : null;
        return await (isRelayed ? indirect : direct);
    }

    private Task<byte[]> AskAsync(EndPoint peer, byte[] request, CancellationToken cancellation)
    {
        if (Detour is not { } detour || !detour.Leader.Equals(peer)) return AskLinkAsync(peer, request, cancellation);
        var wrapped = RequestOf(RequestKind.PassOn, peer);
        wrapped.Block(request);
        return AskLinkAsync(detour.Via, wrapped.ToArray(), cancellation);
    }

    /// <exception cref="IOException">The peer is not reachable, refused, or the connection broke: the outcome is unknown.</exception>
    private async Task<byte[]> AskLinkAsync(EndPoint peer, byte[] request, CancellationToken cancellation)
    {
        var lazy = links.GetOrAdd(peer, key => new Lazy<Task<Link>>(() => OpenAsync(key)));
        if (lazy is { IsValueCreated: true, Value: { IsCompletedSuccessfully: true, Result.IsBroken: true } })
        {
            // The peer was restarted since the last request: nothing of this one was sent.
            links.TryRemove(new KeyValuePair<EndPoint, Lazy<Task<Link>>>(peer, lazy));
            lazy = links.GetOrAdd(peer, key => new Lazy<Task<Link>>(() => OpenAsync(key)));
        }

        try
        {
            var link = await lazy.Value.WaitAsync(cancellation);
            return await link.AskAsync(request, cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // A peer that is hung, or behind a dead network, keeps the connection open for ever: the next request opens a new one.
            if (lazy.Value is { IsCompletedSuccessfully: true, Result: var silent } && silent.SinceReceived > SilenceLimit)
            {
                links.TryRemove(new KeyValuePair<EndPoint, Lazy<Task<Link>>>(peer, lazy));
                silent.Dispose();
            }

            throw;
        }
        catch (Exception e) when (e is SocketException or IOException or ObjectDisposedException
            or System.Security.Authentication.AuthenticationException or InvalidDataException
            || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            links.TryRemove(new KeyValuePair<EndPoint, Lazy<Task<Link>>>(peer, lazy));
            throw e as IOException ?? new IOException($"{RaftAddress.Format(peer)}: {ErrorText.Of(e)}", e);
        }
    }

    private async Task<Link> OpenAsync(EndPoint peer)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(2));
        var (stream, _) = await dialer.DialAsync(peer, ConnectionPurpose.Requests, timeout.Token);
        return new Link(stream);
    }

    private sealed class Link : IDisposable
    {
        private readonly Stream stream;
        private readonly SemaphoreSlim writing = new(1);
        private readonly ConcurrentDictionary<long, TaskCompletionSource<byte[]>> waiting = new();
        private long lastNumber;
        private long lastReceived = Stopwatch.GetTimestamp();
        private volatile bool broken;

        public Link(Stream stream)
        {
            this.stream = stream;
            _ = ReadLoopAsync();
        }

        public bool IsBroken => broken;

        public TimeSpan SinceReceived => Stopwatch.GetElapsedTime(Volatile.Read(ref lastReceived));

        public async Task<byte[]> AskAsync(byte[] request, CancellationToken cancellation)
        {
            var number = Interlocked.Increment(ref lastNumber);
            var completion = new TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously);
            waiting[number] = completion;
            try
            {
                var message = new byte[8 + request.Length];
                BinaryPrimitives.WriteInt64LittleEndian(message, number);
                request.CopyTo(message, 8);
                await writing.WaitAsync(cancellation);
                try
                {
                    // Not cancellable: half a message would spoil the connection for the others.
                    await Framing.WriteAsync(stream, message, CancellationToken.None);
                }
                finally
                {
                    writing.Release();
                }

                if (broken)
                {
                    throw new IOException("The Raft connection was lost.");
                }

                return await completion.Task.WaitAsync(cancellation);
            }
            finally
            {
                waiting.TryRemove(number, out _);
            }
        }

        public void Dispose() => stream.Dispose();

        private async Task ReadLoopAsync()
        {
            try
            {
                while (true)
                {
                    var message = await Framing.ReadAsync(stream, PeerRequestServer.MessageBytesLimit, CancellationToken.None);
                    Volatile.Write(ref lastReceived, Stopwatch.GetTimestamp());
                    if (waiting.TryRemove(BinaryPrimitives.ReadInt64LittleEndian(message), out var completion))
                    {
                        completion.TrySetResult(message[8..]);
                    }
                }
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException or InvalidDataException)
            {
                broken = true;
                stream.Dispose();
                foreach (var completion in waiting.Values)
                {
                    completion.TrySetException(new IOException("The Raft connection was lost.", e));
                }
            }
        }
    }
}
