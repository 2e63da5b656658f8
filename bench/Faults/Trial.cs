using System.Text.Json.Nodes;
using Npgsql;

namespace Patroni.Raft.Bench.Faults;

/// <summary>One fault on a new cluster of one system.</summary>
internal sealed class Trial(Workplace workplace, SystemUnderTest system, Fault fault) : IAsyncDisposable
{
    public const int WatchSeconds = 45;
    private const int SteadySeconds = 5;
    private static readonly TimeSpan FormingLimit = TimeSpan.FromMinutes(4);
    private readonly CancellationTokenSource ending = new();
    private readonly Stack<Func<ValueTask>> cleanup = new();
    private readonly List<Task> background = [];
    private Task<ApiAnswer>? request;
    private double origin;

    public SystemUnderTest System => system;

    public FaultClient Client { get; } = new();

    public ManagedCluster Cluster { get; private set; } = null!;

    /// <summary>The one-node cluster that a standby cluster follows.</summary>
    public ManagedCluster? Remote { get; private set; }

    /// <summary>The leader before the fault.</summary>
    public NodeAddress Primary { get; private set; } = null!;

    /// <summary>The synchronous standby, or else the first standby by name.</summary>
    public NodeAddress Standby { get; private set; } = null!;

    public IEnumerable<NodeAddress> Standbys => Cluster.Nodes.Where(node => node != Primary);

    public static void Require(bool condition, string expectation)
    {
        if (!condition) throw new InvalidOperationException($"The fault did not take effect. Expected: {expectation}.");
    }

    public async Task FormAsync()
    {
        var plan = new ClusterPlan(Timing.OursUsual) { IsApart = true, PollInterval = TimeSpan.FromMilliseconds(500) };
        Cluster = Create(plan with { SynchronousMode = fault.IsSynchronous ? "on" : null, Adjust = Adjust });
        Defer(SaveLogs);
        if (fault.IsStandbyCluster)
        {
            Remote = Create(plan with { Nodes = 1, Scope = "remote" });
            Defer(new SiteLink(Cluster.Network, Remote.Network).Dispose);
            Remote.Start();
            await Remote.WaitHealthyAsync(FormingLimit);
            // A commit on the remote primary counts when a new connection to the standby cluster sees it.
            Client.WriteAsync = async (node, row) =>
            {
                await Remote.Nodes[0].SqlAsync(FaultClient.Insert(row));
                await node.UntilAsync($"EXISTS (SELECT FROM written WHERE id = {row})", FaultClient.TimeoutSeconds);
            };
        }

        fault.Prepare?.Invoke(this);
        Cluster.Start();
        Primary = await Cluster.WaitHealthyAsync(FormingLimit);
        Standby = fault.IsSynchronous ? (await Cluster.WaitSynchronousAsync(Primary, FormingLimit))[0] : Standbys.First();
        await (Remote?.Nodes[0] ?? Primary).SqlAsync("CREATE TABLE written (id bigint)");
    }

    /// <summary>Returns the two cells of the table: the outage and the lost rows.</summary>
    public async Task<string> MeasureAsync()
    {
        foreach (var node in Cluster.Nodes) Continue(cancellation => Client.RunAsync(node, cancellation));
        await Wait.ForAsync("commits before the fault", () => Task.FromResult(Client.SteadySince(0, SteadySeconds)));
        Require(await Cluster.WaitHealthyAsync(FormingLimit) == Primary, "no failover before the fault");
        await fault.InjectAsync(this);

        FaultClient.Attempt? first;
        do
        {
            await Task.Delay(250, ending.Token);
            if (background.Find(task => task.IsFaulted) is { } failed) await failed;
            first = Client.SteadySince(origin, SteadySeconds);
        }
        while ((first is null || (request is not null && first.Node == Primary)) && Client.Now - origin < WatchSeconds + SteadySeconds);

        var note = request is { IsCompleted: true, Result.Status: >= 400 and < 500 } ? ", request refused" : "";
        if (first is null)
        {
            var commits = Client.Commits.Count(commit => commit.Began > origin + SteadySeconds && commit.Ended < origin + WatchSeconds);
            return $"over {WatchSeconds} s{(commits > 0 ? ", intermittent" : "")}{note} | -";
        }

        long[] rows = [.. Client.Commits.Select(commit => commit.Row!.Value)];
        var lost = await SqlAsync(first.Node,
            $"SELECT count(*) FROM unnest(ARRAY[{string.Join(',', rows)}]) r WHERE r NOT IN (SELECT id FROM written)");
        return $"{first.Ended - origin:0.0} s{(first.Node == Primary ? ", same primary" : "")}{note} | {lost}";
    }

