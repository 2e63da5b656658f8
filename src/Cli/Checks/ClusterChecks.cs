using System.Collections.Immutable;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Cli.Client;
using Patroni.Raft.Cli.Output;
using Patroni.Raft.Cli.Watching;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Narrative;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Cli.Checks;

/// <summary>All checks of <c>check</c>.</summary>
internal static class ClusterChecks
{
    public static ImmutableArray<ClusterCheck> All { get; } =
    [
        new("cluster_has_leader", "1 if a running leader holds the lease", "has_leader", "", "1:", HasLeaderAsync),
        new("cluster_has_quorum",
            "Number of voters that can fail without loss of the quorum", "spare_voters", "1:", "0:", HasQuorumAsync),
        new("cluster_has_replica",
            "Number of replicas that replicate on the leader's timeline", "healthy_replica", "", "1:", HasReplicaAsync),
        new("cluster_node_count", "Number of healthy members. By default, warns if any member is unhealthy", "healthy_members", "", "", NodeCountAsync),
        new("cluster_is_in_maintenance", "1 if the cluster is paused", "is_in_maintenance", "", "0", IsPausedAsync),
        new("cluster_has_scheduled_action",
            "Number of scheduled switchovers and restarts", "has_scheduled_actions", "", "0", HasScheduledAsync),
        new("cluster_conditions",
            "Highest severity among the problems: 1 for a warning, 2 for critical", "severity", "0", "1", ConditionsAsync),
        new("hot_standby_delay",
            "Replay lag in bytes of the slowest replica, or of --member", "replay_lag", "16MB", "256MB", DelayAsync)
            { IsSize = true, TakesMember = true },
        new("replication_slots",
            "Largest amount of WAL retained by one replication slot", "retained_wal", "10GB", "", SlotsAsync) { IsSize = true },
        new("node_is_alive", "1 if the node's agent passes its liveness check", "is_running", "", "1:",
            static context => IsAsync(context, "/liveness", "is alive", mustAnswer: false)) { TakesMember = true },
        new("node_is_primary", "1 if the node is the primary", "is_primary", "", "1:", static context => IsAsync(context, "/primary", "is primary"))
            { TakesMember = true },
        new("node_is_replica", "1 if the node is a running replica that may serve reads", "is_replica", "", "1:",
            static context => IsAsync(context, "/replica", "is a replica available for reads")) { TakesMember = true },
        new("node_is_pending_restart",
            "1 if a parameter change on the node requires a restart", "is_pending_restart", "", "0", IsPendingRestartAsync)
            { TakesMember = true },
    ];

    private static async Task<Finding> HasLeaderAsync(CheckContext context)
    {
        var sight = await context.LookAsync();
        var now = sight.Now;
        var leader = sight.View.All.FirstOrDefault(ClusterView.IsLeader);
        if (leader is null) return new(0, now.Headline ?? "the cluster has no leader");
        var name = leader.Name;
        if (now.Kind == nameof(SituationKind.Led) && leader.State == "running")
            return new(1, $"{name} is the leader");
        // Who lost the group goes on leading until its lease ends, or longer in failsafe mode, and knows it itself.
        var reply = ClusterView.Api(leader) is { } api ? await context.Cluster.Api.AskAsync(api, "/leader", context.Stop) : null;
        return reply?.Answer?.IsSuccess == true
            ? new(1, $"{name} reports that it is the leader, but the other nodes cannot confirm this")
            : new(0, $"{name} holds the lease, and PostgreSQL is {leader.State}: {now.Headline}"
                + (reply?.Denial is { } denial ? $"; {name} was not checked: {denial}" : ""));
    }

    private static async Task<Finding> HasQuorumAsync(CheckContext context)
    {
        var quorum = QuorumSight.Of(await context.LookAsync());
        return new(quorum.Spare, quorum.Sentence) { Further = [("voters", quorum.Voters), ("voters_there", quorum.Up)] };
    }

