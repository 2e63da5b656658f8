using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Contracts;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Assessment;
using Patroni.Raft.StateMachine.Conditions;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Effects;
using Patroni.Raft.StateMachine.Members;
using Patroni.Raft.StateMachine.Operations;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// <c>GET /cluster</c>, in Patroni's key order (utils.py, cluster_as_json). Members that went silent stay, where Patroni's keys expire: with a state that
/// no tool takes for a healthy one, positions that are unknown as those of a stopped server, and since when under <c>raft</c>.
/// </summary>
internal static class ClusterDocument
{
    /// <summary>The state of a member that does not report: what its PostgreSQL does nobody knows.</summary>
    private const string Absent = "absent";

    /// <summary>The state of the other members on a node that has had no quorum for a ttl.</summary>
    private const string Unknown = "unknown";

    public static ClusterResponse Build(NodeSnapshot snapshot, bool isProven = false)
    {
        ClusterState state = snapshot.State;
        Lsn leaderLsn = StateReadings.LeaderLsn(state);
        ImmutableArray<Condition> conditions = ProblemsDocument.Conditions(snapshot);
        var warnings = Omitted.IfEmpty(
            from condition in conditions
            where condition.Source == ConditionSource.Setup
            select new WarningInfo(condition.Code, condition.Message, [.. condition.Members.Select(static name => name.Value)]));
        OperationInfo? operation = state.Operation is { } running ? OperationDocument.Build(running, state, DateTimeOffset.UtcNow, isProven) : null;
        UpgradeInfo? upgrade = state.Upgrade is { IsFinished: false } open
            ? new(open.From, open.To, open.IsRolledBack, $"{state.SystemIdentifier}", open.NextStep, open.KeptReserve?.Value)
            : null;
        return new(
            Members: [.. state.Members.Values.Select(member =>
                BuildMember(snapshot, member, leaderLsn, ClusterConditions.ProblemsOf(conditions, member.Name)))],
            Pause: Omitted.IfFalse(state.Settings.Pause),
            ScheduledSwitchover: state.Handover is { ScheduledAtText: { } at } request
                ? new(at, request.Leader?.Value, request.Candidate?.Value)
                : null,
            Scope: snapshot.Scope,
            Raft: conditions.IsEmpty && operation is null && upgrade is null
                ? null
                : new(warnings, operation, upgrade, Omitted.IfEmpty(conditions.Select(ConditionInfo.Of))));
    }

    /// <summary>Patroni writes a known lag before its position, and an unknown lag after its position.</summary>
    public static byte[] ToBytes(ClusterResponse cluster)
    {
        JsonNode document = JsonSerializer.SerializeToNode(cluster, ApiJson.Writer<ClusterResponse>())!;
        foreach (JsonObject member in document["members"]!.AsArray().OfType<JsonObject>())
        {
            foreach (string key in (string[])["receive_lag", "replay_lag", "lag"])
            {
                if (member[key] is not { } lag || lag.GetValueKind() != JsonValueKind.String) continue;
                int index = member.IndexOf(key);
                member.RemoveAt(index);
                member.Insert(index + 1, key, lag);
            }
        }
        return PythonJsonWriter.Format(document.ToJsonString());
    }

    /// <summary>A member's role as lists show it.</summary>
    private static string RoleOf(ClusterState state, NodeName? leader, Member member)
    {
        DynamicConfiguration settings = state.Settings;
        // Who writes is no standby's leader, whatever the configuration says.
        if (member.Name == leader) return settings.IsStandbyCluster && member.Report.Role != PostgresRole.Primary ? "standby_leader" : "leader";
        if (settings.SynchronousMode == SynchronousMode.Off || !state.Sync.Contains(member.Name, member.Report.Incarnation)) return "replica";
        return settings.SynchronousMode == SynchronousMode.Quorum ? "quorum_standby" : "sync_standby";
    }