    /// <summary>How the lost rows are read, for a fault that leaves no connection free.</summary>
    public Func<NodeAddress, string, Task<object?>> SqlAsync { get; set; } = (node, sql) => node.SqlAsync(sql);

    /// <summary>Starts the clock of the outage.</summary>
    public void Begin()
    {
        origin = Client.Now;
        Log($"clock started, leader was {Primary.Name}");
    }

    /// <summary>Asks once for a switchover or failover to <see cref="Standby"/>. The task ends with the answer.</summary>
    public Task Request(string verb)
    {
        var body = new JsonObject { ["candidate"] = Standby.Name };
        if (verb == "switchover") body["leader"] = Primary.Name;
        return request = Task.Run(async () =>
        {
            var answer = await Rest.SendAsync(HttpMethod.Post, $"http://{Standby.Api}/{verb}", body, WatchSeconds);
            Log($"{verb}: {answer.Status} {answer.Body}");
            return answer;
        });
    }

    /// <summary>Opens a session that stays until the end of the trial.</summary>
    public async Task<NpgsqlConnection> HoldAsync(NodeAddress node, string sql)
    {
        var session = await node.OpenAsync();
        DeferAsync(session.DisposeAsync);
        await session.SqlAsync(sql);
        return session;
    }

    /// <summary>Waits until the standbys have replayed the WAL that the primary has now.</summary>
    public async Task ReplayedAsync()
    {
        var end = await Primary.SqlAsync("SELECT pg_current_wal_flush_lsn()::text");
        foreach (var node in Standbys) await node.UntilAsync($"pg_last_wal_replay_lsn() >= '{end}'");
    }

    public string Shared(string name) => Path.Combine(Cluster.Directory, name);

    public string Program(string name) => Path.Combine(workplace.PostgresBin, name);

    /// <summary>Runs work in the background until the end of the trial.</summary>
    public void Continue(Func<CancellationToken, Task> work) => background.Add(Task.Run(() => work(ending.Token)));

    /// <summary>Registers a step for the end of the trial. The steps run in reverse order.</summary>
    public void DeferAsync(Func<ValueTask> step) => cleanup.Push(step);

    public void Defer(Action step) => DeferAsync(() => new(Task.Run(step)));

    public void Log(string text) => Console.Error.WriteLine($"{DateTime.UtcNow:HH:mm:ss.f} {system,-11} {fault.Name,-22} {text}");

    public async ValueTask DisposeAsync()
    {
        await ending.CancelAsync();
        await Task.WhenAll(background).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (cleanup.TryPop(out var step)) await step();
        ending.Dispose();
    }

    private ManagedCluster Create(ClusterPlan plan)
    {
        var cluster = ManagedCluster.Of(system, workplace, plan);
        DeferAsync(cluster.DisposeAsync);
        return cluster;
    }

    private void Adjust(NodeAddress node, JsonObject settings)
    {
        JsonNode Parse(string json) => JsonNode.Parse(json.Replace("$SHARED", Cluster.Directory).Replace("$DATA", node.DataDirectory))!;
        var dynamic = settings["bootstrap"]!["dcs"]!.AsObject();
        if (Remote?.Nodes[0] is { } remote)
        {
            dynamic["standby_cluster"] = new JsonObject { ["host"] = remote.Host, ["port"] = remote.PostgresPort };
        }

        Settings.CollectLog(node, settings);
        settings["postgresql"]!["basebackup"] = new JsonObject { ["checkpoint"] = "fast" };
        Merge(dynamic, Parse(fault.Dynamic));
        Merge(settings["postgresql"]!, Parse(fault.Postgresql));
    }

    private static void Merge(JsonNode target, JsonNode patch)
    {
        foreach (var (key, value) in patch.AsObject())
        {
            if (target[key] is JsonObject section) Merge(section, value!);
            else target[key] = value!.DeepClone();
        }
    }

    /// <summary>bench/run copies them to bench/results.</summary>
    private void SaveLogs()
    {
        var target = Directory.CreateDirectory(Path.Combine("faults", $"{fault.Name}-{system}")).FullName;
        foreach (var node in Cluster.Nodes)
        {
            foreach (var log in Directory.GetFiles(node.Directory, "*.log"))
            {
                File.Copy(log, Path.Combine(target, $"{node.Name}-{Path.GetFileName(log)}"), overwrite: true);
            }
        }
    }
}
