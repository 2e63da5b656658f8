using System.CommandLine;
using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Configuration;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>stop-cluster</c> and <c>start-cluster</c>. The agents do the work, so an interrupted command can be repeated.</summary>
internal static class ClusterStopVerbs
{
    private const string Key = "cluster_stopped";
    private const int DefaultSeconds = 600;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200), ReportAfter = TimeSpan.FromSeconds(3);

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        root.Subcommands.Add(Verb("stop-cluster", "Stop PostgreSQL cleanly on all members, without a failover", stops: true, client, terminal));
        root.Subcommands.Add(Verb("start-cluster", "Start a stopped cluster with the same primary", stops: false, client, terminal));
    }

    private static Command Verb(string verb, string description, bool stops, ClientOptionSet client, Terminal terminal)
    {
        (Argument<string?> name, Option<bool> force) = (ClusterVerb.ClusterName(), ClusterVerb.Force());
        Option<int?> timeout = Values.Integer("--timeout", $"Seconds to wait for the members (default: {DefaultSeconds})");
        var command = new Command(verb, description) { name, timeout };
        if (stops) command.Options.Add(force);
        command.SetAction(async (parsed, stop) =>
        {
            int seconds = parsed.GetValue(timeout) ?? DefaultSeconds;
            if (seconds < 1) throw new CliException("--timeout must be at least 1 second.", 2);
            (ClusterClient cluster, ClusterView view) = await ClusterVerb.OpenAsync(client, parsed, parsed.GetValue(name), stop);
            using ClusterClient opened = cluster;
            if (view.HasNoQuorum) throw new CliException("The Raft group has no quorum. Start a majority of the agents, and repeat the command.");
            if (view.IsPaused) throw new CliException("The cluster is paused. Run 'patroni-raft resume' first.");
            if (stops) await StopAsync(cluster, view, parsed.GetValue(force), seconds, terminal, stop);
            else await StartAsync(cluster, seconds, terminal, stop);
            return 0;
        });
        return command;
    }

    private static async Task StopAsync(
        ClusterClient cluster, ClusterView view, bool isForced, int seconds, Terminal terminal, CancellationToken cancellation)
    {
        if (view.Leader is null) throw new CliException("The cluster has no leader. Run 'patroni-raft explain', or stop the agents' services.");
        if ((await cluster.Api.GetAsync("/state", cancellation)).Require<StateResponse>().Operation is not null)
            throw new CliException("A cluster operation is running. Wait for its end, or cancel it. See 'patroni-raft operation list'.");
        if (!isForced && !await new Confirmation(cluster, view, terminal).AskAsync(
            $"PostgreSQL will stop on all members of {view.Scope}, until you run 'start-cluster'. Are you sure?", cancellation))
            throw new CliException("Aborting stop-cluster");

        await SetAsync(cluster, new SettingScalar("true", SettingScalarKind.Boolean), cancellation);
        view = await WaitAsync(cluster, WhyNotStoppedAsync, seconds, terminal, cancellation);
        foreach (ClusterMember member in view.Members.Where(static member => member.State != "stopped"))
            terminal.Error.WriteLine($"Warning: {member.Name} did not stop cleanly, and will need crash recovery. See its PostgreSQL log.");
        WarnOfAbsent(view, terminal);
        terminal.Output.WriteLine($"The cluster is stopped, and {view.Leader!.Name} stays the leader. You can now stop the agents or the machines in any order.");
        terminal.Output.WriteLine("To start the cluster again, start the agents and run 'patroni-raft start-cluster'.");

        async Task<string?> WhyNotStoppedAsync(ClusterView now) =>
            now.Members.FirstOrDefault(static member => member.State is not ("stopped" or "crashed" or "start failed")) is { } late
                ? $"{late.Name} is {late.State}"
                : now.Leader is null || ReplicatedState.Parse((await cluster.Api.GetAsync("/state", cancellation)).Body).Lease is not { Unbounded: true }
                    ? "the leader has not recorded a non-expiring lease yet"
                    : null;
    }

    private static async Task StartAsync(ClusterClient cluster, int seconds, Terminal terminal, CancellationToken cancellation)
    {
        await SetAsync(cluster, new SettingNull(), cancellation);
        ClusterView view = await WaitAsync(cluster, static now => Task.FromResult(WhyNotStarted(now)), seconds, terminal, cancellation);
        WarnOfAbsent(view, terminal);
        terminal.Output.WriteLine($"The cluster is running, with {view.Leader!.Name} as its leader.");
    }

    private static string? WhyNotStarted(ClusterView view) =>
        view.Leader is not { } leader ? "the leader's agent is not running. 'patroni-raft explain' tells what follows"
        : leader.State != "running" ? $"the leader {leader.Name} is {leader.State}"
        : view.Members.FirstOrDefault(static member => member.State is "stopped" or "starting" && member.Raft?.Fence is null) is { } late
            ? $"{late.Name} is {late.State}"
        : null;

    private static void WarnOfAbsent(ClusterView view, Terminal terminal)
    {
        foreach (ClusterMember member in view.All.Where(static member => ClusterView.AbsentSince(member) is not null))
            terminal.Error.WriteLine($"Warning: The agent of {member.Name} is not reporting, so the state of its PostgreSQL is unknown.");
    }

    private static async Task SetAsync(ClusterClient cluster, SettingValue value, CancellationToken cancellation)
    {
        ApiAnswer answer = await cluster.Api.ChangeAsync(null, HttpMethod.Patch, "/config", SettingMap.Empty.With(Key, value), cancellation);
        if (!answer.IsSuccess) throw new CliException(answer.Body.Trim());
    }

    private static async Task<ClusterView> WaitAsync(
        ClusterClient cluster, Func<ClusterView, Task<string?>> whyNotDone, int seconds, Terminal terminal, CancellationToken cancellation)
    {
        string shown = "";
        for (var waited = Stopwatch.StartNew(); ; await Task.Delay(Pause, cancellation))
        {
            ClusterView view = await cluster.ReadAsync(cancellation);
            if (await whyNotDone(view) is not { } reason) return view;
            if (waited.Elapsed.TotalSeconds >= seconds)
                throw new CliException($"Gave up after {seconds} s: {reason}. The agents continue. See 'patroni-raft list'.");
            if (reason != shown && waited.Elapsed >= ReportAfter) terminal.Error.WriteLine($"Waiting: {shown = reason}");
        }
    }
}
