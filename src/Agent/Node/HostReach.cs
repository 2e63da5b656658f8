using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Sockets;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Synchronous;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>
/// Whether the host of another node takes connections: by that a synchronous standby finds out that the primary is gone, and the primary that a standby is
/// which confirms nothing.
/// </summary>
internal sealed class HostReach(BackgroundJobs jobs, Action ended, CancellationToken ending)
{
    /// <summary>
    /// A first packet that is lost is sent again after a second; later answers are not waited for. An attempt at both ports is a little longer than the silence
    /// that counts: one that ends a millisecond too soon would have to be followed by another.
    /// </summary>
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromMilliseconds((PledgeRules.SilentMs / 2) + 50);
    private readonly ConcurrentQueue<Contact> contacts = new();
    private TcpClient? held;
    private int reaching;

    /// <summary>Whether an attempt is under way.</summary>
    public bool IsUnderWay => Volatile.Read(ref reaching) == 1;

    /// <summary>What came of the attempts since the last call.</summary>
    public ImmutableArray<Contact> TakeContacts() => contacts.TakeAll();

    /// <summary>Tries it beside the loop: the agent first, and only when that does not take the connection PostgreSQL, which may log it.</summary>
    public void Try(NodeName node, ClusterState state)
    {
        if (state.Members.TryGetValue(node, out Member? member)) Reach(member.Report, node, mayHold: true);
    }

    private void Reach(MemberReport report, NodeName node, bool mayHold)
    {
        if (Interlocked.Exchange(ref reaching, 1) == 1) return;
        long began = BootClock.NowMs;
        _ = jobs.Run("the probe of another host", async () =>
        {
            try
            {
                (ContactKind kind, TcpClient? agent) = Uri.TryCreate(report.ApiUrl, UriKind.Absolute, out Uri? api)
                    ? await ConnectAsync(api.DnsSafeHost, api.Port)
                    : (ContactKind.Unreachable, null);
                if (agent is null)
                {
                    (ContactKind server, TcpClient? client) = await ConnectAsync(report.Host, report.Port);
                    client?.Dispose();
                    // Dead is only who refuses for both.
                    if (server != ContactKind.Refused) kind = server;
                }
                contacts.Enqueue(new(node, kind, began, BootClock.NowMs));
                Interlocked.Exchange(ref held, mayHold ? agent : null)?.Dispose();
                if (!mayHold) agent?.Dispose();
                else if (agent is not null) _ = HoldAsync(agent, report, node);
            }
            finally
            {
                Volatile.Write(ref reaching, 0);
                ended();
            }
        });
    }

    /// <summary>
    /// A connection that was taken is kept until the next attempt: when the other agent dies it ends, and the next attempt is made at once instead of half a
    /// second later. One that ends for another reason is not replaced before its time.
    /// </summary>
    private async Task HoldAsync(TcpClient agent, MemberReport report, NodeName node)
    {
        try
        {
            while (await agent.GetStream().ReadAsync(new byte[1], ending) > 0) continue;
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException or InvalidOperationException or OperationCanceledException)
        {
            // It ended, here or there.
        }
        if (Interlocked.CompareExchange(ref held, null, agent) != agent) return;
        agent.Dispose();
        if (!ending.IsCancellationRequested) Reach(report, node, mayHold: false);
    }

    /// <summary>One attempt; the connection is the caller's when it was taken.</summary>
    private async Task<(ContactKind Kind, TcpClient? Client)> ConnectAsync(string host, int port)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(ending);
        limit.CancelAfter(ConnectLimit);
        var client = new TcpClient();
        try
        {
            await client.ConnectAsync(await HostLookup.AddressesAsync(host, limit.Token), port, limit.Token);
            return (ContactKind.Accepted, client);
        }
        catch (SocketException refused) when (refused.SocketErrorCode is SocketError.ConnectionRefused or SocketError.ConnectionReset)
        {
            client.Dispose();
            return (ContactKind.Refused, null);
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ArgumentException)
        {
            client.Dispose();
            return (ContactKind.Unreachable, null);
        }
    }
}