    private static async Task<Finding> HasReplicaAsync(CheckContext context)
    {
        var view = (await context.LookAsync()).View;
        var replicas = Replicas(view).ToList();
        var healthy = replicas.Where(
            member => IsHealthy(member) && member.Timeline == view.Leader?.Timeline).ToList();
        return new(healthy.Count,
            healthy.Count == 0
                ? "no replica follows the leader"
                : $"{string.Join(", ", healthy.Select(ClusterView.Name))} follow{(healthy.Count == 1 ? "s" : "")} the leader")
        {
            Further = [("unhealthy_replica", replicas.Count - healthy.Count),
                .. replicas.Where(static member => member.ReplayLag?.Bytes is not null)
                .Select(static member => (member.Name + "_lag", (decimal)member.ReplayLag!.Bytes!.Value))],
        };
    }

    private static async Task<Finding> NodeCountAsync(CheckContext context)
    {
        var view = (await context.LookAsync()).View;
        var ill = view.All.Where(static member => !IsHealthy(member))
            .Select(
                static member => member.State == "running"
                    ? $"{member.Name} is not streaming"
                    : $"{member.Name} is {member.State}").ToList();
        return new(view.All.Length - ill.Count, ill.Count == 0 ? $"all {view.All.Length} members are healthy" : string.Join(", ", ill))
        { Further = [("members", view.All.Length)], Warning = $"{view.All.Length}:" };
    }

    /// <summary>A check without a result counts as a warning at most, because it proves no fault.</summary>
    private static async Task<Finding> ConditionsAsync(CheckContext context)
    {
        var sight = await context.LookAsync();
        if (sight.View.HasNoQuorum) return new((int)Severity.Critical, $"the Raft group has no quorum [{ProblemCodes.NoQuorum}]");
        (Severity Severity, Condition Condition)[] found =
        [
            .. from condition in sight.View.Conditions
               where condition.HiddenBy is null
               let listed = ConditionCatalog.Of(condition.Code).Severity
               let severity = condition.Status == ConditionStatus.Problem || listed < Severity.Critical ? listed : Severity.Warning
               where severity > Severity.Info
               orderby severity descending
               select (severity, condition),
        ];
        if (found is not [var worst, ..]) return new(0, "there is no problem") { Further = [("problems", 0)] };
        return new((int)worst.Severity, worst.Condition.Describe() + (found.Length > 1 ? $" (and {found.Length - 1} more)" : ""))
        { Further = [("problems", found.Length)] };
    }

    private static async Task<Finding> IsPausedAsync(CheckContext context) => (await context.LookAsync()).View.IsPaused
        ? new(1, "the cluster is paused: automatic failover is disabled")
        : new(0, "the cluster is not paused");

    private static async Task<Finding> HasScheduledAsync(CheckContext context)
    {
        var view = (await context.LookAsync()).View;
        List<string> planned = [.. view.All.Where(static member => member.ScheduledRestart is not null)
            .Select(static member => $"{member.Name} restarts at {ApiTime.Text(member.ScheduledRestart!.Schedule)}")];
        if (view.Document.ScheduledSwitchover is { } switchover)
            planned.Insert(0, $"a switchover is scheduled for {ApiTime.Text(switchover.At)}");
        return new(planned.Count, planned.Count == 0 ? "nothing is scheduled" : string.Join(", ", planned));
    }

    private static async Task<Finding> DelayAsync(CheckContext context)
    {
        var view = (await context.LookAsync()).View;
        var replicas = Replicas(view).Where(member => context.Member is null || member.Name == context.Member).ToList();
        if (replicas.Count == 0) throw new CliException(context.Member is null ? "there is no replica" : $"there is no replica {context.Member}");
        var known = replicas.Where(static member => member.ReplayLag?.Bytes is not null)
            .Select(static member => (Name: member.Name, Lag: member.ReplayLag!.Bytes!.Value)).ToList();
        // One that does not report may be any distance behind: that is no small one.
        if (known.Count == 0)
            throw new CliException(
                $"the replication lag of {string.Join(", ", replicas.Select(ClusterView.Name))} is unknown");
        var (name, lag) = known.MaxBy(static one => one.Lag);
        var silent = replicas.Where(static member => member.ReplayLag?.Bytes is null).Select(ClusterView.Name).ToList();
        return new(lag, $"{name} is {SlotTable.Size(lag)} behind{(silent.Count > 0 ? $"; the lag of {string.Join(", ", silent)} is unknown" : "")}")
        { Further = [.. known.Select(static one => (one.Name, (decimal)one.Lag))] };
    }

