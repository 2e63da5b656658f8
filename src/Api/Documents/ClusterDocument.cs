using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.Narrative;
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

    public static void Write(PythonJsonWriter writer, NodeSnapshot snapshot)
    {
        ClusterState state = snapshot.State;
        writer.BeginObject();
        writer.Key("members").BeginArray();
        Lsn leaderLsn = StateReadings.LeaderLsn(state);
        foreach (Member member in state.Members.Values)
        {
            WriteMember(writer, snapshot, member, leaderLsn);
        }
        writer.EndArray();
        if (state.Settings.Pause) writer.Key("pause").Boolean(true);
        if (state.Handover is { ScheduledAtText: { } at } request)
        {
            writer.Key("scheduled_switchover").BeginObject();
            writer.Key("at").Text(at);
            if (request.Leader is { } from) writer.Key("from").Text(from.Value);
            if (request.Candidate is { } to) writer.Key("to").Text(to.Value);
            writer.EndObject();
        }
        writer.Key("scope").Text(snapshot.Scope);
        WriteWarnings(writer, state);
        writer.EndObject();
    }

    private static void WriteWarnings(PythonJsonWriter writer, ClusterState state)
    {
        var warnings = (from member in state.Members.Values
                        from code in MemberTags.Of(member.Report).Warnings?.Split(' ') ?? []
                        group member.Name.Value by code).ToList();
        if (warnings.Count == 0) return;
        writer.Key("raft").BeginObject().Key("warnings").BeginArray();
        foreach (var members in warnings)
        {
            writer.BeginObject().Key("code").Text(members.Key).Key("message").Text(SecurityWarnings.Message(members.Key));
            writer.Key("members").BeginArray();
            foreach (string name in members) writer.Text(name);
            writer.EndArray().EndObject();
        }
        writer.EndArray().EndObject();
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

    private static void WriteMember(PythonJsonWriter writer, NodeSnapshot snapshot, Member member, Lsn leaderLsn)
    {
        ClusterState state = snapshot.State;
        bool isOwn = member.Name == snapshot.Self && IsolatedView.Applies(snapshot);
        if (isOwn) member = member with { Report = snapshot.Report, Presence = MemberPresence.Alive };
        long? absentSince = StateReadings.AbsentSinceUnixMs(state, member);
        string? silence = absentSince is not null ? Absent : !isOwn && IsolatedView.AreOthersUnknown(snapshot) ? Unknown : null;
        // What it said of itself last is the past, but for its addresses and its timeline, which tools read of every member.
        MemberReport report = silence is null ? member.Report : member.Report with
        {
            ReplicationState = "",
            PendingRestartJson = "",
            ReceiveLsn = default,
            ReplayLsn = default,
            ActionProgress = "",
            Note = "",
            Problems = default,
        };
        ProblemList problems = isOwn ? ProblemsDocument.Of(snapshot) : ProblemList.In(report);
        NodeName? leader = IsolatedView.Leader(snapshot);
        // Without a Raft leader no lease expires, and the lost quorum is the problem to show.
        if (member.Name == leader && snapshot.LeaseAtMs > 0 && !IsolatedView.Applies(snapshot)
            && Succession.Problem(state, snapshot.LastTurnMs - snapshot.LeaseAtMs) is { } overdue)
            problems = ProblemList.Of([overdue, .. problems.Items]);
        string role = RoleOf(state, leader, member);
        writer.BeginObject();
        writer.Key("name").Text(member.Name.Value);
        writer.Key("role").Text(role);
        writer.Key("state").Text(silence ?? (role != "leader" && report.ReplicationState.Length > 0 ? report.ReplicationState : PostgresText.Of(report.State)));
        writer.Key("api_url").Text(report.ApiUrl);
        if (report.Host.Length > 0)
        {
            writer.Key("host").Text(report.Host);
            if (report.Port != 0) writer.Key("port").Number(report.Port);
        }
        // Of what is stopped, too: check_patroni reads it of every replica that it complains about, and fails without it.
        if (report.Timeline.IsKnown
            && (silence is not null
                || report.State is PostgresState.Running or PostgresState.Stopped or PostgresState.Crashed or PostgresState.StartFailed))
            writer.Key("timeline").Number(report.Timeline.Value);
        if (report.PendingRestartJson.Length > 0)
        {
            writer.Key("pending_restart").Boolean(true);
            writer.Key("pending_restart_reason").Raw(report.PendingRestartJson);
        }
        if (member.ScheduledRestart is { } restart) RestartDocument.Write(writer.Key("scheduled_restart"), restart, withPostmaster: true);
        if (MemberTags.OwnJson(report.TagsJson) is { Length: > 2 } tags) writer.Key("tags").Raw(tags);
        if (MemberTags.Of(report).Site is { } site) writer.Key("site").Text(site);
        if (silence is null && MemberTags.Of(report).Vip is { } vip) writer.Key("vip").Text(vip);
        if (member.Name != leader)
        {
            WriteLag(writer, "receive_lsn", "receive_lag", report.ReceiveLsn, leaderLsn);
            WriteLag(writer, "replay_lsn", "replay_lag", report.ReplayLsn, leaderLsn);
            WriteLag(writer, "lsn", "lag", report.ReachedLsn, leaderLsn);
        }
        bool isNonVoter = state.IsNonVoter(member.Name);
        if (report.ActionProgress.Length > 0 || !problems.IsEmpty || absentSince is not null || member.IsSetAside || isNonVoter)
        {
            writer.Key("raft").BeginObject();
            if (isNonVoter) writer.Key("voter").Boolean(false);
            if (absentSince is { } since) writer.Key("absent_since").Text(PythonTime.IsoFormat(since));
            if (report.ActionProgress.Length > 0) writer.Key("job").Text(report.ActionProgress);
            if (report.Note.Length > 0) writer.Key("note").Text(report.Note);
            ProblemsDocument.Write(writer, problems);
            ModeDocument.Write(writer, member);
            writer.EndObject();
        }
        writer.EndObject();
    }

    private static void WriteLag(PythonJsonWriter writer, string lsnKey, string lagKey, Lsn lsn, Lsn leaderLsn)
    {
        if (lsn.IsValid)
        {
            writer.Key(lagKey).Number(Lsn.Lag(lsn, leaderLsn));
            writer.Key(lsnKey).Text(lsn.ToString());
        }
        else
        {
            writer.Key(lsnKey).Text("unknown");
            writer.Key(lagKey).Text("unknown");
        }
    }
}
