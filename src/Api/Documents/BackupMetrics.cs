using Patroni.Raft.Agent.Backups;
using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;
using Prometheus;

namespace Patroni.Raft.Api.Documents;

/// <summary>The metrics of the backups. Only the primary knows the recovery window and the age of its unarchived WAL.</summary>
internal sealed class BackupMetrics(IMetricFactory make)
{
    private readonly Gauge backup = make.CreateGauge("patroni_raft_backup_timestamp_seconds", "Unix time of the end of the last backup, 0 without one.");
    private readonly Gauge verified = make.CreateGauge("patroni_raft_backup_verified_timestamp_seconds", "Unix time of the last verified restore, 0 without one.");
    private readonly Gauge duration = make.CreateGauge("patroni_raft_backup_verified_duration_seconds", "Seconds that the last verified restore took.");
    private readonly Gauge problem = make.CreateGauge("patroni_raft_backup_problem", "Value is 1 for each problem of the backups.", labelNames: ["code"]);
    private readonly Gauge windowStart = make.CreateGauge("patroni_raft_backup_window_start_timestamp_seconds",
        "On the primary: Unix time from which recovery to any time is possible, up to the end of the window. 0 if unknown.");
    private readonly Gauge windowEnd = make.CreateGauge("patroni_raft_backup_window_end_timestamp_seconds",
        "On the primary: Unix time of the end of the recovery window, as of the last reading of the repository. 0 if unknown.");
    private readonly Gauge stored = make.CreateGauge("patroni_raft_backup_stored_bytes",
        "On the primary: size of each backup's own files in the repository.", labelNames: ["backup"]);
    private readonly Gauge waiting = make.CreateGauge("patroni_raft_archive_waiting_seconds",
        "On the primary: seconds that the oldest complete WAL file has been waiting for the archiver.");

    public void Set(ClusterState state, BackupMonitor? monitor, long unixMs)
    {
        RecoveryInterval? window = monitor?.Status?.Window is [.., var newest] ? newest : null;
        windowStart.Set(window?.Start.ToUnixTimeSeconds() ?? 0);
        windowEnd.Set(window?.End.ToUnixTimeSeconds() ?? 0);
        foreach (string[] labels in stored.GetAllLabelValues().ToArray()) stored.RemoveLabelled(labels);
        foreach (StoredBackup one in monitor?.Status?.Survey.Present ?? []) stored.WithLabels(one.Label).Set(one.StoredBytes);
        waiting.Set(monitor?.WaitingMs / 1000 ?? 0);
        BackupRun? restore = state.Backups?.LastVerified;
        backup.Set(state.Backups?.LastBackup?.ChangedUnixMs / 1000 ?? 0);
        verified.Set(restore?.ChangedUnixMs / 1000 ?? 0);
        duration.Set((restore?.ChangedUnixMs - restore?.StartedUnixMs) / 1000d ?? 0);
        foreach (string[] labels in problem.GetAllLabelValues().ToArray()) problem.RemoveLabelled(labels);
        foreach (MemberProblem one in BackupHealth.Problems(state, unixMs)) problem.WithLabels(one.Code).Set(1);
    }
}
