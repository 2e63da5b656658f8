using Npgsql;
using Patroni.Raft.Bench.Profile;

namespace Patroni.Raft.Bench.Faults;

/// <summary>One fault on a new cluster of one system.</summary>
internal sealed class Trial(Workplace workplace, Fault fault, bool isPatroni) : IAsyncDisposable
{
    public const int WatchSeconds = 45;
    private const int SteadySeconds = 5;
    private readonly GuideCluster cluster = new(workplace, $"{fault.Name}-{(isPatroni ? "patroni" : "ours")}");
    private readonly CancellationTokenSource ending = new();
    private readonly List<NpgsqlConnection> sessions = [];
    private readonly List<Task> background = [];
    private double origin;

    public FaultClient Client { get; } = new();

    public ProfileHosts Hosts => cluster.Hosts;

    /// <summary>The leader before the fault.</summary>
    public HarnessNode Primary { get; private set; } = null!;

    public IEnumerable<HarnessNode> Standbys => cluster.Nodes.Except([Primary]);

    public async Task FormAsync()
    {
        await cluster.StartAsync();
        if (isPatroni) await new PatroniTakeover(cluster).StartAsync(PatroniTiming.Fastest);
        Primary = await cluster.HealthyAsync();
    }

    /// <summary>Returns the two cells of the table: the outage and the lost rows.</summary>
    public async Task<string> MeasureAsync()
    {
        foreach (HarnessNode node in cluster.Nodes) Continue(cancellation => Client.RunAsync(node, cancellation));
        await Wait.ForAsync("commits before the fault", () => Task.FromResult(Client.SteadySince(0, SteadySeconds)));
        if (await cluster.HealthyAsync() != Primary) throw new InvalidOperationException("A failover preceded the fault.");
        await fault.InjectAsync(this);

        FaultClient.Attempt? first;
        do
        {
            await Task.Delay(250, ending.Token);
            if (background.Find(static task => task.IsFaulted) is { } failed) await failed;
            first = Client.SteadySince(origin, SteadySeconds);
        }
        while (first is null && Client.Now - origin < WatchSeconds + SteadySeconds);

        if (first is null)
        {
            bool hasCommits = Client.Commits.Any(commit => commit.Began > origin + SteadySeconds && commit.Ended < origin + WatchSeconds);
            return $"over {WatchSeconds} s{(hasCommits ? ", intermittent" : "")} | -";
        }
        long[] acknowledged = [.. Client.Commits.Select(static commit => commit.Row!.Value)];
        int lost = acknowledged.Except(await first.Node.SqlAsync<long[]>("SELECT array(SELECT id FROM written)")).Count();
        return $"{first.Ended - origin:0.0} s{(first.Node == Primary ? ", same primary" : "")} | {lost}";
    }

    /// <summary>Starts the clock of the outage.</summary>
    public void Begin() => origin = Client.Now;

    /// <summary>Opens a session that stays until the end of the trial.</summary>
    public async Task HoldAsync(HarnessNode node, string sql)
    {
        sessions.Add(await node.OpenAsync());
        await sessions[^1].SqlAsync(sql);
    }

    /// <summary>Runs work in the background until the end of the trial.</summary>
    public void Continue(Func<CancellationToken, Task> work) => background.Add(Task.Run(() => work(ending.Token)));

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await Task.WhenAll(background).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (NpgsqlConnection session in sessions) await session.DisposeAsync();
        cluster.Dispose();
        ending.Dispose();
    }
}