    private static ClusterMember BuildMember(NodeSnapshot snapshot, Member member, Lsn leaderLsn, ProblemList problems)
    {
        ClusterState state = snapshot.State;
        bool isOwn = member.Name == snapshot.Self && IsolatedView.Applies(snapshot);
        if (isOwn) member = member with { Report = snapshot.Report, Presence = MemberPresence.Alive };
        long? absentSince = StateReadings.AbsentSinceUnixMs(state, member);
        string? silence = absentSince is not null ? Absent : !isOwn && IsolatedView.AreOthersUnknown(snapshot) ? Unknown : null;
        // What it said of itself last is the past, but for its addresses and its timeline, which tools read of every member.
        MemberReport report = silence is null ? member.Report : member.Report with
        {
            ReplicationState = ReplicationState.None,
            PendingRestart = [],
            Vips = [],
            ReceiveLsn = default,
            ReplayLsn = default,
            ActionProgress = "",
            Findings = default,
        };
        NodeName? leader = IsolatedView.Leader(snapshot);
        string role = RoleOf(state, leader, member);
        // Of what is stopped, too: check_patroni reads it of every replica that it complains about, and fails without it.
        bool hasTimeline = report.Timeline.IsKnown && (silence is not null
            || report.State is PostgresState.Running or PostgresState.Stopped or PostgresState.Crashed or PostgresState.StartFailed);
        bool isNonVoter = state.IsNonVoter(member.Name);
        string? order = silence is null ? RestartWarnings.Order(state, member) : null;
        string? impact = silence is null ? OnlyStandby.Warning(state, member) : null;
        bool hasDetails = report.ActionProgress.Length > 0 || !problems.IsEmpty || absentSince is not null || member.IsSetAside || isNonVoter
            || order is not null || impact is not null;
        // A node that is cut off knows its own position, but not the leader's.
        bool hasLag = !IsolatedView.AreOthersUnknown(snapshot);
        Lag? LagOf(Lsn lsn) => member.Name == leader ? null : new(lsn.IsValid && hasLag ? Lsn.Lag(lsn, leaderLsn) : null);
        string? TextOf(Lsn lsn) => member.Name == leader ? null : lsn.IsValid ? lsn.ToString() : "unknown";
        return new(
            Name: member.Name.Value,
            Role: role,
            State: silence
                ?? (role != "leader" && report.ReplicationState.Follows ? report.ReplicationState.Text : PostgresText.Of(report.State)),
            ApiUrl: report.ApiUrl,
            Host: Omitted.IfEmpty(report.Host),
            Port: report.Host.Length > 0 && report.Port != 0 ? report.Port : null,
            Timeline: hasTimeline ? report.Timeline.Value : null,
            PendingRestart: Omitted.IfFalse(!report.PendingRestart.IsEmpty),
            PendingRestartReason: RestartDocument.Reason(report),
            ScheduledRestart: RestartDocument.Build(member.ScheduledRestart, withPostmaster: true),
            Tags: NodeTags.Own(report),
            Site: report.Site,
            Vip: Omitted.IfEmpty(string.Join(", ", report.Vips)),
            ReceiveLag: LagOf(report.ReceiveLsn), ReceiveLsn: TextOf(report.ReceiveLsn),
            ReplayLag: LagOf(report.ReplayLsn), ReplayLsn: TextOf(report.ReplayLsn),
            Lag: LagOf(report.ReachedLsn), Lsn: TextOf(report.ReachedLsn),
            Raft: !hasDetails ? null : new(
                Voter: Omitted.IfTrue(!isNonVoter),
                AbsentSince: absentSince is { } since ? PythonTime.IsoFormat(since) : null,
                Job: Omitted.IfEmpty(report.ActionProgress),
                Note: Omitted.IfEmpty(report.Note),
                Problems: ProblemsDocument.Build(problems),
                Maintenance: ModeDocument.Build(member.Maintenance),
                Fence: ModeDocument.Build(member.Fence),
                RestartOrder: order,
                RestartImpact: impact));
    }
}
