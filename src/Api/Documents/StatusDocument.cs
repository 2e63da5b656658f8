using Patroni.Raft.Agent.Node;
using Patroni.Raft.Api.Json;
using Patroni.Raft.Postgres.Status;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.StateMachine.Decisions;
using Patroni.Raft.StateMachine.State;

namespace Patroni.Raft.Api.Documents;

/// <summary>
/// The status document of <c>/patroni</c> and of every health check, in Patroni's key order (api.py, get_postgresql_status and
/// _write_status_response); our own data stands last, under <c>raft</c>.
/// </summary>
internal static class StatusDocument
{
    /// <summary>
    /// The level of Patroni that this program is compatible with: what outside tools compare, and take features from (check_patroni knows
    /// <c>streaming</c> from 3.0.4 on). The program's own version stands under <c>raft</c>.
    /// </summary>
    public const string PatroniLevel = "4.1.4";

    /// <summary>The version shown when a node does not report one.</summary>
    public static string ProductVersion { get; } = typeof(StatusDocument).Assembly.GetName().Version is { } v ? $"{v.Major}.{v.Minor}.{v.Build}" : "0.0.0";

    public static void Write(PythonJsonWriter writer, StatusView view)
    {
        NodeSnapshot snapshot = view.Snapshot;
        writer.BeginObject();
        writer.Key("state").Text(view.StateText);
        if (snapshot.Postgres is { } postgres) WritePostgres(writer, view, postgres);
        else writer.Key("role").Text(view.RoleText);

        if (view.State.Settings.Pause) writer.Key("pause").Boolean(true);
        if (snapshot.FailsafeIsActive) writer.Key("failsafe_mode_is_active").Boolean(true);
        if (snapshot.IsUnlocked) writer.Key("cluster_unlocked").Boolean(true);
        writer.Key("dcs_last_seen").Number(snapshot.DcsLastSeenUnixSeconds);
        if (!view.Tags.IsEmpty) writer.Key("tags").Raw(MemberTags.OwnJson(snapshot.Report.TagsJson));
        ulong identifier = SystemIdentifier(snapshot);
        if (identifier != 0) writer.Key("database_system_identifier").Text(identifier.ToString());
        if (snapshot.Report.PendingRestartJson.Length > 0)
        {
            writer.Key("pending_restart").Boolean(true);
            writer.Key("pending_restart_reason").Raw(snapshot.Report.PendingRestartJson);
        }
        if (snapshot.Report.WatchdogFailed) writer.Key("watchdog_failed").Boolean(true);
        if (snapshot.Log.Queued > LogBacklog.Normal)
        {
            writer.Key("logger_queue_size").Number(snapshot.Log.Queued);
            if (snapshot.Log.Lost > 0) writer.Key("logger_records_lost").Number(snapshot.Log.Lost);
        }
        writer.Key("patroni").BeginObject();
        writer.Key("version").Text(PatroniLevel);
        writer.Key("scope").Text(snapshot.Scope);
        writer.Key("name").Text(snapshot.Self.Value);
        if (MemberTags.Of(snapshot.Report).Site is { } site) writer.Key("site").Text(site);
        writer.EndObject();
        if (snapshot.State.Members.TryGetValue(snapshot.Self, out Member? self) && self.ScheduledRestart is { } restart)
            RestartDocument.Write(writer.Key("scheduled_restart"), restart, withPostmaster: false);
        WriteRaft(writer, snapshot);
        writer.EndObject();
    }

    /// <summary>From what age a transaction is worth a word.</summary>
    private const long NotableSeconds = 60;

    private static ulong SystemIdentifier(NodeSnapshot snapshot) =>
        snapshot.Postgres is { SystemIdentifier: not 0 } postgres ? postgres.SystemIdentifier : snapshot.Report.SystemIdentifier;

