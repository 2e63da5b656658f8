# Alerts for clusters of patroni-raft. Load it with rule_files in prometheus.yml; scrape /metrics of every node, witnesses too.
# Every expression is per cluster (label scope) or per node (scope and name). What each alert asks of a person: docs/monitoring.md.
groups:
  - name: patroni-raft
    rules:
      - alert: PatroniRaftNoPrimary
        # A node that is cut off from the others says that the cluster is unlocked, and without a quorum all do: in failsafe mode or pause the primary goes on.
        expr: sum by (scope) (patroni_primary) + sum by (scope) (patroni_standby_leader) == 0 or (min by (scope) (patroni_cluster_unlocked) == 1 and max by (scope) (patroni_raft_has_leader) == 1)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} has no primary
          description: Nobody can write. `patroni-raft explain` on any node tells why nobody leads, and who is waited for.

      - alert: PatroniRaftClusterSilent
        # Who does not answer has no metrics, so that nothing else here would ring: what a cluster said within the last day tells that there is one. A node that Prometheus is not to ask any more counts for nothing.
        expr: count by (scope) (max_over_time(patroni_raft_info[1d]) and on (job, instance) up == 0) unless count by (scope) (patroni_raft_info)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node of cluster {{ $labels.scope }} answers
          description: Nobody can write once the leases are over. Look at the machines and the network between them and Prometheus. Who took the cluster down for good takes its nodes out of scrape_configs.

      - alert: PatroniRaftTwoPrimaries
        expr: sum by (scope) (patroni_primary) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Two nodes of cluster {{ $labels.scope }} say that they are primary
          description: Compare `patroni-raft list` of both. Two clusters with one scope look the same; give them names of their own.

      - alert: PatroniRaftNoQuorum
        expr: max by (scope) (patroni_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The Raft group of {{ $labels.scope }} has no leader
          description: More than half of the voters must run and reach each other. `patroni-raft raft status` shows who is missing. Without a quorum the primary stops at the end of its lease.

      - alert: PatroniRaftAddressLost
        expr: sum by (scope, address) (patroni_raft_vip) != 1 unless on (scope) max by (scope) (patroni_standby_leader) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The address {{ $labels.address }} of cluster {{ $labels.scope }} is at {{ $value }} nodes
          description: Clients that know this address do not reach the primary. `GET /patroni` of the primary tells why below `raft.vip`, and `patroni-raft list` who has it.

      - alert: PatroniRaftOneMoreFailureStops
        expr: count by (scope) (patroni_raft_has_leader == 1) < max by (scope) (patroni_raft_peers) and count by (scope) (patroni_raft_has_leader == 1) <= floor(max by (scope) (patroni_raft_peers) / 2) + 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next failure stops cluster {{ $labels.scope }}
          description: "{{ $value }} voters are left, which is the least that can decide. Bring the missing ones back (`patroni-raft raft status`), or replace them."

      - alert: PatroniRaftNodeDown
        expr: up{job=~"patroni.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          description: Its PostgreSQL may run on until the end of its lease. Look at the service on that machine.

      - alert: PatroniRaftPostgresDown
        expr: patroni_postgres_running == 0 unless patroni_raft_fenced == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL of {{ $labels.name }} in {{ $labels.scope }} does not run
          description: "`patroni-raft list` shows its state and a note that says what the agent waits for."

      - alert: PatroniRaftMemberProblem
        # The codes that are left out have an alert of their own, or name a repair that is under way.
        expr: patroni_raft_problem{code!~"archive.failing|certificate.trouble|disk.trouble|primary.stalled|replication.not-streaming|standby.remote-silent|sync.blocked|stall..*|follow.detach-first|rejoin.(clone|rewind|stop|turn|wait-checkpoint)"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has the problem {{ $labels.code }}"
          description: "`patroni-raft list` shows the cause and the next step. docs/problems.md explains each code."

      - alert: PatroniRaftDiskTrouble
        expr: patroni_raft_disk_trouble == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: A disk of {{ $labels.name }} in {{ $labels.scope }} is full, fails or hangs
          description: "The node gives leadership away and is not elected. `patroni-raft list` says which disk and what is wrong with it."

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

      - alert: PatroniRaftCertificateTrouble
        expr: patroni_raft_certificate_trouble == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Certificates of {{ $labels.name }} in {{ $labels.scope }} end soon, or renewed ones cannot be used
          description: "`GET /patroni` of that node says under `raft.certificate_trouble` which. Without those of `raft.tls` no lost connection between the nodes comes back."

      - alert: PatroniRaftLoopLate
        expr: patroni_raft_loop_age_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The HA loop of {{ $labels.name }} in {{ $labels.scope }} has not turned for {{ $value }} s
          description: The machine may be short of processor time, or a disk may hang.

      - alert: PatroniRaftNotStreaming
        expr: patroni_replica == 1 and patroni_postgres_running == 1 and patroni_postgres_streaming == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.name }} of {{ $labels.scope }} does not stream
          description: It falls behind, and may not be electable. `patroni-raft list` shows what it does, its log why.

      - alert: PatroniRaftSiteCutOff
        # Whoever has a restore_command is "in archive recovery" as soon as nothing streams, whatever the archive brings: what is missing tells, or an hour without anything new.
        expr: patroni_standby_leader == 1 and patroni_postgres_streaming == 0 and (patroni_postgres_in_archive_recovery == 0 or patroni_raft_site_silent == 1 or patroni_raft_site_lag_bytes > 64 * 1024 * 1024 or patroni_xlog_replayed_location == patroni_xlog_replayed_location offset 1h)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Standby cluster {{ $labels.scope }} receives nothing from the other site
          description: "What is written there from now on is lost with that site. `patroni-raft list` shows why, `patroni-raft dr status` what is missing."

      - alert: PatroniRaftSiteLag
        expr: patroni_raft_site_lag_bytes > 256 * 1024 * 1024 and patroni_postgres_streaming == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Standby cluster {{ $labels.scope }} is {{ $value | humanize1024 }}B behind the other site
          description: So much would be lost with that site. The line is too slow for what is written there, or the disk of {{ $labels.name }} is.

      - alert: PatroniRaftLag
        # Of a PostgreSQL that does not run it is not known, and the metric is 0.
        expr: max by (scope) (patroni_xlog_location) - on (scope) group_right () (patroni_xlog_received_location > 0 and patroni_replica == 1) > 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.name }} of {{ $labels.scope }} is {{ $value | humanize1024 }}B behind
          description: Replicas that lag more than maximum_lag_on_failover (1 MiB unless configured) are not elected while others can be.

      - alert: PatroniRaftReplayPaused
        expr: patroni_xlog_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Replay on {{ $labels.name }} of {{ $labels.scope }} is paused
          description: Somebody called pg_wal_replay_pause() an hour ago or longer; `SELECT pg_wal_replay_resume()` ends it.

      - alert: PatroniRaftFailedOver
        expr: patroni_primary == 1 and on (scope) max by (scope) (patroni_postgres_timeline) > min_over_time(max by (scope) (patroni_postgres_timeline > 0)[10m:15s])
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.name }} became primary of {{ $labels.scope }} within the last ten minutes"
          description: "`patroni-raft explain` tells why, step by step."

      - alert: PatroniRaftFlapping
        expr: max by (scope) (patroni_postgres_timeline) - min_over_time(max by (scope) (patroni_postgres_timeline > 0)[1h:1m]) >= 3
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.scope }} changed its primary {{ $value }} times within an hour
          description: "`patroni-raft events` shows the reasons. `patroni-raft pause` stops automatic failovers while you look."

      - alert: PatroniRaftPausedForLong
        # Of a cluster that is younger than that, or was not asked before, nobody knows it.
        expr: min by (scope) (min_over_time(patroni_is_paused[4h])) == 1 and count by (scope) (max_over_time(patroni_is_paused[10m] offset 4h))
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.scope }} has been paused for four hours
          description: Nobody takes over when the primary fails. `patroni-raft resume` when the work is done.

      - alert: PatroniRaftOutOfUseForLong
        expr: (min_over_time(patroni_raft_maintenance[1d]) == 1 or min_over_time(patroni_raft_fenced[1d]) == 1) and max_over_time(patroni_raft_fenced[10m] offset 1d)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has been fenced or in maintenance for a day"
          description: One node less can take over. `patroni-raft list` says who ordered it and why; `patroni-raft maintenance off` and `unfence` end it.

      - alert: PatroniRaftFailsafeActive
        expr: max by (scope) (patroni_failsafe_mode_is_active) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The primary of {{ $labels.scope }} goes on without a quorum
          description: All members promised not to take over. When one of them stops answering the primary stops. Repair the Raft group.

      - alert: PatroniRaftPendingRestart
        expr: patroni_pending_restart == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.name }} of {{ $labels.scope }} has waited for a restart for a day"
          description: "`patroni-raft list -e` names the parameters; `patroni-raft restart {{ $labels.scope }} {{ $labels.name }}` brings them into force."

      - alert: PatroniRaftSlowCommits
        expr: histogram_quantile(0.99, sum by (scope, le) (rate(patroni_raft_commit_latency_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred decisions of {{ $labels.scope }} takes longer than {{ $value | humanizeDuration }}"
          description: The disks of the Raft directories or the network between the nodes are slow. Renewals of the lease take the same way; when they take longer than retry_timeout the primary is lost.

      - alert: PatroniRaftCommitsBlocked
        expr: max by (scope) (patroni_raft_sync_blocked_seconds) > 15
        labels: {severity: critical}
        annotations:
          summary: Commits of {{ $labels.scope }} have waited for a synchronous standby for {{ $value | humanizeDuration }}
          description: Nobody can write, because synchronous_mode_strict is on and no standby is there. `patroni-raft list` says what is wrong with the replicas.

      - alert: PatroniRaftSyncDegraded
        expr: max by (scope) (patroni_raft_sync_degraded_seconds) > 60
        labels: {severity: warning}
        annotations:
          summary: Fewer standbys of {{ $labels.scope }} than wanted have had every commit, for {{ $value | humanizeDuration }}
          description: A further failure may leave nobody who may be elected. `GET /patroni` of the primary says under raft.sync what is waited for. In strict mode commits may stand still.

      - alert: PatroniRaftSlotKeepsWal
        expr: patroni_raft_slot_retained_bytes > 10 * 1024 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Replication slot {{ $labels.slot }} on {{ $labels.name }} of {{ $labels.scope }} keeps {{ $value | humanize1024 }}B of WAL
          description: Its consumer is away or slow, and the disk fills. `patroni-raft slots` tells whose it is; `patroni-raft slots --drop NAME` gives it up.

      - alert: PatroniRaftSlotLost
        expr: patroni_raft_slot_wal_status{status="lost"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The WAL that replication slot {{ $labels.slot }} on {{ $labels.name }} of {{ $labels.scope }} needs is gone
          description: Slots of members are made anew by themselves. A consumer outside of the cluster has to start from a new copy, then `patroni-raft slots --drop NAME`.
