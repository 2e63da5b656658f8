using System.Text.Json;
using Patroni.Raft.Api.Json;
using Patroni.Raft.StateMachine.Codecs;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// A member as Patroni keeps it in its DCS (ha.py, touch_member), for tools that read that key; what we know beyond it stands under <c>raft</c>.
/// </summary>
internal static class MemberKeyDocument
{
    /// <summary>Keys of <c>raft</c> that feature level 2 served directly in the member.</summary>
    private static readonly string[] DeprecatedKeys = ["name", "presence", "report", "last_touch_index", "last_touch"];

    public static void Write(PythonJsonWriter writer, ClusterState state, Member member)
    {
        MemberReport report = member.Report;
        writer.BeginObject();
        if (report.Host.Length > 0)
            writer.Key("conn_url").Text($"postgres://{(report.Host.Contains(':') ? $"[{report.Host}]" : report.Host)}:{report.Port}/postgres");
        writer.Key("api_url").Text(report.ApiUrl);
        writer.Key("state").Text(PostgresText.Of(report.State));
        writer.Key("role").Text(PostgresText.Of(report.Role));
        writer.Key("version").Text(StatusDocument.PatroniLevel);
        if (member.ProxyUrl is { } proxy) writer.Key("proxy_url").Text(proxy);
        // A rewind that looks at the new primary before its first checkpoint would see the old timeline.
        if (state.Leadership is Led { Checkpointed: false } led && led.Lease.Holder == member.Name) writer.Key("checkpoint_after_promote").Boolean(false);
        if (MemberTags.OwnJson(report.TagsJson) is { Length: > 2 } tags) writer.Key("tags").Raw(tags);
        if (MemberTags.Of(report).Site is { } site) writer.Key("site").Text(site);
        if (report.PendingRestartJson.Length > 0)
        {
            writer.Key("pending_restart").Boolean(true);
            writer.Key("pending_restart_reason").Raw(report.PendingRestartJson);
        }
        if (report.State is PostgresState.Running or PostgresState.Restarting or PostgresState.Starting) WritePosition(writer, report);
        if (state.Settings.Pause) writer.Key("pause").Boolean(true);
        JsonElement stored = JsonSerializer.SerializeToElement(member, StateJson.Default.Member);
        writer.Key("raft").Raw(stored.GetRawText());
        foreach (string key in DeprecatedKeys) writer.Key(key).Raw(stored.GetProperty(key).GetRawText());
        WriteRestart(writer.Key("scheduled_restart"), member.ScheduledRestart, stored.GetProperty("scheduled_restart"));
        writer.EndObject();
    }

    /// <summary>Feature level 2 served the stored fields under this key, and level 6 served Patroni's. No name occurs in both.</summary>
    private static void WriteRestart(PythonJsonWriter writer, ScheduledRestart? restart, JsonElement stored)
    {
        if (restart is null)
        {
            writer.Null();
            return;
        }
        RestartDocument.WriteFields(writer.BeginObject(), restart, withPostmaster: true);
        foreach (JsonProperty field in stored.EnumerateObject()) writer.Key(field.Name).Raw(field.Value.GetRawText());
        writer.EndObject();
    }

    private static void WritePosition(PythonJsonWriter writer, MemberReport report)
    {
        writer.Key("xlog_location").Number(Lsn.Max(report.WriteLsn, report.ReachedLsn).Value);
        if (report.ReplayLsn.IsValid) writer.Key("replay_lsn").Number(report.ReplayLsn.Value);
        if (report.ReceiveLsn.IsValid) writer.Key("receive_lsn").Number(report.ReceiveLsn.Value);
        if (report.ReplicationState.Length > 0) writer.Key("replication_state").Text(report.ReplicationState);
        if (report.Timeline.IsKnown) writer.Key("timeline").Number(report.Timeline.Value);
    }
}
