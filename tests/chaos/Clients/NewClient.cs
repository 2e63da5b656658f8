using System.Collections.Concurrent;
using Npgsql;
using Patroni.Raft.ChaosTests.Cluster;
using Patroni.Raft.Cli.Sandbox.Clients;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.ChaosTests.Clients;

/// <summary>A client behind a load balancer. It opens a new connection for each commit, where /primary passes.</summary>
internal sealed class NewClient : IAsyncDisposable
{
    private readonly ConcurrentQueue<(long Begin, long End, ChaosNode Node)> commits = new();
    private readonly Task[] loops;
    private volatile bool isEnding;

    private NewClient(ChaosCluster cluster) =>
        loops = [.. cluster.DataNodes.Select(node => Task.Run(() => RunAsync(node)))];

    /// <summary>The <c>synchronous_commit</c> of its sessions.</summary>
    public string SynchronousCommit { get; set; } = "on";

    public static async Task<NewClient> StartAsync(ChaosCluster cluster)
    {
        await (await cluster.PrimaryAsync()).SqlAsync<int>("CREATE TABLE served (); SELECT 1");
        return new(cluster);
    }

    /// <summary>Waits for three more commits, and returns the longest time without a commit.</summary>
    /// <param name="since">When the fault began, by <see cref="Ledger.Now"/>.</param>
    /// <param name="except">A node whose commits do not count.</param>
    public async Task<TimeSpan> OutageAsync(long since, ChaosNode? except = null)
    {
        long[] Ends(long from) =>
            [.. commits.Where(one => one.Begin >= from && one.Node != except).Select(static one => one.End).Order()];
        long now = Ledger.Now;
        await Wait.UntilAsync("a new client to commit", () => Ends(now).Length >= 3);
        long[] ends = Ends(since);
        return TimeSpan.FromMicroseconds(ends.Zip(ends.Prepend(since), static (end, last) => end - last).Max() / 1000);
    }

    public async ValueTask DisposeAsync()
    {
        isEnding = true;
        await Task.WhenAll(loops);
    }

    private async Task RunAsync(ChaosNode node)
    {
        for (; !isEnding; await Task.Delay(300))
        {
            long begin = Ledger.Now;
            if (!await node.IsPrimaryAsync()) continue;
            try
            {
                await using var connection = new NpgsqlConnection(node.ConnectionString());
                // Npgsql's own timeout does not end a TLS handshake with a host that has fallen silent.
                using var login = new CancellationTokenSource(TimeSpan.FromSeconds(connection.ConnectionTimeout + 1));
                await connection.OpenAsync(login.Token);
                string sql = $"SET synchronous_commit = {SynchronousCommit}; INSERT INTO served DEFAULT VALUES";
                await using var command = new NpgsqlCommand(sql, connection) { CommandTimeout = 3 };
                await command.ExecuteNonQueryAsync();
                commits.Enqueue((begin, Ledger.Now, node));
            }
            catch (Exception e) when (e is OperationCanceledException || WorkloadConnection.IsExpected(e))
            {
                // The gap between two commits is the result.
            }
        }
    }
}
