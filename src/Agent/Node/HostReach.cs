using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Sockets;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Loop;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Logins;
using Patroni.Raft.StateMachine.Observations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Agent.Node;

/// <summary>Whether the host of a standby accepts connections. The primary tells a lost standby from a slow one by that.</summary>
internal sealed class HostReach(BackgroundJobs jobs, Action ended, CancellationToken ending)
{
    /// <summary>A lost first packet is sent again after a second. Later answers are not awaited.</summary>
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromMilliseconds(1_050);
    private readonly ConcurrentQueue<Contact> contacts = new();
    private int reaching;

    /// <summary>Whether an attempt is under way.</summary>
    public bool IsUnderWay => Volatile.Read(ref reaching) == 1;

    /// <summary>What came of the attempts since the last call.</summary>
    public ImmutableArray<Contact> TakeContacts() => contacts.TakeAll();

    /// <summary>Tries it beside the loop: the agent first, and only when that does not take the connection PostgreSQL, which may log it.</summary>
    public void Try(NodeName node, ClusterState state)
    {
        if (!state.Members.TryGetValue(node, out Member? member) || Interlocked.Exchange(ref reaching, 1) == 1) return;
        long began = BootClock.NowMs;
        _ = jobs.Run("the probe of another host", async () =>
        {
            try
            {
                ContactKind kind = Uri.TryCreate(member.Report.ApiUrl, UriKind.Absolute, out Uri? api)
                    ? await ConnectAsync(api.DnsSafeHost, api.Port)
                    : ContactKind.Unreachable;
                if (kind != ContactKind.Accepted)
                {
                    ContactKind server = await ConnectAsync(member.Report.Host, member.Report.Port);
                    // Dead is only who refuses for both.
                    if (server != ContactKind.Refused) kind = server;
                }
                contacts.Enqueue(new(node, kind, began, BootClock.NowMs));
            }
            finally
            {
                Volatile.Write(ref reaching, 0);
                ended();
            }
        });
    }

    private async Task<ContactKind> ConnectAsync(string host, int port)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(ending);
        limit.CancelAfter(ConnectLimit);
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(await HostLookup.AddressesAsync(host, limit.Token), port, limit.Token);
            return ContactKind.Accepted;
        }
        catch (SocketException refused) when (refused.SocketErrorCode is SocketError.ConnectionRefused or SocketError.ConnectionReset)
        {
            return ContactKind.Refused;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ArgumentException)
        {
            return ContactKind.Unreachable;
        }
    }
}
