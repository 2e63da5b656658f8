using System.Diagnostics;
using Npgsql;

namespace Patroni.Raft.Bench;

/// <summary>A client that writes all the time (<see cref="Writer"/>): its longest gap between two acknowledged rows is how long the outage was.</summary>
internal sealed class Outages : IAsyncDisposable
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(2);
    private readonly string primary;
    private readonly Writer writer;

    private Outages(string primary, Writer writer)
    {
        this.primary = primary;
        this.writer = writer;
    }

    /// <summary>Rows acknowledged so far.</summary>
    public long Count => writer.Acknowledged;

    /// <summary>Begins to write through a connection string with several hosts.</summary>
    public static async Task<Outages> StartAsync(ManagedCluster cluster)
    {
        string primary = await PrepareAsync(cluster.ConnectionString);
        return new Outages(primary, new Writer([primary], Pace));
    }

    /// <summary>
    /// Begins to write at every node at once: the first that takes a row ends the outage. What is measured is the cluster then, not how long a
    /// client waits for a host that is silent before it tries another.
    /// </summary>
    public static async Task<Outages> StartAtEveryNodeAsync(ManagedCluster cluster)
    {
        string primary = await PrepareAsync(cluster.ConnectionString);
        return new Outages(primary, new Writer(cluster.Nodes.Select(static node => ManagedCluster.ConnectionStringOf(node)), Pace, waitsAtStandbys: true));
    }

    /// <summary>Waits until that many more rows were acknowledged.</summary>
    public Task MoreAsync(int rows) => writer.MoreAsync(rows);

    /// <summary>Waits until writes have been acknowledged without a longer pause for the given time.</summary>
    public async Task WaitSteadyAsync(TimeSpan steady, TimeSpan limit)
    {
        var watch = Stopwatch.StartNew();
        for (long since = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(since) < steady;)
        {
            if (watch.Elapsed > limit) throw new TimeoutException($"No steady writes within {limit.TotalSeconds} s.");
            long before = Count;
            await Task.Delay(100);
            if (Count == before) since = Stopwatch.GetTimestamp();
        }
    }

    /// <summary>Stops writing; returns the longest gap and how many acknowledged rows the final primary does not have.</summary>
    public async Task<(TimeSpan LongestGap, int Acknowledged, int Lost)> FinishAsync()
    {
        await writer.StopAsync();
        HashSet<long> present = [];
        await using var connection = new NpgsqlConnection(primary);
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand("SELECT id FROM written", connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        while (await reader.ReadAsync()) present.Add(reader.GetInt64(0));
        IReadOnlyCollection<long> acknowledged = writer.AcknowledgedRows;
        return (writer.LongestGap, acknowledged.Count, acknowledged.Count(row => !present.Contains(row)));
    }

    public ValueTask DisposeAsync() => writer.DisposeAsync();

    /// <summary>Makes the table; returns how the node is reached that takes writes.</summary>
    private static async Task<string> PrepareAsync(string connection)
    {
        string primary = $"{connection};Target Session Attributes=read-write";
        await using var session = new NpgsqlConnection(primary);
        await session.OpenAsync();
        await using var command = new NpgsqlCommand("DROP TABLE IF EXISTS written; CREATE TABLE written (id bigint PRIMARY KEY)", session);
        await command.ExecuteNonQueryAsync();
        return primary;
    }
}
