using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Patroni.Raft.Agent;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Instance;
using Patroni.Raft.Agent.Jobs;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Agent.Raft;
using Patroni.Raft.Agent.Tls;
using Patroni.Raft.Api;
using Patroni.Raft.Api.Hosting;
using Patroni.Raft.Api.Telemetry;
using Patroni.Raft.Guard.Client;
using Patroni.Raft.Linux;
using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.Postgres.Processes;
using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Http;
using Patroni.Raft.Raft.Node;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Cli.Node;

/// <summary>Puts a node together: configuration, consensus, agent, API.</summary>
public static class NodeHost
{
    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(5), Settled = TimeSpan.FromSeconds(5), StuckLook = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan TrimEvery = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Threads that the pool starts without hesitation. It begins with one a processor and adds another only after half a second in which nothing moved, so
    /// that two writes to a slow disk on a small machine would hold up lease renewals and failovers. What may wait for a disk waits once, however often it is
    /// asked for; with all on one disk that hangs these are about twenty. Threads without work end.
    /// </summary>
    private const int PromptThreads = 32;

    /// <summary>Stands for the exit code of an agent that ended in order to run again.</summary>
    private const int Restarts = -1;

    /// <summary>Descriptors that this process may have.</summary>
    private static long Descriptors => DescriptorLimit.Raise();

    /// <summary>Runs until the node is asked to stop or stops itself; returns the program's exit code.</summary>
    public static async Task<int> RunAsync(ConfigurationStore configuration, NodeSignals signals)
    {
        MemoryShortage.MakeFatal();
        var program = new OwnProgram();
        int code = await RunOnceAsync(configuration, signals, program);
        if (code != Restarts) return code;
        return signals.Stop.IsCancellationRequested ? 0 : throw new CliException(program.Execute().Message);
    }

    private static async Task<int> RunOnceAsync(ConfigurationStore configuration, NodeSignals signals, OwnProgram program)
    {
        NodeConfiguration node = configuration.Current;
        DescriptorLimit.Raise();
        ThreadPool.SetMinThreads(PromptThreads, PromptThreads);
        using var trim = new Timer(static _ => ProcessMemory.Trim(), null, Settled, TrimEvery);
        MakeRoom(node);
        using var logging = new NodeLogging(node.Log, node.Name);
        using ILoggerFactory loggers = logging.Loggers;
        using var manager = new ServiceManager();
        using CancellationTokenRegistration stopping = signals.Stop.Register(manager.Stopping);
        Func<LogBacklog> backlog = () => logging.Backlog;
        configuration.Reloaded += logging.Use;
        logging.WarnOfInsecureSettings(node);
        (RaftOptions? options, ConfigurationProblem? problem) = AgentSettings.ForRaft(node);
        if (options is null) throw new CliException($"{problem}");
        var cluster = new ReplicatedCluster();
        var jobs = new BackgroundJobs(static () => BootClock.NowMs, loggers.CreateLogger<BackgroundJobs>());
        using TlsManager tls = new(configuration, cluster, jobs, loggers.CreateLogger<TlsManager>());
        if (await tls.StartAsync() is { } unusable) throw new CliException(unusable);
        await using var waiting = new WaitingApi(node, ApiSettings.Of(node, Descriptors, tls), loggers);
        options = options with
        {
            NonVoters = cluster,
            MakeRoom = () => MakeRoom(node),
            Metadata = ImmutableDictionary<string, string>.Empty.Add("name", node.Name.Value).Add("api_url", node.RestApi.Url)
                .AddRange([AgentLevelMonitor.Own]),
            Forming = wait => Announce(wait, "waiting for the other initial voters of the Raft group", manager, waiting),
            Transports = node.Raft.Transport == HttpTransport.Instance.Name
                ? [HttpTransport.Instance, RaftTransport.Tcp]
                : [RaftTransport.Tcp, HttpTransport.Instance],
        };
        try
        {
            var stray = new StrayWatch(node, GuardCommand.ThisProgram(), loggers);
            RaftNode raft = await stray.WhileAsync(() => TakePartAsync(configuration, options, cluster, loggers, manager, waiting, signals.Stop));
            bool isStuck = false;
            try
            {
                await tls.JoinedAsync();
                await waiting.HandOverAsync();
                await using var hook = new EventHook(configuration, cluster, jobs, loggers.CreateLogger<EventHook>());
                int? code = node.IsWitness
                    ? await RunWitnessAsync(configuration, cluster, raft, signals, loggers, backlog, manager, program, tls, jobs)
                    : await RunDataAsync(configuration, cluster, raft, signals, loggers, backlog, manager, program, tls, jobs);
                isStuck = code is null;
                if (code != Restarts) manager.Stopping();
                if (raft.Begun.IsFaulted) await raft.Begun;
                return code ?? 1;
            }
            finally
            {
                // An agent that still runs would take the end of the log for a failure, and begin a fence that the end of the process cuts short.
                if (!isStuck) await EndAsync(raft);
            }
        }
        catch (RaftStartException error)
        {
            throw new CliException(error.Message);
        }
        catch (ApiStartException error)
        {
            throw new CliException(error.Message);
        }
        catch (OperationCanceledException) when (signals.Stop.IsCancellationRequested)
        {
            return 0;
        }
    }

