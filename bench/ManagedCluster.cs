using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Patroni.Raft.Bench.Load;

namespace Patroni.Raft.Bench;

/// <summary>
/// Nodes under one manager. Both managers speak the same REST API and take the same configuration, so that only
/// starting them differs; everything that is measured goes through the code of this class.
/// </summary>
internal abstract class ManagedCluster : IAsyncDisposable
{
    /// <summary>This program's own place in the networks of hosts that can be cut off.</summary>
    private const int Clients = 254;
    private readonly Dictionary<string, Process> agents = [];
    private readonly NodeNetwork? network;

    protected ManagedCluster(Workplace workplace, string prefix, ClusterPlan plan)
    {
        Workplace = workplace;
        Plan = plan;
        if (plan.IsApart)
        {
            network = Processes.MayMakeNetworks
                ? new NodeNetwork(plan.Nodes)
                : throw new InvalidOperationException("This machine allows no network namespaces, so that no host can be cut off.");
        }

        Directory = System.IO.Directory.CreateTempSubdirectory(prefix).FullName;
        Nodes = [.. Enumerable.Range(1, plan.Nodes).Select(i =>
        {
            var name = string.Create(CultureInfo.InvariantCulture, $"node{i}");
            var directory = Path.Combine(Directory, name);
            System.IO.Directory.CreateDirectory(directory);
            return new NodeAddress(name, directory, Ports.Free(), Ports.Free(), Ports.Free(), Ports.Free())
            {
                Host = network?.Address(i) ?? "127.0.0.1",
            };
        })];
    }

    public IReadOnlyList<NodeAddress> Nodes { get; }

    public bool IsSynchronous => Plan.SynchronousMode is not null;

    public NodeNetwork Network => network ?? throw new InvalidOperationException("The hosts share one network.");

    protected Workplace Workplace { get; }

    protected ClusterPlan Plan { get; }

    public string Directory { get; }

    /// <summary>Several hosts, one of which takes writes: what an application would be given.</summary>
    public string ConnectionString => ConnectionStringOf([.. Nodes]);

    /// <summary>Carried by every process of the cluster, its store included.</summary>
    private string Mark => "PATRONI_RAFT_BENCH_CLUSTER=" + Directory;

    public static ManagedCluster Of(SystemUnderTest system, Workplace workplace, ClusterPlan plan) => system switch
    {
        SystemUnderTest.Postgres => new PlainCluster(workplace, plan),
        SystemUnderTest.Patroni => new PatroniEtcdCluster(workplace, plan),
        _ => new PatroniRaftCluster(workplace, plan),
    };

    public static string ConnectionStringOf(params ReadOnlySpan<NodeAddress> nodes) =>
        $"Host={string.Join(',', nodes.ToArray().Select(n => n.Postgres))};Username=postgres;Password=bench;Database=postgres;"
        + "Timeout=1;Command Timeout=2;Cancellation Timeout=-1;Pooling=false;Host Recheck Seconds=0";

    /// <summary>Starts everything from nothing and returns at once; <see cref="WaitHealthyAsync"/> says when it is whole.</summary>
    public void Start(NodeAddress? except = null)
    {
        StartStore();
        foreach (var node in Nodes.Where(node => node != except))
        {
            StartAgent(node);
        }
    }

    /// <summary>Starts (again) the agent of one node.</summary>
    public void StartAgent(NodeAddress node)
    {
        var environment = new Dictionary<string, string>
        {
            ["PATRONI_RAFT_BENCH_CLUSTER"] = Directory,
            ["PATRONI_RAFT_BENCH_NODE"] = node.Directory,
        };
        agents[node.Name] = Processes.Start(Path.Combine(node.Directory, "agent.log"), environment, [.. Enter(node), .. AgentCommand(node)]);
        CrashWatch.Add(agents[node.Name], CrashWatch.Begin(node.Directory));
    }

    /// <summary>Stops all agents with SIGTERM, as a service manager does. A separate store keeps running.</summary>
    public Task StopAgentsAsync()
    {
        foreach (var agent in agents.Values) ProcessControl.Signal(agent.Id, ProcessControl.SigTerm);
        return Wait.UntilAsync("the agents to exit", () => agents.Values.All(agent => agent.HasExited));
    }

    /// <summary>Signals the agent of one node, and waits for its exit.</summary>
    protected Task StopAgentAsync(NodeAddress node, int signal)
    {
        ProcessControl.Signal(agents[node.Name].Id, signal);
        return agents[node.Name].WaitForExitAsync();
    }

    /// <summary>The crash of all hosts at once.</summary>
    public void Crash()
    {
        // No process may react to the end of another.
        Processes.StopAll(Mark, Directory);
        Processes.KillAll(Mark, Directory);
    }

    /// <summary>The crash of a host: the agent and every process of its PostgreSQL get SIGKILL.</summary>
    public void CrashHost(NodeAddress node)
    {
        Processes.KillAll(node.Mark, node.Directory, agents[node.Name].Id);
        agents[node.Name].WaitForExit();
    }

    /// <summary>No packet reaches a host any more, and none of its packets another node.</summary>
    public void CutOff(NodeAddress node)
    {
        var number = NumberOf(node);
        int[] others = [.. Enumerable.Range(1, Nodes.Count).Where(other => other != number)];
        network!.Cut(Clients, number);
        Array.ForEach(others, other => network.Cut(other, number));
        Array.ForEach(others, other => network.Cut(number, other));
    }

