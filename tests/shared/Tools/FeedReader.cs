using System.Collections.Concurrent;
using Npgsql;
using Npgsql.Replication;
using Npgsql.Replication.TestDecoding;
using NpgsqlTypes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>
/// A consumer of a logical slot that keeps its own position, as a subscription does: it asks every primary for what comes behind that, and never twice for the
/// same. A primary that lacks something of it would leave a gap here, which nobody notices by an error.
/// </summary>
internal sealed class FeedReader : IAsyncDisposable
{
    private readonly CancellationTokenSource ending = new();
    private readonly ConcurrentQueue<(long Id, long UnixMs)> rows = new();
    private readonly ICluster cluster;
    private readonly string slot;
    private readonly bool confirmsIdleWal;
    private readonly Task loop;
    private volatile string lastFailure = "";
    private volatile bool isInTransaction;

    /// <param name="cluster">The nodes that it tries in turn.</param>
    /// <param name="slot">A slot with the plugin test_decoding.</param>
    /// <param name="confirmsIdleWal">Whether it also confirms WAL without changes. A clean shutdown of the primary waits for that.</param>
    public FeedReader(ICluster cluster, string slot, bool confirmsIdleWal = false)
    {
        (this.cluster, this.slot, this.confirmsIdleWal) = (cluster, slot, confirmsIdleWal);
        loop = Task.Run(RunAsync);
    }

    /// <summary>The rows of the table <c>written</c>, as they came.</summary>
    public IReadOnlyList<long> Rows => [.. rows.Select(static row => row.Id)];

    /// <summary>When each of them came, in Unix milliseconds.</summary>
    public IReadOnlyList<(long Id, long UnixMs)> Arrivals => [.. rows];

    public string LastFailure => lastFailure;

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await loop;
        ending.Dispose();
    }

    private void ConfirmIdleWal(LogicalReplicationConnection connection)
    {
        // In this order, every commit up to the position has been processed.
        NpgsqlLogSequenceNumber received = connection.LastReceivedLsn;
        if (!isInTransaction && received > connection.LastFlushedLsn) connection.SetReplicationStatus(received);
    }

    private async Task RunAsync()
    {
        NpgsqlLogSequenceNumber position = default;
        while (!ending.IsCancellationRequested)
        {
            foreach (HarnessNode node in cluster.DataNodes)
            {
                try
                {
                    await using var connection = new LogicalReplicationConnection(node.ConnectionString())
                    { WalReceiverTimeout = TimeSpan.FromSeconds(10), WalReceiverStatusInterval = TimeSpan.FromSeconds(1) };
                    await connection.Open(ending.Token);
                    isInTransaction = false;
                    await using Timer? idle = confirmsIdleWal ? new(_ => ConfirmIdleWal(connection), null, 0, 20) : null;
                    var options = new TestDecodingOptions(includeXids: false, skipEmptyXacts: true);
                    List<long> transaction = [];
                    await foreach (TestDecodingData message in connection.StartReplication(new TestDecodingReplicationSlot(slot), ending.Token, options,
                        position))
                    {
                        isInTransaction = true;
                        // table public.written: INSERT: id[bigint]:7 at[timestamp with time zone]:'...'
                        if (message.Data.StartsWith("table public.written: INSERT: id[bigint]:", StringComparison.Ordinal))
                            transaction.Add(long.Parse(message.Data.Split(':')[3].Split(' ')[0]));
                        if (!message.Data.StartsWith("COMMIT", StringComparison.Ordinal)) continue;
                        transaction.ForEach(id => rows.Enqueue((id, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())));
                        transaction.Clear();
                        position = message.WalStart;
                        connection.SetReplicationStatus(position);
                        isInTransaction = false;
                    }
                }
                catch (OperationCanceledException) when (ending.IsCancellationRequested)
                {
                    return;
                }
                catch (Exception e) when (e is NpgsqlException or TimeoutException or IOException or OperationCanceledException or ObjectDisposedException)
                {
                    // A standby refuses it, and a primary that was killed is gone.
                    lastFailure = $"{node.Name}: {e.Message}";
                }
            }
            await ((Task)Task.Delay(50, ending.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