    private static void WritePostgres(PythonJsonWriter writer, StatusView view, InstanceStatus postgres)
    {
        writer.Key("postmaster_start_time").Text(PythonTime.Text(postgres.PostmasterStartTime));
        writer.Key("role").Text(PostgresText.Of(view.Role));
        writer.Key("server_version").Number(postgres.ServerVersion);
        writer.Key("xlog").BeginObject();
        if (postgres.InRecovery)
        {
            writer.Key("received_location").Number(view.Received.Value);
            writer.Key("replayed_location").Number(view.Replayed.Value);
            writer.Key("replayed_timestamp").Text(postgres.ReplayTimestamp is { } at ? PythonTime.Text(at) : null);
            writer.Key("paused").Boolean(postgres.ReplayPaused);
        }
        else
        {
            writer.Key("location").Number(postgres.FlushLsn.Value);
        }
        writer.EndObject();
        if (view.IsQuorumStandby) writer.Key("quorum_standby").Boolean(true);
        if (view.IsSyncStandby) writer.Key("sync_standby").Boolean(true);
        if (postgres.Timeline.IsKnown) writer.Key("timeline").Number(postgres.Timeline.Value);
        else writer.Key("timeline").Null();
        if (view.ReplicationState.Length > 0) writer.Key("replication_state").Text(view.ReplicationState);
        if (!postgres.Replication.IsDefaultOrEmpty) WriteReplication(writer, postgres);
    }

    private static void WriteReplication(PythonJsonWriter writer, InstanceStatus postgres)
    {
        writer.Key("replication").BeginArray();
        foreach (ReplicationClient client in postgres.Replication)
        {
            writer.BeginObject();
            writer.Key("usename").Text(client.User);
            writer.Key("application_name").Text(client.ApplicationName);
            writer.Key("client_addr").Text(client.ClientAddress);
            writer.Key("state").Text(client.State);
            writer.Key("sync_state").Text(client.SyncState);
            writer.Key("sync_priority").Number(client.SyncPriority);
            writer.EndObject();
        }
        writer.EndArray();
    }

    private static void WriteRaft(PythonJsonWriter writer, NodeSnapshot snapshot)
    {
        RaftView raft = snapshot.Raft;
        writer.Key("raft").BeginObject();
        writer.Key("version").Text(snapshot.Report.AgentVersion.Length > 0 ? snapshot.Report.AgentVersion : ProductVersion);
        writer.Key("role").Text(raft.Role);
        writer.Key("term").Number(raft.Term);
        writer.Key("commit_index").Number(raft.CommitIndex);
        writer.Key("applied_index").Number(raft.AppliedIndex);
        writer.Key("leader").Text(raft.LeaderAddress.Length > 0 ? raft.LeaderAddress : null);
        writer.Key("peers").Number(raft.Peers);
        writer.Key("lifecycle").Text(snapshot.State.Leadership.Phase.ToString().ToLowerInvariant());
        writer.Key("epoch").Text(snapshot.State.Lease?.Epoch.ToString());
        WriteTimings(writer.Key("timings"), snapshot.State.Settings);
        if (snapshot.IsWitness) writer.Key("witness").Boolean(true);
        if (raft.IsNonVoter) writer.Key("voter").Boolean(false);
        if (snapshot.IsRemoved) writer.Key("removed").Boolean(true);
        if (snapshot.Upstream is { } upstream) writer.Key("upstream").Text(upstream.Value);
        writer.Key("rule").Text(snapshot.Rule?.Id ?? "");
        writer.Key("reason").Text(snapshot.Reason);
        if (snapshot.ActionProgress.Length > 0) writer.Key("job").Text(snapshot.ActionProgress);
        if (snapshot.ArchiveWaiting > 1) writer.Key("archive_waiting").Number(snapshot.ArchiveWaiting);
        if (snapshot.Postgres?.Transactions is { } open && (open.OldestSeconds >= NotableSeconds || open.Prepared > 0))
            WriteTransactions(writer.Key("transactions"), open);
        if (snapshot.Report.Note.Length > 0) writer.Key("note").Text(snapshot.Report.Note);
        ProblemsDocument.Write(writer, ProblemsDocument.Of(snapshot));
        if (snapshot.Report.DiskTrouble.Length > 0) writer.Key("disk_trouble").Text(snapshot.Report.DiskTrouble);
        if (snapshot.CertificateTrouble.Length > 0) writer.Key("certificate_trouble").Text(snapshot.CertificateTrouble);
        if (snapshot.State.Members.GetValueOrDefault(snapshot.Self) is { } self) ModeDocument.Write(writer, self);
        if (snapshot.Synchronous is { } sync) WriteSynchronous(writer.Key("sync"), sync, snapshot.State.Sync);
        if (snapshot.Vip is { } vip) WriteVip(writer.Key("vip"), vip);
        if (snapshot.Promise is { } promise)
        {
            // Until then this node does not stand, and a failover to it waits.
            writer.Key("failsafe_promise").BeginObject().Key("holder").Text(promise.Holder.Value)
                .Key("seconds_left").Number(Math.Max(0, promise.UntilMs - snapshot.LastTurnMs + 999) / 1000).EndObject();
        }
        writer.EndObject();
    }

