using System.Diagnostics;
using System.Globalization;
using Patroni.Raft.Cli.Sandbox.Checking;
using Patroni.Raft.Postgres.Queries;

namespace Patroni.Raft.Cli.Sandbox.Clients;

/// <summary>
/// The clients of a run. Appenders append to lists at the node that says it is primary. Readers read lists through every node that says so.
/// One pulse per node writes to it whatever it says, without waiting for standbys: its acknowledgements tell who was writable when.
/// </summary>
internal sealed class Workload : IAsyncDisposable
{
    private const int Appenders = 4;
    private const int KeysAtATime = 4;
    private const string Where =
        "('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()), 1, 8))::bit(32)::int, (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint";
    private static readonly TimeSpan KeyLife = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(120);

    private readonly IWorkloadNode[] nodes;
    private readonly CancellationTokenSource ending = new();
    private readonly Stopwatch watch = Stopwatch.StartNew();
    private readonly int seed;
    private readonly bool isPinned;
    private readonly Lock gate = new();
    // The node to which each appender is sending now.
    private readonly IWorkloadNode?[] sending;
    private IWorkloadNode? avoided;
    private volatile IWorkloadNode[] primaries = [];
    private Task[] loops = [];

    private Workload(IWorkloadNode[] nodes, int seed, bool isPinned)
    {
        (this.nodes, this.seed, this.isPinned) = (nodes, seed, isPinned);
        sending = new IWorkloadNode?[(isPinned ? nodes.Length : Appenders) + 1];
    }

    public Ledger Ledger { get; } = new();

    /// <summary>Creates the tables and begins.</summary>
    /// <param name="nodes">The database nodes. Of several clusters, only one may have a primary.</param>
    /// <param name="seed">Decides the keys and nodes of the operations.</param>
    /// <param name="isPinned">Gives each node its own appender, so that a hung node does not delay the first commit on its successor.</param>
    /// <param name="cancellation">Ends the wait for the first commits.</param>
    public static async Task<Workload> StartAsync(
        IEnumerable<IWorkloadNode> nodes, int seed, bool isPinned = false, CancellationToken cancellation = default)
    {
        var workload = new Workload([.. nodes], seed, isPinned);
        await Poll.UntilAsync("the tables of the workload", Limit, workload.MakeTablesAsync, cancellation);
        workload.loops =
        [
            isPinned ? Task.CompletedTask : Task.Run(workload.LookAsync),
            .. Enumerable.Range(1, workload.sending.Length - 1).Select(client => Task.Run(() => workload.AppendAsync(client))),
            .. workload.nodes.Select(node => Task.Run(() => workload.PulseAsync(node))),
            .. workload.nodes.Select(node => Task.Run(() => workload.ReadAsync(node))),
        ];
        try
        {
            await workload.MoreAsync(20, cancellation: cancellation);
            return workload;
        }
        catch
        {
            await workload.DisposeAsync();
            throw;
        }
    }

    /// <summary>False when the primary ended meanwhile: then they are made anew.</summary>
    private async Task<bool> MakeTablesAsync()
    {
        if (await PrimariesAsync() is not [var primary]) return false;
        await using var client = new WorkloadConnection(primary.WorkloadConnectionString);
        try
        {
            await client.QueryAsync("""
                DROP TABLE IF EXISTS heads, appends, pulses;
                CREATE TABLE heads (key int PRIMARY KEY, length int NOT NULL);
                CREATE TABLE appends (key int, position int, id bigint NOT NULL, client int, node text, counter bigint, timeline int, postmaster bigint, PRIMARY KEY (key, position));
                CREATE TABLE pulses (at timestamptz DEFAULT clock_timestamp(), node text, began bigint)
                """);
            return true;
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return false;
        }
    }