    /// <summary>The log and the Raft log may be on the full disk of the WAL. A disk that hangs must not hold up the caller.</summary>
    private static void MakeRoom(NodeConfiguration node)
    {
        if (node.Postgresql is not { } postgres) return;
        Task.WhenAll(
            Task.Run(() =>
            {
                TemporaryFiles.RemoveFailedRestore(postgres.DataDirectory);
                SpaceReserve.ForWal(postgres.DataDirectory).Use();
            }),
            Task.Run(SpaceReserve.ForDirectoryWork(postgres.StateDirectory).Use)).Wait(StuckLook);
    }

    /// <summary>
    /// Opens the log. A member's is there, and its agent may look at PostgreSQL at once, whether the others answer or not; any other node is added to its
    /// group first.
    /// </summary>
    private static async Task<RaftNode> TakePartAsync(
        ConfigurationStore configuration, RaftOptions options, ReplicatedCluster cluster, ILoggerFactory loggers, ServiceManager manager,
        WaitingApi waiting, CancellationToken cancellation)
    {
        RaftNode raft = await RaftNode.OpenAsync(options, cluster, loggers, cancellation);
        try
        {
            // Who is added to a group must answer its members before its API says that it is there.
            if (!raft.IsMember && !raft.IsNonVoter) await raft.Begun.WaitAsync(cancellation);
            using var joiner = new GroupJoiner(configuration, raft, loggers.CreateLogger<GroupJoiner>());
            if (joiner.IsNeeded)
            {
                Task<string?> joining = joiner.RunAsync(cancellation);
                Announce(new(joining, () => joiner.Reason, raft.SharedPort), "waiting to be added to the Raft group", manager, waiting);
                if (await joining is { } refusal) throw new CliException(refusal);
            }
            return raft;
        }
        catch
        {
            await EndAsync(raft);
            throw;
        }
    }

    private static void Announce(GroupWait wait, string status, ServiceManager manager, WaitingApi waiting)
    {
        manager.Awaits(wait.Done, status);
        waiting.Begin(wait);
    }