    /// <summary>The processes of the manager: everything of this cluster that is not PostgreSQL.</summary>
    public IReadOnlyList<int> ManagerProcesses() =>
        [.. Processes.Find(Mark, Directory)
            .Where(id => Processes.Program(id) is { Length: > 0 } program && !program.StartsWith(Workplace.PostgresBin + "/", StringComparison.Ordinal))];

    /// <summary>Waits until one leader is known to all and all others stream from it; returns the leader.</summary>
    public Task<NodeAddress> WaitHealthyAsync(TimeSpan limit) => WaitAsync("whole", HealthyLeaderAsync, limit);

    /// <summary>Waits until the cluster says that commits of its leader wait for standbys; returns those, which may be elected.</summary>
    public Task<NodeAddress[]> WaitSynchronousAsync(NodeAddress leader, TimeSpan limit)
    {
        // Of two standbys one is synchronous; in quorum mode all are.
        var wanted = Plan.SynchronousMode == "quorum" ? Nodes.Count - 1 : 1;
        return WaitAsync("synchronous", async () =>
        {
            var members = (await GetAsync(leader, "/cluster"))?["members"] as JsonArray ?? [];
            NodeAddress[] standbys = [.. Nodes.Where(node => members.Any(member =>
                (string?)member!["name"] == node.Name && (string?)member["role"] is "sync_standby" or "quorum_standby"))];
            return standbys.Length >= wanted ? standbys : null;
        }, limit);
    }

    /// <summary>Changes the dynamic configuration.</summary>
    public static async Task ConfigureAsync(NodeAddress leader, JsonObject patch) =>
        Check("The change of the configuration", await Rest.SendAsync(HttpMethod.Patch, $"http://{leader.Api}/config", patch, seconds: 2));

    public static async Task SwitchoverAsync(NodeAddress leader, NodeAddress candidate) =>
        Check("The switchover", await Rest.SendAsync(HttpMethod.Post, $"http://{leader.Api}/switchover",
            new JsonObject { ["leader"] = leader.Name, ["candidate"] = candidate.Name }, seconds: 60));

    /// <summary>Copies the logs to the directory that bench/run saves.</summary>
    public void SaveLogs(string name)
    {
        var target = System.IO.Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), "load", name)).FullName;
        foreach (var node in Nodes)
        {
            foreach (var log in System.IO.Directory.EnumerateFiles(node.Directory, "*.log", SearchOption.AllDirectories))
                File.Copy(log, Path.Combine(target, $"{node.Name}-{Path.GetFileName(log)}"), overwrite: true);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Processes.KillAll(Mark, Directory);
        network?.Dispose();
        // After a crash the directory stays, with the logs and any core file.
        CrashWatch.Check(Directory);
        for (var attempt = 0; System.IO.Directory.Exists(Directory); attempt++)
        {
            try
            {
                System.IO.Directory.Delete(Directory, recursive: true);
            }
            catch (IOException) when (attempt < 20)
            {
                await Task.Delay(50);
            }
        }

        GC.SuppressFinalize(this);
    }

    /// <summary>Starts what the agents need beside themselves.</summary>
    protected virtual void StartStore()
    {
    }

    protected abstract IEnumerable<string> AgentCommand(NodeAddress node);

    /// <summary>What stands before a command that runs on the host of a node.</summary>
    protected string[] Enter(NodeAddress node)
    {
        string[] network = this.network is null ? [] : ["nsenter", .. this.network.Inside(NumberOf(node))];
        // Linux can share the processor by session (autogroup), and every PostgreSQL process has its own. In one session, all
        // managers together would get the share of a single backend.
        return ["setsid", .. network, .. Processes.WithoutRights];
    }

    public int NumberOf(NodeAddress node) => Nodes.ToList().IndexOf(node) + 1;

    private async Task<T> WaitAsync<T>(string what, Func<Task<T?>> look, TimeSpan limit)
        where T : class
    {
        var watch = Stopwatch.StartNew();
        while (watch.Elapsed < limit)
        {
            if (await look() is { } found)
            {
                return found;
            }

            await Task.Delay(Plan.PollInterval);
        }

        var logs = Nodes.Select(n => $"--- {n.Name}\n{Shell.Tail(Path.Combine(n.Directory, "agent.log"), 8)}");
        throw new TimeoutException($"The cluster was not {what} after {limit.TotalSeconds} s.\n{string.Join('\n', logs)}");
    }

    private async Task<NodeAddress?> HealthyLeaderAsync()
    {
        NodeAddress? leader = null;
        foreach (var node in Nodes)
        {
            if (await GetAsync(node, "/patroni") is not { } status || (string?)status["state"] is not ("running" or "streaming"))
            {
                return null;
            }

            if ((string?)status["role"] is "master" or "primary" or "leader" or "standby_leader")
            {
                var streaming = (status["replication"] as JsonArray ?? []).Count(row => (string?)row!["state"] == "streaming");
                if (leader is not null || streaming < Nodes.Count - 1)
                {
                    return null;
                }

                leader = node;
            }
        }

        return leader;
    }

    /// <summary>What a node answers, whatever its status is; null when it does not.</summary>
    private static async Task<JsonNode?> GetAsync(NodeAddress node, string path) =>
        (await Rest.SendAsync(HttpMethod.Get, $"http://{node.Api}{path}", seconds: 2)).Json;

    private static void Check(string what, ApiAnswer answer)
    {
        if (answer.Status != 200)
        {
            throw new InvalidOperationException($"{what} was answered {answer.Status}: {answer.Body}");
        }
    }
}
