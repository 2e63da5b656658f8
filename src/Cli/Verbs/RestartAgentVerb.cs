using System.CommandLine;
using System.Diagnostics;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Parsing;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.Values;
using Command = System.CommandLine.Command;

namespace Patroni.Raft.Cli.Verbs;

/// <summary><c>restart-agent</c>.</summary>
/// <param name="api">The nodes.</param>
/// <param name="seconds">How long one agent may take to start, and the cluster to become healthy afterwards.</param>
/// <param name="output">Gets the progress.</param>
internal sealed class RestartAgentVerb(ApiClient api, int seconds, TextWriter output)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private static string Target => ProgramVersion.Current;

    public static void AddTo(RootCommand root, ClientOptionSet client, Terminal terminal)
    {
        var node = ClusterVerb.AfterClusterName("NODE", "Name of the member or witness");
        (node.Arity, node.HelpName) = (new(0, 2), "[CLUSTER_NAME] [NODE]");
        var all = new Option<bool>("--all") { Description = "Restart every agent that is older than this program, one at a time" };
        var timeout = Values.Integer("--timeout", "Seconds for the new agent to start, before a primary is fenced (default: 300)");
        var command = new Command("restart-agent", "Restart or upgrade an agent while PostgreSQL keeps running") { node, all, timeout };
        root.Subcommands.Add(command);
        command.SetAction(async (parsed, stop) =>
        {
            (string? scope, string? name) = (parsed.GetValue(all), parsed.GetValue(node) ?? []) switch
            {
                (true, { Length: < 2 } words) => (words.FirstOrDefault(), null),
                (false, { Length: > 0 } words) => ClusterVerb.Split(words),
                _ => throw NodeOrAll(),
            };
            var (cluster, _, members) = await ClusterVerb.OpenAsync(client, parsed, scope, null, stop);
            using (cluster)
            {
                if (members.Length > 0) throw NodeOrAll();
                var verb = new RestartAgentVerb(cluster.Api, parsed.GetValue(timeout) ?? AgentRestartRequest.DefaultSeconds, terminal.Output);
                await (name is null ? verb.RestartOlderAsync(stop) : verb.RestartAsync(name, stop));
            }
            return 0;
        });
    }

    private static CliException NodeOrAll() => new("Name one node, or use --all without a node.", 2);

    private async Task RestartOlderAsync(CancellationToken cancellation)
    {
        HashSet<NodeName> restarted = [];
        var (first, step) = await AwaitStepAsync(restarted, cancellation);
        if (step is RolloutStep.Finished)
        {
            output.WriteLine($"Every agent already runs version {Target}. To restart an agent anyway, name its node.");
            return;
        }

        output.WriteLine($"Upgrading these agents to version {Target}: {first.OlderAgents}");
        if (first.Rollout.EndsDowngrade)
        {
            output.WriteLine($"A downgrade is possible until the agent of {first.Rollout.Older[^1].Node}, which is the last one, has restarted. "
                + $"The cluster then raises its feature level from {first.Rollout.FeatureLevel} to {FeatureLevels.SupportedFeatureLevel}.");
        }

        while (step is RolloutStep.Restart(var node))
        {
            string version = await RestartAsync(node.Value, cancellation);
            if (version != Target) throw DifferentVersion(new(node, version));
            restarted.Add(node);
            (_, step) = await AwaitStepAsync(restarted, cancellation);
        }

        output.WriteLine($"Every agent runs version {Target}");
        if (first.Rollout.EndsDowngrade)
            output.WriteLine($"The cluster has feature level {FeatureLevels.SupportedFeatureLevel}, so a downgrade is no longer possible.");
    }

    /// <summary>Returns a restart or the end. Only a cluster that this command has disturbed gets time to recover.</summary>
    private async Task<(AgentSurvey Survey, RolloutStep Step)> AwaitStepAsync(HashSet<NodeName> restarted, CancellationToken cancellation)
    {
        string? shown = null;
        for (var waited = Stopwatch.StartNew(); ; await Task.Delay(Pause, cancellation))
        {
            bool isPatient = restarted.Count > 0 && waited.Elapsed.TotalSeconds < seconds;
            AgentSurvey survey;
            try
            {
                survey = await AgentSurvey.TakeAsync(api, cancellation);
            }
            catch (CliException) when (isPatient)
            {
                // The only node that this command can reach may be the one that has just started.
                continue;
            }

            if (survey.Denial is { } denial) throw new CliException(denial);
            RolloutStep step = survey.Rollout.Next(restarted);
            if (step is RolloutStep.Restart or RolloutStep.Finished) return (survey, step);
            if (step is RolloutStep.NewerAgent(var newer)) throw DifferentVersion(newer);
            var (cause, advice) = Explain(step, survey);
            if (!isPatient) throw new CliException($"The upgrade of the agents has stopped, because {cause}. {advice}");
            if (cause == shown || waited.Elapsed < ClusterClient.UsualPatience) continue;
            output.WriteLine($"Waiting, because {cause}");
            shown = cause;
        }
    }

    private static (string Cause, string Advice) Explain(RolloutStep step, AgentSurvey survey) => step switch
    {
        RolloutStep.Unhealthy(var cause) => (cause, "Check 'patroni-raft list', repair the node, and repeat the command."
            + (survey.Rollout.Older.IsEmpty ? "" : " To continue without the repair, run 'patroni-raft restart-agent NODE' "
                + $"for these nodes, in this order: {string.Join(", ", survey.Rollout.Older.Select(static agent => agent.Node))}."
                + (survey.Rollout.EndsDowngrade ? " A downgrade is no longer possible once every agent is upgraded." : ""))),
        RolloutStep.AwaitBackup(var run) => ($"a restart of the agent would interrupt the {run.Title} on {run.Owner}",
            "Wait for its end or run 'patroni-raft backup cancel', and repeat the command."),
        RolloutStep.NoLeader =>
            ("the cluster has no leader", "Run 'patroni-raft explain' to find the cause, and repeat the command when there is a leader."),
        _ => ("the cluster has not raised its feature level", "All agents are upgraded. Check 'patroni-raft doctor'."),
    };

    private static CliException DifferentVersion(NodeVersion agent) => new(
        $"The upgrade of the agents has stopped, because the agent of {agent.Node} runs version {agent.Version}, and not {Target}. "
        + (AgentVersions.IsOlder(agent.Version, Target)
            ? $"Install version {Target} on {agent.Node} and on the remaining nodes, and repeat the command."
            : $"Install version {agent.Version} on this machine and on every node, and repeat the command."));

    /// <summary>Returns the version of the new agent.</summary>
    private async Task<string> RestartAsync(string name, CancellationToken cancellation)
    {
        var nodes = GroupSurvey.MembersIn((await api.GetAsync("/state", cancellation)).Require<StateResponse>()).ToList();
        var address = nodes.Find(node => node.Name == name)?.Api
            ?? throw new CliException($"'{name}' is not a node of the cluster. The nodes are: {string.Join(", ", nodes.Select(node => node.Name))}.");
        var running = await api.AskSlowAsync(address, "/agent", cancellation);
        if (running.Denial is { } denial) throw new CliException(denial);
        if (running.Answer is null) throw new CliException($"The agent of {name} does not respond. Check its service and its log.");
        var before = running.Answer.Require<AgentResponse>();

        var answer = await api.ChangeOnlyAsync(address, HttpMethod.Post, "/agent/restart", ApiJson.ToTree(new AgentRestartRequest(seconds)), cancellation);
        if (!answer.IsSuccess) throw answer.Status is 400 or 409 ? new CliException($"On {name}, {answer.Body.Trim()}.") : answer.Unexpected();
        output.WriteLine($"Restarting the agent of {name} (version {before.Version})");
        output.WriteLine("Waiting for the new agent");
        for (var waited = Stopwatch.StartNew(); waited.Elapsed.TotalSeconds < seconds; await Task.Delay(Pause, cancellation))
        {
            if (await api.TryReadAsync<AgentResponse>(address, "/agent", cancellation) is not { Ready: true } now || now.Run == before.Run) continue;
            output.WriteLine($"The agent of {name} runs version {now.Version}");
            return now.Version;
        }

        throw new CliException($"The new agent of {name} is not ready after {seconds} seconds. Check its log and 'patroni-raft list'.");
    }
}