    private static async Task<Finding> SlotsAsync(CheckContext context)
    {
        var view = await context.Cluster.ReadAsync(context.Stop);
        var members = await SlotSurvey.TakeAsync(context.Cluster, view, context.Stop);
        var silent = members.Where(static member => member.Slots is null).Select(static member => member.Member).ToList();
        var unknown = silent.Count > 0 ? $"no slot information from {string.Join(", ", silent)}" : "";
        // The line has room for one cause, and the members usually have the same.
        if (members.FirstOrDefault(static member => member.Reply is not null) is { Reply: { } failed }) unknown += $": {failed.Cause}";
        if (silent.Count == members.Length) throw new CliException(silent.Count > 0 ? unknown : "the cluster has no members");
        var slots = members
            .SelectMany(
                static member => (member.Slots ?? [])
                    .Select(slot => (Name: $"{slot.Name} on {member.Member}", Kept: slot.RetainedBytes)))
                    .ToList();
        var rest = silent.Count > 0 ? $"; {unknown}" : "";
        if (slots.Count == 0) return new(0, $"there is no replication slot{rest}");
        var (name, kept) = slots.MaxBy(static slot => slot.Kept);
        return new(kept, $"{name} retains {SlotTable.Size(kept)} of WAL{rest}") { Further = [("slots", slots.Count)] };
    }

    private static async Task<Finding> IsPendingRestartAsync(CheckContext context)
    {
        var (name, api) = await NodeAsync(context);
        var reply = await context.Cluster.Api.AskAsync(api, "/patroni", context.Stop);
        var status = reply.As<StatusResponse>() ?? throw NoResult(name, reply);
        return status.PendingRestart != true
            ? new(0, $"{name} has no pending restart")
            : new(1, $"{name} needs a restart for {string.Join(", ", status.PendingRestartReason?.Keys ?? [])}");
    }

    private static async Task<Finding> IsAsync(CheckContext context, string path, string what, bool mustAnswer = true)
    {
        var (name, api) = await NodeAsync(context);
        var reply = await context.Cluster.Api.AskAsync(api, path, context.Stop);
        if (reply.Denial is not null || (reply.Answer is null && mustAnswer)) throw NoResult(name, reply);
        return reply.Answer?.IsSuccess == true
            ? new(1, $"{name} {what}")
            : new(0, $"{name} {what.Replace("is ", "is not ", StringComparison.Ordinal)}");
    }

    private static CliException NoResult(string name, NodeReply reply) =>
        new($"{name} {(reply.Access == NodeAccess.Down ? "does not respond" : "was not checked")}: {reply.Cause}");

    /// <summary>The member that was named, else the node that was given first: on a node, that node.</summary>
    private static async Task<(string Name, Uri Api)> NodeAsync(CheckContext context)
    {
        if (context.Member is not { } name)
            return context.Cluster.Api.Nodes is [var first, ..]
                ? (first.Authority, first)
                : throw new CliException(ApiClient.NoAddress + ClusterDiscovery.Advice);
        var view = await context.Cluster.ReadAsync(context.Stop);
        return view.All.FirstOrDefault(member => member.Name == name) is { } found && ClusterView.Api(found) is { } api
            ? (name, api)
            : throw new CliException($"there is no member {name}");
    }

    private static IEnumerable<ClusterMember> Replicas(ClusterView view) =>
        view.All.Where(static member => !ClusterView.IsLeader(member));

    /// <summary>A leader that runs; a replica that streams, or takes WAL from the archive.</summary>
    private static bool IsHealthy(ClusterMember member) => member.State is "streaming" or "in archive recovery"
        || (member.State == "running" && ClusterView.IsLeader(member));
}