    /// <summary>Waits until that many more appends were acknowledged.</summary>
    public async Task MoreAsync(int appends, int seconds = 300, CancellationToken cancellation = default)
    {
        long goal = Ledger.Acknowledged + appends;
        await Poll.UntilAsync($"{appends} more commits of the workload", TimeSpan.FromSeconds(seconds),
            () => Task.FromResult(loops.Any(loop => loop.IsFaulted) || Ledger.Acknowledged >= goal), cancellation);
        foreach (Task loop in loops.Where(loop => loop.IsFaulted)) await loop;
    }

    /// <summary>Keeps appends away from a node, and waits for those that are on their way there. Null ends that.</summary>
    public Task AvoidAsync(IWorkloadNode? node)
    {
        lock (gate) avoided = node;
        return Poll.UntilAsync($"appends at {node?.Name} to end", Limit, () =>
        {
            lock (gate) return Task.FromResult(node is null || !sending.Contains(node));
        });
    }

    /// <summary>Ends all clients; reads all lists at the primary.</summary>
    public async Task<History> EndAsync(CancellationToken cancellation = default)
    {
        await ending.CancelAsync();
        await Task.WhenAll(loops).WaitAsync(cancellation);
        return await Poll.ForAsync("a primary that shows the data of the workload", Limit, FinalAsync, cancellation);
    }