    /// <summary>The log's thread may hang on its disk, and the process must end all the same, or it keeps its group waiting.</summary>
    private static async Task EndAsync(RaftNode raft) =>
        await raft.DisposeAsync().AsTask().WaitAsync(EndLimit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>
    /// Only a turn of the HA loop stops PostgreSQL. An agent that is told to end and takes none, because the data directory hangs, ends as a killed one does:
    /// PostgreSQL is left to the guard.
    /// </summary>
    /// <returns>The exit code; null for an agent that was given up, and still runs.</returns>
    private static async Task<int?> RunDataAsync(
        ConfigurationStore configuration, ReplicatedCluster cluster, RaftNode raft, NodeSignals signals, ILoggerFactory loggers, Func<LogBacklog> backlog,
        ServiceManager manager, OwnProgram program, TlsManager tls, BackgroundJobs jobs)
    {
        // Making the agent reads the data directory already.
        Task<NodeAgent> made = Task.Run(() => new NodeAgent(configuration, cluster, raft, GuardCommand.ThisProgram(), loggers, backlog, jobs));
        Task<int> running = Task.Run(async () => await ServeAsync(await made, configuration, raft, signals, loggers, manager, program, tls));
        await ((Task)running.WaitAsync(signals.Stop)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        for (long askedMs = BootClock.NowMs; !running.IsCompleted; await Task.WhenAny(running, Task.Delay(StuckLook)))
        {
            long? stuckSinceMs = made.IsCompletedSuccessfully ? made.Result.StuckSinceMs : askedMs;
            if (stuckSinceMs is not { } sinceMs || BootClock.NowMs - Math.Max(sinceMs, askedMs) < VoterAgent.LongestStuckMs) continue;
            NodeLogging.EndsStuck(loggers.CreateLogger<NodeAgent>(), VoterAgent.LongestStuckMs / 1000);
            return null;
        }
        return await running;
    }

    private static async Task<int> ServeAsync(
        NodeAgent made, ConfigurationStore configuration, RaftNode raft, NodeSignals signals, ILoggerFactory loggers, ServiceManager manager,
        OwnProgram program, TlsManager tls)
    {
        await using NodeAgent agent = made;
        agent.AgentRestart.CheckProgram = program.CheckAsync;
        (agent.Certificates.Managed, tls.ReloadPostgres) = (tls, agent.ReloadPostgres);
        await using ApiHost api = await ApiHost.StartAsync(agent, () => ApiSettings.Of(configuration.Current, Descriptors, tls), loggers, signals.Stop,
            raft.SharedPort);
        Watch(agent.Certificates, configuration, api);
        Connect(agent, api, signals, loggers, manager);
        await using var exporter = new MetricsExporter(api, () => configuration.Current.OpenTelemetry, loggers.CreateLogger<MetricsExporter>());
        using CancellationTokenRegistration stop = signals.Stop.Register(agent.RequestShutdown);
        int code = await agent.RunAsync();
        return agent.AgentRestart.IsGranted ? Restarts : code;
    }

    private static async Task<int> RunWitnessAsync(
        ConfigurationStore configuration, ReplicatedCluster cluster, RaftNode raft, NodeSignals signals, ILoggerFactory loggers, Func<LogBacklog> backlog,
        ServiceManager manager, OwnProgram program, TlsManager tls, BackgroundJobs jobs)
    {
        await using var witness = new WitnessAgent(configuration, cluster, raft, loggers, backlog, jobs);
        witness.AgentRestart.CheckProgram = program.CheckAsync;
        witness.Certificates.Managed = tls;
        await using ApiHost api = await ApiHost.StartAsync(witness, () => ApiSettings.Of(configuration.Current, Descriptors, tls), loggers, signals.Stop,
            raft.SharedPort);
        Watch(witness.Certificates, configuration, api);
        Connect(witness, api, signals, loggers, manager);
        await using var exporter = new MetricsExporter(api, () => configuration.Current.OpenTelemetry, loggers.CreateLogger<MetricsExporter>());
        using CancellationTokenRegistration stop = signals.Stop.Register(witness.RequestShutdown);
        int code = await witness.RunAsync();
        return witness.AgentRestart.IsGranted ? Restarts : code;
    }

    private static void Watch(CertificateWatch certificates, ConfigurationStore configuration, ApiHost api) => certificates.Add(
        "restapi", () => [configuration.Current.RestApi.CertFile, configuration.Current.RestApi.KeyFile, configuration.Current.RestApi.CaFile],
        api.ReloadCertificates, () => api.CertificateTerm);

    private static void Connect(INode node, ApiHost api, NodeSignals signals, ILoggerFactory loggers, ServiceManager manager)
    {
        api.Reloading = manager.Reloading;
        signals.ReloadRequested += () => Reload(node, api, loggers, manager);
        manager.Follow(node);
    }

    /// <summary>SIGHUP does what POST /reload does.</summary>
    private static void Reload(INode node, ApiHost api, ILoggerFactory loggers, ServiceManager manager)
    {
        using IDisposable reloading = manager.Reloading();
        OperationResult result = node.Reload();
        if (result.Succeeded && api.Reload() is { } problem) result = new(false, problem);
        Report(result, loggers);
    }

    private static void Report(OperationResult result, ILoggerFactory loggers)
    {
        ILogger log = loggers.CreateLogger("Patroni.Raft.Reload");
        if (result.Succeeded) NodeLogging.Reloaded(log);
        else NodeLogging.NotReloaded(log, result.Message);
    }
}