    /// <summary>Where the addresses that follow the primary are, as far as this node knows.</summary>
    private static void WriteVip(PythonJsonWriter writer, VipView vip)
    {
        writer.BeginObject();
        writer.Key("addresses").BeginArray();
        foreach (string address in vip.Addresses) writer.Text(address);
        writer.EndArray();
        writer.Key("here").Boolean(vip.Here.Length == vip.Addresses.Length);
        if (vip.FreeInMs > 0) writer.Key("free_in").Number((vip.FreeInMs + 999) / 1000);
        if (vip.Problem.Length > 0) writer.Key("problem").Text(vip.Problem);
        writer.EndObject();
    }

    /// <summary>What a switchover would end or hand over.</summary>
    private static void WriteTransactions(PythonJsonWriter writer, OpenTransactions open)
    {
        writer.BeginObject();
        if (open.OldestSeconds >= NotableSeconds) writer.Key("oldest_seconds").Number(open.OldestSeconds).Key("oldest").Text(open.Oldest);
        writer.Key("prepared").Number(open.Prepared);
        if (open.Prepared > 0) writer.Key("oldest_prepared_seconds").Number(open.OldestPreparedSeconds);
        writer.EndObject();
    }

    /// <summary>How far the synchronous set is, and since when it is not what was wanted.</summary>
    private static void WriteSynchronous(PythonJsonWriter writer, SyncView sync, SyncState set)
    {
        writer.BeginObject();
        writer.Key("wanted").Number(sync.Progress.Wanted);
        writer.Key("confirmed").Number(sync.Progress.Confirmed);
        writer.Key("quorum").Number(set.Quorum);
        if (sync.Progress.WaitingFor.Length > 0) writer.Key("waiting_for").Text(sync.Progress.WaitingFor);
        if (sync.DegradedSince is { } degraded) writer.Key("degraded_since").Text(PythonTime.Text(degraded));
        if (sync.BlockedSince is { } blocked) writer.Key("blocked_since").Text(PythonTime.Text(blocked));
        if (!sync.NotWaiting.IsEmpty)
        {
            writer.Key("not_waiting").BeginArray();
            foreach (string who in sync.NotWaiting) writer.Text(who);
            writer.EndArray();
        }
        writer.EndObject();
    }

    /// <summary>The timings in force, in seconds, and why they are not what was written.</summary>
    private static void WriteTimings(PythonJsonWriter writer, DynamicConfiguration settings)
    {
        writer.BeginObject();
        writer.Key("ttl").Raw(SettingHints.Seconds(settings.TtlMs));
        writer.Key("loop_wait").Raw(SettingHints.Seconds(settings.LoopWaitMs));
        writer.Key("retry_timeout").Raw(SettingHints.Seconds(settings.RetryTimeoutMs));
        writer.Key("renewed_every").Raw(SettingHints.Seconds(settings.RenewalIntervalMs));
        if (DynamicConfigurationRules.TimingNotice(settings) is { } notice) writer.Key("fitted").Text(notice);
        writer.EndObject();
    }
}