    /// <summary>The history with all lists and pulses as the primary shows them; null when it ended meanwhile, or is none any more.</summary>
    private async Task<History?> FinalAsync()
    {
        if (await PrimariesAsync() is not [var primary]) return null;
        await using var client = new WorkloadConnection(primary.WorkloadConnectionString);
        var final = new Dictionary<int, long[]>();
        try
        {
            foreach (int key in Numbers((await client.QueryAsync("SELECT string_agg(key::text, ',') FROM heads"))![0]))
            {
                if (await ListAsync(client, key) is not { } ids) return null;
                final[key] = ids;
            }
            long[] pulses = Numbers((await client.QueryAsync("SELECT string_agg(began::text, ',') FROM pulses"))![0]);
            return Ledger.ToHistory(final) with { FinalPulses = pulses.ToHashSet() };
        }
        catch (Exception e) when (WorkloadConnection.IsExpected(e))
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await ((Task)Task.WhenAll(loops)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        ending.Dispose();
    }

    private async Task<IWorkloadNode[]> PrimariesAsync()
    {
        bool[] passes = await Task.WhenAll(nodes.Select(static node => node.IsPrimaryAsync()));
        return [.. nodes.Where((_, i) => passes[i])];
    }

    /// <summary>Keys of the moment: lists stay short, so that they can be read as a whole often.</summary>
    private int Key(Random random) => (int)(watch.Elapsed / KeyLife) * KeysAtATime + random.Next(KeysAtATime);

    private Task PauseAsync(int milliseconds) => ((Task)Task.Delay(milliseconds, ending.Token)).ContinueWith(_ => { }, TaskScheduler.Default);

    private async Task LookAsync()
    {
        while (!ending.IsCancellationRequested)
        {
            primaries = await PrimariesAsync();
            await PauseAsync(200);
        }
    }

    private async Task AppendAsync(int number)
    {
        var random = new Random(seed * 100 + number);
        Dictionary<IWorkloadNode, (WorkloadConnection Client, long Count)> clients =
            nodes.ToDictionary(node => node, node => (new WorkloadConnection(node.WorkloadConnectionString), 0L));
        for (long sequence = 1; !ending.IsCancellationRequested; sequence++)
        {
            IWorkloadNode[] known = primaries;
            // Now and then any node: one that is wrong about itself must be found out too.
            IWorkloadNode node = isPinned ? nodes[number - 1]
                : known.Length > 0 && random.Next(10) > 0 ? known[random.Next(known.Length)] : nodes[random.Next(nodes.Length)];
            if (!MaySend(number, node))
            {
                await PauseAsync(25);
                continue;
            }
            (WorkloadConnection client, long count) = clients[node];
            clients[node] = (client, ++count);
            int key = Key(random);
            long id = ((long)number << 40) + sequence, begin = Ledger.Now;
            Acceptance? accepted = null;
            bool refused = false;
            try
            {
                object[] row = (await client.QueryAsync($"""
                    WITH head AS (INSERT INTO heads AS h VALUES ($1, 1) ON CONFLICT (key) DO UPDATE SET length = h.length + 1 RETURNING length)
                    INSERT INTO appends SELECT $1, length, $2, $3, $4, $5, {Where} FROM head RETURNING position, timeline, postmaster
                    """, key, id, number, node.Name, count))!;
                accepted = new((int)row[0], new(node.Name, (long)row[2], (int)row[1]));
            }
            catch (Exception e) when (WorkloadConnection.IsExpected(e))
            {
                bool isStandby = WorkloadConnection.IsReadOnly(e);
                refused = !client.Sent || isStandby;
                Ledger.Failed(WorkloadConnection.Brief(e), isStandby);
            }
            lock (gate) sending[number] = null;
            // What was not sent, or refused by a standby, did not happen.
            if (!refused) Ledger.Add(new Append(new(begin, Ledger.Now), key, id, number, count, node.Name, accepted));
            await PauseAsync(accepted is not null ? 25 : 100);
        }
        foreach ((WorkloadConnection client, _) in clients.Values) await client.DisposeAsync();
    }

    private bool MaySend(int appender, IWorkloadNode node)
    {
        lock (gate) return (sending[appender] = node == avoided ? null : node) is not null;
    }

    private async Task PulseAsync(IWorkloadNode node)
    {
        await using var client = new WorkloadConnection(node.WorkloadConnectionString);
        while (!ending.IsCancellationRequested)
        {
            long begin = Ledger.Now;
            try
            {
                object[] row = (await client.QueryAsync($"""
                    WITH local AS MATERIALIZED (SELECT set_config('synchronous_commit', 'local', false))
                    INSERT INTO pulses (node, began) SELECT $1, $2 FROM local RETURNING {Where}
                    """, node.Name, begin))!;
                Ledger.Add(new Pulse(new(begin, Ledger.Now), new(node.Name, (long)row[1], (int)row[0])));
            }
            catch (Exception e) when (WorkloadConnection.IsExpected(e))
            {
                // Most nodes refuse most of the time.
            }
            await PauseAsync(40);
        }
    }

    private async Task ReadAsync(IWorkloadNode node)
    {
        var random = new Random(seed * 100 + 50 + Array.IndexOf(nodes, node) + 1);
        await using var client = new WorkloadConnection(node.WorkloadConnectionString);
        while (!ending.IsCancellationRequested)
        {
            try
            {
                int key = Key(random);
                if (await node.IsPrimaryAsync())
                {
                    long begin = Ledger.Now;
                    // It may have become a standby since it said so.
                    if (await ListAsync(client, key) is { } ids) Ledger.Add(new Read(new(begin, Ledger.Now), node.Name, key, ids));
                }
            }
            catch (Exception e) when (WorkloadConnection.IsExpected(e))
            {
                Ledger.Failed($"read: {WorkloadConnection.Brief(e)}", byStandby: true);
            }
            await PauseAsync(300);
        }
    }

    /// <summary>A list, or null when the node is a standby.</summary>
    private static async Task<long[]?> ListAsync(WorkloadConnection client, int key)
    {
        object[] row = (await client.QueryAsync("SELECT pg_is_in_recovery(), string_agg(id::text, ',' ORDER BY position) FROM appends WHERE key = $1",
            key))!;
        return (bool)row[0] ? null : Numbers(row[1]);
    }

    // Text instead of arrays, because Npgsql's array support would enlarge the native binary.
    private static long[] Numbers(object list) =>
        list is string text ? [.. text.Split(',').Select(static number => long.Parse(number, CultureInfo.InvariantCulture))] : [];
}
