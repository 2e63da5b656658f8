# Alerts for clusters of patroni-raft. Load it with rule_files in prometheus.yml; scrape /metrics of every node, witnesses too.
# Every expression is per cluster (label scope) or per node (scope and name). See docs/monitoring.md.
groups:
  - name: patroni-raft
    rules:
      - alert: PatroniRaftNoPrimary
        # A node that is cut off from the others says that the cluster is unlocked, and without a quorum all do: in failsafe mode or pause the primary goes on.
        expr: (sum by (scope) (patroni_primary) + sum by (scope) (patroni_standby_leader) == 0 or (min by (scope) (patroni_cluster_unlocked) == 1 and max by (scope) (patroni_raft_has_leader) == 1)) unless on (scope) patroni_raft_cluster_stopped == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} has no primary
          description: Clients cannot write. Run `patroni-raft explain` on any node to see why there is no leader.

      - alert: PatroniRaftClusterSilent
        # Who does not answer has no metrics, so that nothing else here would ring: what a cluster said within the last day tells that there is one. A node that Prometheus is not to ask any more counts for nothing.
        expr: count by (scope) (max_over_time(patroni_raft_info[1d]) and on (job, instance) up == 0) unless count by (scope) (patroni_raft_info) unless min by (scope) (last_over_time(patroni_raft_cluster_stopped[1d])) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach any node of cluster {{ $labels.scope }}
          description: The cluster may be down. Check the hosts, the agents and the network to Prometheus. If the cluster was retired, remove its nodes from scrape_configs.

      - alert: PatroniRaftTwoPrimaries
        expr: sum by (scope) (patroni_primary) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: More than one node of cluster {{ $labels.scope }} reports the primary role
          description: Possible split brain. Compare `patroni-raft list` on these nodes. If they belong to separate clusters, give each cluster its own scope.

      - alert: PatroniRaftNoQuorum
        # After stop-cluster, the operator may stop the machines.
        expr: max by (scope) (patroni_raft_has_leader) == 0 unless min by (scope) (patroni_raft_cluster_stopped) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} has no Raft leader
          description: No failover is possible. Except in failsafe mode or a cluster pause, the primary stops when its lease expires. Run `patroni-raft raft status`, and start or reconnect a majority of the voters.

      - alert: PatroniRaftAddressLost
        # An address that only a standby has in its file is no outage. The condition vip.differs reports it.
        expr: >-
          sum by (scope, address) (patroni_raft_vip) != 1
          unless on (scope) max by (scope) (patroni_standby_leader) == 1
          unless on (scope) patroni_raft_cluster_stopped == 1
          unless on (scope, address) (
            max by (scope, address) (max_over_time(patroni_raft_vip[1d])) == 0
            and on (scope) patroni_raft_condition{code="vip.differs"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The virtual IP {{ $labels.address }} of cluster {{ $labels.scope }} is assigned to {{ $value }} nodes instead of one
          description: Clients may not reach the primary at this address. See `raft.vip` in `GET /patroni` on the primary for the cause.

      - alert: PatroniRaftOneMoreFailureStops
        expr: count by (scope) (patroni_raft_has_leader == 1 unless patroni_raft_voter == 0) < max by (scope) (patroni_raft_peers) and count by (scope) (patroni_raft_has_leader == 1 unless patroni_raft_voter == 0) <= floor(max by (scope) (patroni_raft_peers) / 2) + 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.scope }} loses its quorum if one more voter fails
          description: Only {{ $value }} voters are left. Find the missing voters with `patroni-raft raft status`, and start or replace them.

      - alert: PatroniRaftNodeDown
        # The host of a member in node maintenance may be down.
        expr: up{job=~"patroni.*"} == 0 unless on (job, instance) last_over_time(patroni_raft_maintenance[1d]) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} is unreachable
          description: PostgreSQL may still be running on that host. Check the host and the patroni-raft service.

      - alert: PatroniRaftPostgresDown
        expr: patroni_postgres_running == 0 unless patroni_raft_fenced == 1 unless patroni_raft_postgres_expected == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL on {{ $labels.name }} in {{ $labels.scope }} is not running
          description: Run `patroni-raft list` to see the state of the member and the cause.

      - alert: PatroniRaftMemberProblem
        # The codes that are left out have an alert of their own, or name a repair that is under way or planned work.
        expr: patroni_raft_problem{code!~"archive.failing|backup..*|verify..*|certificate.trouble|disk.(low|trouble|wait)|primary.stalled|replication.not-streaming|standby.remote-silent|sync.blocked|stall..*|rejoin.(clone|rewind|stop|turn|wait-checkpoint)"} == 1 unless on (scope, name, code) patroni_raft_condition{level="info"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has the problem {{ $labels.code }}"
          description: "`patroni-raft list` shows the cause and the next step. docs/problems.md explains each code."

      - alert: PatroniRaftCriticalProblem
        # The catalog of docs/problems.md sets the level. The codes that are left out have an alert of their own.
        expr: max by (scope, name, code) (patroni_raft_condition{status="problem",level="critical",code!~"archive.gap|availability.no-eligible-member|disk.trouble|lease.overdue|path.none|primary.impaired|primary.stalled|quorum.lost|stall..*|sync.blocked"}) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has the critical problem {{ $labels.code }}"
          description: "Clients or data are affected. `patroni-raft list` shows the cause and the next step."

      - alert: PatroniRaftPrimaryImpaired
        expr: max by (scope) (patroni_raft_condition{code="primary.impaired"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Applications fail on the primary of {{ $labels.scope }}, and would work on a standby
          description: "`patroni-raft list` shows the cause, and the switchover that helps."

      - alert: PatroniRaftNoClientPath
        expr: max by (scope) (patroni_raft_condition{code="path.none"}) == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Applications cannot reach the primary of {{ $labels.scope }}
          description: "The primary runs, but no proxy, virtual IP or endpoint leads to it. `patroni-raft list` shows the cause."

      - alert: PatroniRaftClientPathBroken
        expr: max by (scope) (patroni_raft_condition{code="path.broken"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: One address of the applications of {{ $labels.scope }} is broken
          description: "Another address still leads to the primary. `patroni-raft list` shows the cause."

      - alert: PatroniRaftNotChecked
        # The collations are not checked in the databases from which pg_hba keeps the superuser out, which is a usual choice.
        expr: max by (scope, name, code) (patroni_raft_condition{status="not_checked",code!="collation.mismatch"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} cannot check {{ $labels.code }}"
          description: "The next failover is not known to work. `patroni-raft list` shows the cause and the next step."

      - alert: PatroniRaftRiskySetting
        expr: max by (scope, name, code) (patroni_raft_condition{code=~"archive.replaced|certificate.mixed|config.differs|sync.not-waiting|vip.differs"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has the risk {{ $labels.code }}"
          description: "`patroni-raft list` names the setting. Silence this code if the setting is deliberate."

      - alert: PatroniRaftDiskLow
        expr: patroni_raft_problem{code="disk.low"} == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} in {{ $labels.scope }} is running out of disk space"
          description: Run `patroni-raft list` to see the free space, and whether the archive or a replication slot retains WAL.

      - alert: PatroniRaftDiskTrouble
        expr: patroni_raft_disk_trouble == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: A disk of {{ $labels.name }} in {{ $labels.scope }} is full, fails or hangs
          description: A leader with this problem steps down, and a replica is not elected. Run `patroni-raft list` to see the disk and the error.

      - alert: PatroniRaftPrimaryStalled
        expr: patroni_raft_primary_stalled == 1
        labels: {severity: critical}
        annotations:
          summary: The primary {{ $labels.name }} in {{ $labels.scope }} may not be serving clients
          description: "`patroni-raft list` shows the cause, and whether a standby will take over."

      - alert: PatroniRaftArchivingFails
        expr: patroni_raft_archiving_fails == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: WAL of {{ $labels.name }} in {{ $labels.scope }} is not being archived
          description: "pg_wal grows, and point-in-time recovery cannot pass this point. PostgreSQL's log has the error of `archive_command`."

      - alert: PatroniRaftNoFailoverCandidate
        expr: max by (scope) (patroni_raft_no_failover_candidate) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No member of {{ $labels.scope }} can take over
          description: "A failure of the primary would be an outage. `patroni-raft doctor` gives the reason for each replica."

      - alert: PatroniRaftArchiveGap
        expr: max by (scope) (patroni_raft_archive_gap_files) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The WAL archive of {{ $labels.scope }} has a gap
          description: "A recovery from an older backup ends at the gap. `patroni-raft archive` lists the files and the remedies."

      - alert: PatroniRaftBackupProblem
        expr: max by (scope, code) (patroni_raft_backup_problem) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The backups of {{ $labels.scope }} have the problem {{ $labels.code }}
          description: "A backup or a verified restore is missing, overdue or failed. Run `patroni-raft backup list`."

      - alert: PatroniRaftNoBackups
        expr: max by (scope) (patroni_raft_no_backups) == 1
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} takes no backups and discards its WAL
          description: "Run `patroni-raft backup setup`. To run without backups, run `patroni-raft edit-config --set backup.disabled=true`."

      - alert: PatroniRaftBackupOld
        expr: time() - max by (scope) (patroni_raft_backup_timestamp_seconds != 0) > 8 * 86400
        labels: {severity: critical}
        annotations:
          summary: The last backup of {{ $labels.scope }} is older than 8 days
          description: "Run `patroni-raft backup now`."

      - alert: PatroniRaftRecoveryWindowStale
        # The primary archives a commit and reads the window every 15 minutes, so the window of an idle cluster grows too.
        expr: time() - max by (scope) (patroni_raft_backup_window_end_timestamp_seconds != 0) > 3600 unless on (scope) patroni_raft_cluster_stopped == 1
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: The recovery window of {{ $labels.scope }} ended more than an hour ago
          description: "Later commits cannot be recovered, or the repository cannot be read. Run `patroni-raft backup list`."

      - alert: PatroniRaftRestoreUnverified
        expr: time() - max by (scope) (patroni_raft_backup_verified_timestamp_seconds != 0) > 32 * 86400
        labels: {severity: warning}
        annotations:
          summary: The last verified restore of {{ $labels.scope }} is older than 32 days
          description: "Run `patroni-raft backup verify`."

      - alert: PatroniRaftArchiveBacklog
        expr: patroni_raft_archive_backlog_files > 0 and changes(patroni_raft_archive_backlog_files[5m]) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The WAL backlog of {{ $labels.name }} in {{ $labels.scope }} does not shrink
          description: "Point-in-time recovery cannot pass these files. `patroni-raft list` shows the error."

      - alert: PatroniRaftCertificateTrouble
        expr: patroni_raft_certificate_trouble == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.name }} in {{ $labels.scope }} expires soon or cannot be reloaded
          description: Renew the certificate named by `raft.certificate_trouble` in `GET /patroni` on that node. Nodes cannot reconnect with an expired `raft.tls` certificate.

      - alert: PatroniRaftCertificateExpired
        expr: patroni_raft_certificate_expiry_timestamp_seconds < time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A certificate of {{ $labels.name }} in {{ $labels.scope }} has expired
          description: See docs/tls.md.

      - alert: PatroniRaftLoopLate
        expr: patroni_raft_loop_age_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The HA loop of {{ $labels.name }} in {{ $labels.scope }} has not run for {{ $value }} s
          description: Check the host for CPU starvation or a hung disk.

      - alert: PatroniRaftNotStreaming
        expr: patroni_replica == 1 and patroni_postgres_running == 1 and patroni_postgres_streaming == 0 unless patroni_raft_streaming_expected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.name }} of {{ $labels.scope }} is not streaming
          description: Replication lag grows, and the replica may not be eligible for failover. See `patroni-raft list` and the PostgreSQL log for the cause.

      - alert: PatroniRaftSiteCutOff
        # Whoever has a restore_command is "in archive recovery" as soon as nothing streams, whatever the archive brings: what is missing tells, or an hour without anything new.
        expr: patroni_standby_leader == 1 and patroni_postgres_streaming == 0 and (patroni_postgres_in_archive_recovery == 0 or patroni_raft_site_silent == 1 or patroni_raft_site_lag_bytes > 64 * 1024 * 1024 or patroni_xlog_replayed_location == patroni_xlog_replayed_location offset 1h)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Standby cluster {{ $labels.scope }} receives no WAL from the remote primary
          description: New commits would be lost if the primary cluster failed now. `patroni-raft list` shows the cause, and `patroni-raft dr status` shows the lag.

      - alert: PatroniRaftSiteLag
        expr: patroni_raft_site_lag_bytes > 256 * 1024 * 1024 and patroni_postgres_streaming == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Standby cluster {{ $labels.scope }} is {{ $value | humanize1024 }}B behind the remote primary
          description: This WAL would be lost if the primary cluster failed now. Check the network bandwidth and the disk of {{ $labels.name }}.

      - alert: PatroniRaftLag
        # Of a PostgreSQL that does not run it is not known, and the metric is 0.
        # A replica that has turned to the archive replays beyond the last position that it has received.
        expr: max by (scope) (patroni_xlog_location) - on (scope) group_right () ((patroni_xlog_replayed_location > patroni_xlog_received_location or patroni_xlog_received_location) and patroni_xlog_received_location > 0 and patroni_replica == 1) > 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.name }} of {{ $labels.scope }} is {{ $value | humanize1024 }}B behind
          description: Replication lag above maximum_lag_on_failover (default 1 MiB) can exclude the replica from automatic failover. Check its network and disk.

      - alert: PatroniRaftReplayPaused
        expr: patroni_xlog_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Replay on {{ $labels.name }} of {{ $labels.scope }} is paused
          description: WAL replay has been paused for at least an hour. To continue, run `SELECT pg_wal_replay_resume()` on the replica.

      - alert: PatroniRaftFailedOver
        expr: patroni_primary == 1 and on (scope) max by (scope) (patroni_postgres_timeline) > min_over_time(max by (scope) (patroni_postgres_timeline > 0)[10m:15s])
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.name }} became primary of {{ $labels.scope }} within the last ten minutes"
          description: Run `patroni-raft explain` to see the cause and any possible data loss.

      - alert: PatroniRaftFlapping
        # Planned work changes the timeline too, so the timeline cannot tell this.
        expr: max by (scope) (patroni_raft_recent_failovers) >= 3
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} lost its primary {{ $value }} times within an hour
          description: "`patroni-raft events` shows the causes. `patroni-raft pause` disables automatic failover while you investigate."

      - alert: PatroniRaftPausedForLong
        # Of a cluster that is younger than that, or was not asked before, nobody knows it.
        expr: min by (scope) (min_over_time(patroni_is_paused[4h])) == 1 and count by (scope) (max_over_time(patroni_is_paused[10m] offset 4h))
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.scope }} has been paused for four hours
          description: Automatic failover is disabled. Run `patroni-raft resume` when the work is done.

      - alert: PatroniRaftOutOfUseForLong
        expr: (min_over_time(patroni_raft_maintenance[1d]) == 1 or min_over_time(patroni_raft_fenced[1d]) == 1) and max_over_time(patroni_raft_fenced[10m] offset 1d)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has been manually fenced or in node maintenance for a day"
          description: "`patroni-raft list` shows the operator and the reason. Return the member to service with `patroni-raft maintenance off NODE` or `patroni-raft unfence NODE`."

      - alert: PatroniRaftFailsafeActive
        expr: max by (scope) (patroni_failsafe_mode_is_active) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The primary of {{ $labels.scope }} is running in failsafe mode without a quorum
          description: The primary stops if any member becomes unreachable. Run `patroni-raft raft status`, and restore the quorum.

      - alert: PatroniRaftPendingRestart
        expr: patroni_pending_restart == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has had a pending restart for a day"
          description: "`patroni-raft list -e` shows the changed parameters. Apply them with `patroni-raft restart {{ $labels.scope }} --rolling --pending`."

      - alert: PatroniRaftSlowCommits
        expr: histogram_quantile(0.99, sum by (scope, le) (rate(patroni_raft_commit_latency_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The 99th percentile of Raft commit latency in {{ $labels.scope }} is {{ $value | humanizeDuration }}
          description: Slow Raft commits delay lease renewals and can cause a failover. Check the disks of the Raft directories and the network between the nodes.

      - alert: PatroniRaftCommitsBlocked
        expr: max by (scope) (patroni_raft_sync_blocked_seconds) > 15
        labels: {severity: critical}
        annotations:
          summary: Commits of {{ $labels.scope }} have waited for a synchronous standby for {{ $value | humanizeDuration }}
          description: Commits are blocked, because strict synchronous mode has no standby. `patroni-raft list` shows the replicas, and the command to continue alone.

      - alert: PatroniRaftSyncDegraded
        expr: max by (scope) (patroni_raft_sync_degraded_seconds) > 60
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.scope }} has had too few synchronous standbys for {{ $value | humanizeDuration }}
          description: Another failure may leave no eligible candidate, or block commits in strict mode. See `raft.sync` in `GET /patroni` on the primary for the cause.

      - alert: PatroniRaftSlotKeepsWal
        expr: patroni_raft_slot_retained_bytes > 10 * 1024 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replication slot {{ $labels.slot }} on {{ $labels.name }} of {{ $labels.scope }} retains {{ $value | humanize1024 }}B of WAL
          description: The consumer is disconnected or slow, and the disk is filling. Check `patroni-raft slots`. Drop an unneeded slot with `patroni-raft slots --drop NAME`.

      - alert: PatroniRaftSlotLost
        expr: patroni_raft_slot_wal_status{status="lost"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replication slot {{ $labels.slot }} on {{ $labels.name }} of {{ $labels.scope }} has lost required WAL
          description: The agent re-creates the slots of members. For an external consumer, run `patroni-raft slots --drop NAME` and initialize the consumer again.
