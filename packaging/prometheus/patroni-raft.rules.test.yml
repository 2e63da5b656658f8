# What the alerts say to made-up histories: promtool test rules patroni-raft.rules.test.yml
rule_files: [patroni-raft.rules.yml]
evaluation_interval: 1m
tests:
  - name: backups that are missing or old
    interval: 1m
    input_series:
      - {series: 'patroni_raft_backup_problem{scope="a",name="n1",code="backup.missing"}', values: '1x40'}
      - {series: 'patroni_raft_backup_timestamp_seconds{scope="a",name="n1"}', values: '0x40'}
      - {series: 'patroni_raft_backup_verified_timestamp_seconds{scope="a",name="n1"}', values: '0x40'}
      - {series: 'patroni_raft_backup_timestamp_seconds{scope="b",name="n1"}', values: '-775200x40'}
      - {series: 'patroni_raft_backup_verified_timestamp_seconds{scope="b",name="n1"}', values: '-2848800x40'}
    alert_rule_test:
      - eval_time: 40m
        alertname: PatroniRaftBackupProblem
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, code: backup.missing}
            exp_annotations:
              summary: The backups of a have the problem backup.missing
              description: "A backup or a verified restore is missing, overdue or failed. Run `patroni-raft backup list`."
      - eval_time: 40m
        alertname: PatroniRaftBackupOld
        exp_alerts:
          - exp_labels: {severity: critical, scope: b}
            exp_annotations: {summary: The last backup of b is older than 8 days, description: "Run `patroni-raft backup now`."}
      - eval_time: 40m
        alertname: PatroniRaftRestoreUnverified
        exp_alerts:
          - exp_labels: {severity: warning, scope: b}
            exp_annotations: {summary: The last verified restore of b is older than 32 days, description: "Run `patroni-raft backup verify`."}

  - name: one recovery window stands still, one grows, and one cluster has no repository
    interval: 1m
    input_series:
      - {series: 'patroni_raft_backup_window_end_timestamp_seconds{scope="a",name="n1"}', values: '60x90'}
      - {series: 'patroni_raft_backup_window_end_timestamp_seconds{scope="b",name="n1"}', values: '-901+60x90'}
      - {series: 'patroni_raft_backup_window_end_timestamp_seconds{scope="b",name="n2"}', values: '0x90'}
      - {series: 'patroni_raft_backup_window_end_timestamp_seconds{scope="c",name="n1"}', values: '0x90'}
    alert_rule_test:
      - {eval_time: 70m, alertname: PatroniRaftRecoveryWindowStale, exp_alerts: []}
      - eval_time: 85m
        alertname: PatroniRaftRecoveryWindowStale
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: The recovery window of a ended more than an hour ago
              description: "Later commits cannot be recovered, or the repository cannot be read. Run `patroni-raft backup list`."

  - name: a healthy cluster rings nobody
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x60'}
      - {series: 'patroni_primary{scope="a",name="n2"}', values: '0x60'}
      - {series: 'patroni_primary{scope="a",name="n3"}', values: '0x60'}
      - {series: 'patroni_standby_leader{scope="a",name="n1"}', values: '0x60'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n1"}', values: '0x60'}
      - {series: 'patroni_replica{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_postgres_streaming{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_xlog_location{scope="a",name="n1"}', values: '1000+1000x60'}
      - {series: 'patroni_xlog_received_location{scope="a",name="n2"}', values: '900+1000x60'}
      - {series: 'patroni_postgres_timeline{scope="a",name="n1"}', values: '4x60'}
      - {series: 'patroni_raft_peers{scope="a",name="n1"}', values: '3x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n1"}', values: '1x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n3"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: PatroniRaftNoPrimary, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftTwoPrimaries, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftNoQuorum, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftOneMoreFailureStops, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftNotStreaming, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftLag, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftFailedOver, exp_alerts: []}
      - {eval_time: 14m, alertname: PatroniRaftFlapping, exp_alerts: []}

  - name: nobody leads
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x4 0x40'}
      - {series: 'patroni_primary{scope="a",name="n2"}', values: '0x44'}
      - {series: 'patroni_standby_leader{scope="a",name="n1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n1"}', values: '0x4 1x40'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Cluster a has no primary
              description: Clients cannot write. Run `patroni-raft explain` on any node to see why there is no leader.

  - name: two of three nodes are gone, and the primary was fenced
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x4 0x40'}
      - {series: 'patroni_standby_leader{scope="a",name="n1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n1"}', values: '0x6 1x38'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Cluster a has no primary
              description: Clients cannot write. Run `patroni-raft explain` on any node to see why there is no leader.

  - name: all nodes of a cluster are gone at once, another lost one, and of a third nobody is to be asked any more
    interval: 15s
    input_series:
      - {series: 'up{job="patroni",instance="n1:8008"}', values: '1x8 0x40'}
      - {series: 'up{job="patroni",instance="n2:8008"}', values: '1x8 0x40'}
      - {series: 'patroni_raft_info{job="patroni",instance="n1:8008",scope="a",name="n1",version="1"}', values: '1x8 stale'}
      - {series: 'patroni_raft_info{job="patroni",instance="n2:8008",scope="a",name="n2",version="1"}', values: '1x8 stale'}
      - {series: 'up{job="patroni",instance="m1:8008"}', values: '1x8 0x40'}
      - {series: 'up{job="patroni",instance="m2:8008"}', values: '1x48'}
      - {series: 'patroni_raft_info{job="patroni",instance="m1:8008",scope="b",name="m1",version="1"}', values: '1x8 stale'}
      - {series: 'patroni_raft_info{job="patroni",instance="m2:8008",scope="b",name="m2",version="1"}', values: '1x48'}
      - {series: 'up{job="patroni",instance="o1:8008"}', values: '1x8 stale'}
      - {series: 'patroni_raft_info{job="patroni",instance="o1:8008",scope="c",name="o1",version="1"}', values: '1x8 stale'}
    alert_rule_test:
      - {eval_time: 2m, alertname: PatroniRaftClusterSilent, exp_alerts: []}
      - eval_time: 10m
        alertname: PatroniRaftClusterSilent
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Prometheus cannot reach any node of cluster a
              description: The cluster may be down. Check the hosts, the agents and the network to Prometheus. If the cluster was retired, remove its nodes from scrape_configs.

  - name: a PostgreSQL runs as primary, and nobody leads
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x44'}
      - {series: 'patroni_standby_leader{scope="a",name="n1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n1"}', values: '0x4 1x40'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n1"}', values: '1x44'}
    alert_rule_test:
      - eval_time: 4m
        alertname: PatroniRaftNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Cluster a has no primary
              description: Clients cannot write. Run `patroni-raft explain` on any node to see why there is no leader.

  - name: a replica is cut off, and other clusters go on without a quorum, in failsafe mode and in pause
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x44'}
      - {series: 'patroni_standby_leader{scope="a",name="n1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="a",name="n2"}', values: '0x4 1x40'}
      - {series: 'patroni_primary{scope="b",name="m1"}', values: '1x44'}
      - {series: 'patroni_standby_leader{scope="b",name="m1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="b",name="m1"}', values: '0x4 1x40'}
      - {series: 'patroni_failsafe_mode_is_active{scope="b",name="m1"}', values: '0x4 1x40'}
      - {series: 'patroni_primary{scope="c",name="o1"}', values: '1x44'}
      - {series: 'patroni_standby_leader{scope="c",name="o1"}', values: '0x44'}
      - {series: 'patroni_cluster_unlocked{scope="c",name="o1"}', values: '0x4 1x40'}
      - {series: 'patroni_is_paused{scope="c",name="o1"}', values: '1x44'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n1"}', values: '1x44'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n2"}', values: '1x4 0x40'}
      - {series: 'patroni_raft_has_leader{scope="b",name="m1"}', values: '1x4 0x40'}
      - {series: 'patroni_raft_has_leader{scope="c",name="o1"}', values: '1x4 0x40'}
    alert_rule_test:
      - {eval_time: 8m, alertname: PatroniRaftNoPrimary, exp_alerts: []}

  - name: disk space is low
    interval: 15s
    input_series:
      - {series: 'patroni_raft_problem{scope="a",name="n1",code="disk.low"}', values: '1x20'}
      - {series: 'patroni_raft_problem{scope="a",name="n2",code="disk.low"}', values: '_x11 1x9'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1, code: disk.low}
            exp_annotations:
              summary: n1 in a is running out of disk space
              description: Run `patroni-raft list` to see the free space, and whether the archive or a replication slot retains WAL.
      - eval_time: 3m
        alertname: PatroniRaftMemberProblem
        exp_alerts: []

  - name: a disk is full
    interval: 15s
    input_series:
      - {series: 'patroni_raft_disk_trouble{scope="a",name="n1"}', values: '0x4 1x20'}
      - {series: 'patroni_raft_disk_trouble{scope="a",name="n2"}', values: '0x24'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftDiskTrouble
        exp_alerts:
          - exp_labels: {severity: critical, scope: a, name: n1}
            exp_annotations:
              summary: A disk of n1 in a is full, fails or hangs
              description: A leader with this problem steps down, and a replica is not elected. Run `patroni-raft list` to see the disk and the error.

  - name: the primary stalls
    interval: 15s
    input_series:
      - {series: 'patroni_raft_primary_stalled{scope="a",name="n1"}', values: '0x4 1x20'}
      - {series: 'patroni_raft_primary_stalled{scope="a",name="n2"}', values: '0x24'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftPrimaryStalled
        exp_alerts:
          - exp_labels: {severity: critical, scope: a, name: n1}
            exp_annotations:
              summary: The primary n1 in a may not be serving clients
              description: "`patroni-raft list` shows the cause, and whether a standby will take over."

  - name: a member has problems
    interval: 15s
    input_series:
      - {series: 'patroni_raft_problem{scope="a",name="n2",code="replication.slot"}', values: '1x20'}
      - {series: 'patroni_raft_problem{scope="a",name="n3",code="rejoin.rewind"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 30s
        alertname: PatroniRaftMemberProblem
      - eval_time: 3m
        alertname: PatroniRaftMemberProblem
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n2, code: replication.slot}
            exp_annotations:
              summary: n2 of a has the problem replication.slot
              description: "`patroni-raft list` shows the cause and the next step. docs/problems.md explains each code."

  - name: the level of the catalog decides which problems are critical
    interval: 15s
    input_series:
      - {series: 'patroni_raft_condition{scope="a",name="n2",code="guard.missing",status="problem",level="critical"}', values: '1x20'}
      - {series: 'patroni_raft_condition{scope="a",name="n3",code="postgres.logins-fail",status="not_checked",level="critical"}', values: '1x20'}
      - {series: 'patroni_raft_condition{scope="a",name="n3",code="disk.trouble",status="problem",level="critical"}', values: '1x20'}
      - {series: 'patroni_raft_condition{scope="a",name="n3",code="primary.impaired",status="problem",level="critical"}', values: '1x20'}
      - {series: 'patroni_raft_condition{scope="a",name="n2",code="primary.impaired",status="problem",level="critical"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftCriticalProblem
        exp_alerts:
          - exp_labels: {severity: critical, scope: a, name: n2, code: guard.missing}
            exp_annotations:
              summary: n2 of a has the critical problem guard.missing
              description: "Clients or data are affected. `patroni-raft list` shows the cause and the next step."
      - eval_time: 3m
        alertname: PatroniRaftPrimaryImpaired
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Applications fail on the primary of a, and would work on a standby
              description: "`patroni-raft list` shows the cause, and the switchover that helps."

  - name: a broken address gives one alert for the cluster, and one that has never worked gives none
    interval: 15s
    input_series:
      - {series: 'patroni_raft_condition{scope="a",name="n1",code="path.none",status="problem",level="critical"}', values: '1x80'}
      - {series: 'patroni_raft_condition{scope="a",name="n2",code="path.none",status="problem",level="critical"}', values: '1x80'}
      - {series: 'patroni_raft_condition{scope="b",name="n1",code="path.broken",status="problem",level="warning"}', values: '1x80'}
      - {series: 'patroni_raft_condition{scope="c",name="n1",code="path.unverified",status="problem",level="info"}', values: '1x80'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 19m
        exp_samples:
          - {labels: 'ALERTS{alertname="PatroniRaftNoClientPath",alertstate="firing",scope="a",severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="PatroniRaftClientPathBroken",alertstate="firing",scope="b",severity="warning"}', value: 1}

  - name: a witness, nostream, node maintenance and stop-cluster fire nothing, unlike a stopped replica
    interval: 15s
    input_series:
      - {series: 'patroni_postgres_running{scope="a",name="witness"}', values: '0x80'}
      - {series: 'patroni_raft_postgres_expected{scope="a",name="witness"}', values: '0x80'}
      - {series: 'patroni_postgres_running{scope="a",name="n2"}', values: '0x80'}
      - {series: 'patroni_raft_postgres_expected{scope="a",name="n2"}', values: '1x80'}
      - {series: 'patroni_replica{scope="a",name="n3"}', values: '1x80'}
      - {series: 'patroni_postgres_running{scope="a",name="n3"}', values: '1x80'}
      - {series: 'patroni_postgres_streaming{scope="a",name="n3"}', values: '0x80'}
      - {series: 'patroni_raft_streaming_expected{scope="a",name="n3"}', values: '0x80'}
      - {series: 'patroni_raft_condition{scope="a",name="n3",code="collation.mismatch",status="not_checked",level="warning"}', values: '1x80'}
      - {series: 'patroni_raft_maintenance{job="patroni",instance="n4",scope="a",name="n4"}', values: '0 1 1 stale'}
      - {series: 'up{job="patroni",instance="n4"}', values: '1 1 1 0x77'}
      - {series: 'patroni_primary{scope="b",name="n1"}', values: '0x80'}
      - {series: 'patroni_standby_leader{scope="b",name="n1"}', values: '0x80'}
      - {series: 'patroni_raft_vip{scope="b",name="n1",address="10.0.0.10"}', values: '0x80'}
      - {series: 'patroni_raft_cluster_stopped{scope="b",name="n1"}', values: '1x80'}
      - {series: 'patroni_raft_problem{scope="b",name="n1",code="operator.cluster-stopped"}', values: '1x80'}
      - {series: 'patroni_raft_condition{scope="b",name="n1",code="operator.cluster-stopped",status="problem",level="info"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS)
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="PatroniRaftPostgresDown",name="n2"}', value: 1}

  - name: a standby has another virtual IP, and in cluster b it becomes the primary
    interval: 15s
    input_series:
      - {series: 'patroni_raft_vip{scope="a",name="n1",address="10.0.0.10"}', values: '1x20'}
      - {series: 'patroni_raft_vip{scope="a",name="n2",address="10.0.0.11"}', values: '0x20'}
      - {series: 'patroni_raft_condition{scope="a",name="n2",code="vip.differs",status="problem",level="warning"}', values: '1x20'}
      - {series: 'patroni_raft_vip{scope="b",name="n1",address="10.0.0.10"}', values: '1 0x19'}
      - {series: 'patroni_raft_vip{scope="b",name="n2",address="10.0.0.11"}', values: '0 1x19'}
      - {series: 'patroni_raft_condition{scope="b",name="n1",code="vip.differs",status="problem",level="warning"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (scope, address) (ALERTS{alertname="PatroniRaftAddressLost"})
        eval_time: 4m
        exp_samples:
          - {labels: '{scope="b",address="10.0.0.10"}', value: 1}

  - name: archive_command fails
    interval: 15s
    input_series:
      - {series: 'patroni_raft_archiving_fails{scope="a",name="n1"}', values: '0x4 1x20'}
      - {series: 'patroni_raft_archiving_fails{scope="a",name="n2"}', values: '0x11 1 0x11'}
    alert_rule_test:
      - eval_time: 3m
        alertname: PatroniRaftArchivingFails
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1}
            exp_annotations:
              summary: WAL of n1 in a is not being archived
              description: "pg_wal grows, and point-in-time recovery cannot pass this point. PostgreSQL's log has the error of `archive_command`."

  - name: no member can take over, for good or during a restart
    interval: 1m
    input_series:
      - {series: 'patroni_raft_no_failover_candidate{scope="a",name="n1"}', values: '0 1x10'}
      - {series: 'patroni_raft_no_failover_candidate{scope="b",name="n1"}', values: '0x8 1 1 1'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftNoFailoverCandidate
        exp_alerts:
          - exp_labels: {severity: warning, scope: a}
            exp_annotations:
              summary: No member of a can take over
              description: "A failure of the primary would be an outage. `patroni-raft doctor` gives the reason for each replica."

  - name: the archive has a gap, and one backlog does not shrink
    interval: 1m
    input_series:
      - {series: 'patroni_raft_archive_gap_files{scope="a",name="n1"}', values: '0 2x10'}
      - {series: 'patroni_raft_archive_gap_files{scope="a",name="n2"}', values: '0 2x10'}
      - {series: 'patroni_raft_archive_gap_files{scope="b",name="n1"}', values: '0x8 1 1 0'}
      - {series: 'patroni_raft_archive_backlog_files{scope="a",name="n1"}', values: '0 7x10'}
      - {series: 'patroni_raft_archive_backlog_files{scope="a",name="n2"}', values: '0 260-20x10'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftArchiveGap
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: The WAL archive of a has a gap
              description: "A recovery from an older backup ends at the gap. `patroni-raft archive` lists the files and the remedies."
      - eval_time: 10m
        alertname: PatroniRaftArchiveBacklog
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1}
            exp_annotations:
              summary: The WAL backlog of n1 in a does not shrink
              description: "Point-in-time recovery cannot pass these files. `patroni-raft list` shows the error."

  - name: nobody renews a certificate
    interval: 1m
    input_series:
      - {series: 'patroni_raft_certificate_trouble{scope="a",name="n1"}', values: '0x5 1x20'}
      - {series: 'patroni_raft_certificate_trouble{scope="a",name="n2"}', values: '0x25'}
    alert_rule_test:
      - {eval_time: 7m, alertname: PatroniRaftCertificateTrouble, exp_alerts: []}
      - eval_time: 15m
        alertname: PatroniRaftCertificateTrouble
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1}
            exp_annotations:
              summary: A certificate of n1 in a expires soon or cannot be reloaded
              description: Renew the certificate named by `raft.certificate_trouble` in `GET /patroni` on that node. Nodes cannot reconnect with an expired `raft.tls` certificate.

  - name: a certificate expires
    interval: 1m
    input_series:
      - {series: 'patroni_raft_certificate_expiry_timestamp_seconds{scope="a",name="n1",certificate="node"}', values: '300x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: PatroniRaftCertificateExpired, exp_alerts: []}
      - eval_time: 9m
        alertname: PatroniRaftCertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, scope: a, name: n1, certificate: node}
            exp_annotations:
              summary: A certificate of n1 in a has expired
              description: See docs/tls.md.

  - name: two of three voters are left
    interval: 15s
    input_series:
      - {series: 'patroni_raft_peers{scope="a",name="n1"}', values: '3x60'}
      - {series: 'patroni_raft_peers{scope="a",name="n2"}', values: '3x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n1"}', values: '1x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_raft_voter{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_raft_has_leader{scope="a",name="n4"}', values: '1x60'}
      - {series: 'patroni_raft_voter{scope="a",name="n4"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftOneMoreFailureStops
        exp_alerts:
          - exp_labels: {severity: warning, scope: a}
            exp_annotations:
              summary: Cluster a loses its quorum if one more voter fails
              description: Only 2 voters are left. Find the missing voters with `patroni-raft raft status`, and start or replace them.

  - name: a replica falls behind, and its primary was exchanged three times
    interval: 15s
    input_series:
      - {series: 'patroni_primary{scope="a",name="n1"}', values: '1x60'}
      - {series: 'patroni_replica{scope="a",name="n2"}', values: '1x60'}
      - {series: 'patroni_xlog_location{scope="a",name="n1"}', values: '1000000000x60'}
      - {series: 'patroni_xlog_received_location{scope="a",name="n2"}', values: '463129088x60'}
      - {series: 'patroni_postgres_timeline{scope="a",name="n1"}', values: '4x30 5x2 6x2 0x2 7x24'}
      - {series: 'patroni_raft_recent_failovers{scope="a",name="n1"}', values: '0x30 1x2 2x5 3x24'}
    alert_rule_test:
      - eval_time: 12m
        alertname: PatroniRaftLag
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n2}
            exp_annotations:
              summary: Replica n2 of a is 512MiB behind
              description: Replication lag above maximum_lag_on_failover (default 1 MiB) can exclude the replica from automatic failover. Check its network and disk.
      - eval_time: 12m
        alertname: PatroniRaftFailedOver
        exp_alerts:
          - exp_labels: {severity: info, scope: a, name: n1}
            exp_annotations:
              summary: n1 became primary of a within the last ten minutes
              description: Run `patroni-raft explain` to see the cause and any possible data loss.
      - eval_time: 12m
        alertname: PatroniRaftFlapping
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Cluster a lost its primary 3 times within an hour
              description: "`patroni-raft events` shows the causes. `patroni-raft pause` disables automatic failover while you investigate."

  - name: three switchovers in a new production cluster without backups
    interval: 1m
    input_series:
      - {series: 'patroni_postgres_timeline{scope="a",name="n1"}', values: '1x30 2x5 3x5 4x30'}
      - {series: 'patroni_raft_recent_failovers{scope="a",name="n1"}', values: '0x70'}
      - {series: 'patroni_raft_no_backups{scope="a",name="n1"}', values: '1x70'}
    alert_rule_test:
      - {eval_time: 50m, alertname: PatroniRaftFlapping, exp_alerts: []}
      - {eval_time: 50m, alertname: PatroniRaftNoBackups, exp_alerts: []}
      - eval_time: 65m
        alertname: PatroniRaftNoBackups
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Cluster a takes no backups and discards its WAL
              description: "Run `patroni-raft backup setup`. To run without backups, run `patroni-raft edit-config --set backup.disabled=true`."

  - name: a slot fills the disk while a synchronous standby is missing
    interval: 15s
    input_series:
      - {series: 'patroni_raft_slot_retained_bytes{scope="a",name="n1",slot="barman",owner="nobody"}', values: '21474836480x60'}
      - {series: 'patroni_raft_sync_degraded_seconds{scope="a",name="n1"}', values: '0+15x60'}
    alert_rule_test:
      - eval_time: 12m
        alertname: PatroniRaftSlotKeepsWal
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1, slot: barman, owner: nobody}
            exp_annotations:
              summary: Replication slot barman on n1 of a retains 20GiB of WAL
              description: The consumer is disconnected or slow, and the disk is filling. Check `patroni-raft slots`. Drop an unneeded slot with `patroni-raft slots --drop NAME`.
      - eval_time: 2m
        alertname: PatroniRaftSyncDegraded
        exp_alerts:
          - exp_labels: {severity: warning, scope: a}
            exp_annotations:
              summary: Cluster a has had too few synchronous standbys for 2m 0s
              description: Another failure may leave no eligible candidate, or block commits in strict mode. See `raft.sync` in `GET /patroni` on the primary for the cause.

  - name: in strict mode the last standby is gone
    interval: 15s
    input_series:
      - {series: 'patroni_raft_sync_blocked_seconds{scope="a",name="n1"}', values: '0x4 15+15x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: PatroniRaftCommitsBlocked, exp_alerts: []}
      - eval_time: 2m
        alertname: PatroniRaftCommitsBlocked
        exp_alerts:
          - exp_labels: {severity: critical, scope: a}
            exp_annotations:
              summary: Commits of a have waited for a synchronous standby for 1m 0s
              description: Commits are blocked, because strict synchronous mode has no standby. `patroni-raft list` shows the replicas, and the command to continue alone.

  - name: a standby cluster is cut off, and another follows by its archive
    interval: 15s
    input_series:
      - {series: 'patroni_standby_leader{scope="b",name="m1"}', values: '1x60'}
      - {series: 'patroni_postgres_streaming{scope="b",name="m1"}', values: '1x4 0x56'}
      - {series: 'patroni_postgres_in_archive_recovery{scope="b",name="m1"}', values: '0x60'}
      - {series: 'patroni_standby_leader{scope="c",name="o1"}', values: '1x300'}
      - {series: 'patroni_postgres_streaming{scope="c",name="o1"}', values: '0x300'}
      - {series: 'patroni_postgres_in_archive_recovery{scope="c",name="o1"}', values: '1x300'}
      - {series: 'patroni_raft_site_silent{scope="c",name="o1"}', values: '0x300'}
      - {series: 'patroni_raft_site_lag_bytes{scope="c",name="o1"}', values: '16777216x300'}
      - {series: 'patroni_xlog_replayed_location{scope="c",name="o1"}', values: '1000000000+1000x300'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftSiteCutOff
        exp_alerts:
          - exp_labels: {severity: warning, scope: b, name: m1}
            exp_annotations:
              summary: Standby cluster b receives no WAL from the remote primary
              description: New commits would be lost if the primary cluster failed now. `patroni-raft list` shows the cause, and `patroni-raft dr status` shows the lag.
      - {eval_time: 70m, alertname: PatroniRaftSiteCutOff, exp_alerts: []}

  - name: of three standby clusters with an archive one is cut off, one has a dead archive, and one has nothing else than a dead archive
    interval: 15s
    input_series:
      - {series: 'patroni_standby_leader{scope="d",name="p1"}', values: '1x60'}
      - {series: 'patroni_postgres_streaming{scope="d",name="p1"}', values: '0x60'}
      - {series: 'patroni_postgres_in_archive_recovery{scope="d",name="p1"}', values: '1x60'}
      - {series: 'patroni_raft_site_silent{scope="d",name="p1"}', values: '1x60'}
      - {series: 'patroni_standby_leader{scope="e",name="q1"}', values: '1x60'}
      - {series: 'patroni_postgres_streaming{scope="e",name="q1"}', values: '0x60'}
      - {series: 'patroni_postgres_in_archive_recovery{scope="e",name="q1"}', values: '1x60'}
      - {series: 'patroni_raft_site_silent{scope="e",name="q1"}', values: '0x60'}
      - {series: 'patroni_raft_site_lag_bytes{scope="e",name="q1"}', values: '0+10000000x60'}
      - {series: 'patroni_standby_leader{scope="f",name="r1"}', values: '1x300'}
      - {series: 'patroni_postgres_streaming{scope="f",name="r1"}', values: '0x300'}
      - {series: 'patroni_postgres_in_archive_recovery{scope="f",name="r1"}', values: '1x300'}
      - {series: 'patroni_raft_site_silent{scope="f",name="r1"}', values: '0x300'}
      - {series: 'patroni_raft_site_lag_bytes{scope="f",name="r1"}', values: '0x300'}
      - {series: 'patroni_xlog_replayed_location{scope="f",name="r1"}', values: '1000000000x300'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftSiteCutOff
        exp_alerts:
          - exp_labels: {severity: warning, scope: d, name: p1}
            exp_annotations:
              summary: Standby cluster d receives no WAL from the remote primary
              description: New commits would be lost if the primary cluster failed now. `patroni-raft list` shows the cause, and `patroni-raft dr status` shows the lag.
          - exp_labels: {severity: warning, scope: e, name: q1}
            exp_annotations:
              summary: Standby cluster e receives no WAL from the remote primary
              description: New commits would be lost if the primary cluster failed now. `patroni-raft list` shows the cause, and `patroni-raft dr status` shows the lag.
      - eval_time: 70m
        alertname: PatroniRaftSiteCutOff
        exp_alerts:
          - exp_labels: {severity: warning, scope: f, name: r1}
            exp_annotations:
              summary: Standby cluster f receives no WAL from the remote primary
              description: New commits would be lost if the primary cluster failed now. `patroni-raft list` shows the cause, and `patroni-raft dr status` shows the lag.

  - name: the line to the other site is too slow
    interval: 15s
    input_series:
      - {series: 'patroni_raft_site_lag_bytes{scope="b",name="m1"}', values: '536870912x60'}
      - {series: 'patroni_postgres_streaming{scope="b",name="m1"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: PatroniRaftSiteLag
        exp_alerts:
          - exp_labels: {severity: warning, scope: b, name: m1}
            exp_annotations:
              summary: Standby cluster b is 512MiB behind the remote primary
              description: This WAL would be lost if the primary cluster failed now. Check the network bandwidth and the disk of m1.

  - name: a cluster that was paused and forgotten, and a new one that is paused
    interval: 1m
    input_series:
      - {series: 'patroni_is_paused{scope="a",name="n1"}', values: '0x5 1x400'}
      - {series: 'patroni_is_paused{scope="b",name="m1"}', values: '_x200 1x205'}
      - {series: 'patroni_raft_fenced{scope="b",name="m1"}', values: '_x200 1x205'}
    alert_rule_test:
      - {eval_time: 3h, alertname: PatroniRaftPausedForLong, exp_alerts: []}
      - {eval_time: 5h, alertname: PatroniRaftOutOfUseForLong, exp_alerts: []}
      - eval_time: 5h
        alertname: PatroniRaftPausedForLong
        exp_alerts:
          - exp_labels: {severity: warning, scope: a}
            exp_annotations:
              summary: Cluster a has been paused for four hours
              description: Automatic failover is disabled. Run `patroni-raft resume` when the work is done.

  - name: a node that somebody fenced and forgot
    interval: 1m
    input_series:
      - {series: 'patroni_postgres_running{scope="a",name="n1"}', values: '1x5 0x1600'}
      - {series: 'patroni_raft_fenced{scope="a",name="n1"}', values: '0x5 1x1600'}
      - {series: 'patroni_raft_maintenance{scope="a",name="n1"}', values: '0x1605'}
      - {series: 'patroni_replica{scope="a",name="n1"}', values: '1x1605'}
      - {series: 'patroni_postgres_streaming{scope="a",name="n1"}', values: '1x5 0x1600'}
      - {series: 'patroni_xlog_location{scope="a",name="n2"}', values: '1000000000000x1605'}
      - {series: 'patroni_xlog_received_location{scope="a",name="n1"}', values: '1000000000000x5 0x1600'}
    alert_rule_test:
      - {eval_time: 10h, alertname: PatroniRaftPostgresDown, exp_alerts: []}
      - {eval_time: 10h, alertname: PatroniRaftNotStreaming, exp_alerts: []}
      - {eval_time: 10h, alertname: PatroniRaftLag, exp_alerts: []}
      - {eval_time: 10h, alertname: PatroniRaftOutOfUseForLong, exp_alerts: []}
      - eval_time: 26h
        alertname: PatroniRaftOutOfUseForLong
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1}
            exp_annotations:
              summary: n1 of a has been manually fenced or in node maintenance for a day
              description: "`patroni-raft list` shows the operator and the reason. Return the member to service with `patroni-raft maintenance off NODE` or `patroni-raft unfence NODE`."

  - name: a check that keeps timing out
    interval: 1m
    input_series:
      - {series: 'patroni_raft_condition{scope="a",name="n1",code="raft.link",status="not_checked",level="warning"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: PatroniRaftNotChecked, exp_alerts: []}
      - eval_time: 16m
        alertname: PatroniRaftNotChecked
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n1, code: raft.link}
            exp_annotations:
              summary: n1 of a cannot check raft.link
              description: "The next failover is not known to work. `patroni-raft list` shows the cause and the next step."

  - name: a standby with other rules than the leader
    interval: 1m
    input_series:
      - {series: 'patroni_raft_condition{scope="a",name="n2",code="config.differs",status="problem",level="warning"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: PatroniRaftRiskySetting, exp_alerts: []}
      - eval_time: 16m
        alertname: PatroniRaftRiskySetting
        exp_alerts:
          - exp_labels: {severity: warning, scope: a, name: n2, code: config.differs}
            exp_annotations:
              summary: n2 of a has the risk config.differs
              description: "`patroni-raft list` names the setting. Silence this code if the setting is deliberate."

  - name: the machines are stopped after stop-cluster in a and b, and fail in c and d
    interval: 1m
    input_series:
      - {series: 'up{job="patroni",instance="a1"}', values: '1 1 0x10'}
      - {series: 'patroni_raft_info{job="patroni",instance="a1",scope="a",name="n1"}', values: '1 1 stale'}
      - {series: 'patroni_raft_cluster_stopped{job="patroni",instance="a1",scope="a",name="n1"}', values: '0 1 stale'}
      - {series: 'patroni_raft_has_leader{scope="b",name="n1"}', values: '1 1 0x10'}
      - {series: 'patroni_raft_cluster_stopped{scope="b",name="n1"}', values: '0 1x11'}
      - {series: 'up{job="patroni",instance="c1"}', values: '1 1 0x10'}
      - {series: 'patroni_raft_info{job="patroni",instance="c1",scope="c",name="n1"}', values: '1 1 stale'}
      - {series: 'patroni_raft_cluster_stopped{job="patroni",instance="c1",scope="c",name="n1"}', values: '1 0 stale'}
      - {series: 'patroni_raft_cluster_stopped{job="patroni",instance="c2",scope="c",name="n2"}', values: '1 stale'}
      - {series: 'patroni_raft_has_leader{scope="d",name="n1"}', values: '1 1 0x10'}
      - {series: 'patroni_raft_cluster_stopped{scope="d",name="n1"}', values: '0x12'}
    promql_expr_test:
      - expr: count by (alertname, scope) (ALERTS{severity="critical"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="PatroniRaftClusterSilent",scope="c"}', value: 1}
          - {labels: '{alertname="PatroniRaftNoQuorum",scope="d"}', value: 1}

  - name: n2 got the tag nostream and keeps up through the archive, and n3 does not
    interval: 1m
    input_series:
      - {series: 'patroni_xlog_location{scope="a",name="n1"}', values: '1000000000x10'}
      - {series: 'patroni_replica{scope="a",name="n2"}', values: '1x10'}
      - {series: 'patroni_xlog_received_location{scope="a",name="n2"}', values: '1000x10'}
      - {series: 'patroni_xlog_replayed_location{scope="a",name="n2"}', values: '990000000x10'}
      - {series: 'patroni_replica{scope="a",name="n3"}', values: '1x10'}
      - {series: 'patroni_xlog_received_location{scope="a",name="n3"}', values: '1000x10'}
      - {series: 'patroni_xlog_replayed_location{scope="a",name="n3"}', values: '2000x10'}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="PatroniRaftLag"})
        eval_time: 10m
        exp_samples: [{labels: '{name="n3"}', value: 1}]
