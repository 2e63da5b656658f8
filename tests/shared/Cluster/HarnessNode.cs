using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Tests.Shared;

/// <summary>One node: its files, and the processes of its agent, its guard and its PostgreSQL. A subclass says where the node listens.</summary>
internal abstract partial class HarnessNode(string root, string name, bool witness)
{
    // Other threads ask about it; one that ended is left to the collector, because they may still hold it.
    private volatile Process? agent;

    public string Name { get; } = name;
    /// <summary>A voter without PostgreSQL.</summary>
    public bool IsWitness { get; } = witness;
    /// <summary>False if the node's file has <c>raft.voter: false</c>. Setting this does not change the file.</summary>
    public bool IsVoter { get; set; } = true;
    public abstract string Address { get; }
    public abstract int ApiPort { get; }
    public abstract int RaftPort { get; }
    public abstract int PostgresPort { get; }
    public string ApiScheme { get; set; } = "http";
    public string ApiUrl => $"{ApiScheme}://{Address}:{ApiPort}";
    public string RaftAddress => $"{Address}:{RaftPort}";
    public string Directory => Path.Combine(root, Name);
    /// <summary>A test that gives the node another one in its file says so here.</summary>
    public string DataDirectory { get; set; } = Path.Combine(root, name, "pgdata");
    public string RaftDirectory { get; protected init; } = Path.Combine(root, name, "raft");
    public string Log => Path.Combine(root, Name + ".log");
    /// <summary>The cluster file with which the agent is started.</summary>
    public string ClusterFile { get; set; } = Path.Combine(root, "cluster.json");
    /// <summary>A command that ends in becoming the agent, such as <c>env</c> or <c>prlimit</c>.</summary>
    public IReadOnlyList<string> Prefix { get; set; } = [];
    /// <summary>The build that the next start runs.</summary>
    public IReadOnlyList<string> Executable { get; set; } = Product.Executable;
    /// <summary>Who adds it when it joins later; null leaves that to the default.</summary>
    public string? JoinPolicy { get; init; } = "ask";

    public bool AgentRuns => agent is { HasExited: false };
    public int AgentId => agent!.Id;
    /// <summary>The guard's processes; normally one.</summary>
    public IReadOnlyList<int> Guards => ProcessControl.GuardsOf(DataDirectory);
    public IReadOnlyList<int> PostgresProcesses => ProcessControl.WorkingIn(DataDirectory);
    protected Process? Agent => agent;

    /// <summary>This node's section of the cluster file.</summary>
    /// <param name="join">The REST APIs of a group that exists; null for a node of the first formation.</param>
    public virtual JsonObject Section(IEnumerable<string>? join = null)
    {
        var raft = new JsonObject { ["self_addr"] = RaftAddress, ["data_dir"] = RaftDirectory };
        if (join is not null)
        {
            raft["join"] = new JsonArray([.. join.Select(url => JsonValue.Create(url))]);
            if (JoinPolicy is { } policy) raft["join_policy"] = policy;
        }
        var section = new JsonObject { ["restapi"] = new JsonObject { ["listen"] = $"{Address}:{ApiPort}" }, ["raft"] = raft };
        if (!IsWitness)
        {
            section["postgresql"] = new JsonObject
            {
                ["listen"] = $"{Address}:{PostgresPort}", ["data_dir"] = DataDirectory, ["pgpass"] = Path.Combine(Directory, "pgpass"),
            };
        }
        return section;
    }

    /// <summary>Starts the agent with the cluster's file, or with one of its own and options that change it.</summary>
    public void Start(string? file = null, params string[] options)
    {
        if (AgentRuns) return;
        System.IO.Directory.CreateDirectory(Directory);
        string[] arguments = file is null ? [ClusterFile, "--name", Name] : [file, .. options];
        agent = Product.StartProgramLogged(root, Log, [.. Prefix, .. Executable, IsWitness ? "witness" : "run", .. arguments]);
        CrashWatch.Add(agent, Directory);
    }

    public void SignalAgent(int signal)
    {
        if (AgentRuns) ProcessControl.Signal(agent!.Id, signal);
    }

    public void KillAgent()
    {
        SignalAgent(ProcessControl.SigKill);
        agent?.WaitForExit();
    }

    public async Task<int> AgentExitAsync(int seconds = Wait.Seconds)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
        try
        {
            await agent!.WaitForExitAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"the agent of {Name} did not end within {seconds} s");
        }
        return agent.ExitCode;
    }

    /// <summary>The guard's process; null while there is none.</summary>
    public int? GuardId() => Guards is [var id, ..] ? id : null;

    public void SignalGuard(int signal)
    {
        foreach (int id in Guards) ProcessControl.Signal(id, signal);
    }

    public void KillGuard() => SignalGuard(ProcessControl.SigKill);

    /// <summary>The living processes that are known to be this node's; PostgreSQL's are among them.</summary>
    public virtual IReadOnlyList<int> Processes() => PostgresProcesses;

    /// <summary>The postmaster's id from its pid file.</summary>
    public int PostmasterId() => ProcessControl.PostmasterOf(DataDirectory) ?? throw new InvalidOperationException($"{Name} has no postmaster.pid");

    public void KillPostgres() => ProcessControl.KillAllIn(DataDirectory);

    /// <summary>The postmaster while it lives: a pid file outlasts one that was killed.</summary>
    protected int? Postmaster() => ProcessControl.PostmasterOf(DataDirectory) is { } id && Processes().Contains(id) ? id : null;
}
