using Patroni.Raft.StateMachine.Backups;
using Patroni.Raft.StateMachine.State;
using Prometheus;

namespace Patroni.Raft.Api.Documents;

/// <summary>The metrics of the backups. All nodes report the same values.</summary>
internal sealed class BackupMetrics(IMetricFactory make)
{
    private readonly Gauge backup = make.CreateGauge("patroni_raft_backup_timestamp_seconds", "Unix time of the end of the last backup, 0 without one.");
    private readonly Gauge verified = make.CreateGauge("patroni_raft_backup_verified_timestamp_seconds", "Unix time of the last verified restore, 0 without one.");
    private readonly Gauge duration = make.CreateGauge("patroni_raft_backup_verified_duration_seconds", "Seconds that the last verified restore took.");
    private readonly Gauge problem = make.CreateGauge("patroni_raft_backup_problem", "Value is 1 for each problem of the backups.", labelNames: ["code"]);

    public void Set(ClusterState state, long unixMs)
    {
        BackupRun? restore = state.Backups?.LastVerified;
        backup.Set(state.Backups?.LastBackup?.ChangedUnixMs / 1000 ?? 0);
        verified.Set(restore?.ChangedUnixMs / 1000 ?? 0);
        duration.Set((restore?.ChangedUnixMs - restore?.StartedUnixMs) / 1000d ?? 0);
        foreach (string[] labels in problem.GetAllLabelValues().ToArray()) problem.RemoveLabelled(labels);
        foreach (MemberProblem one in BackupHealth.Problems(state, unixMs)) problem.WithLabels(one.Code).Set(1);
    }
}
