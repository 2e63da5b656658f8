---
# The shape of a file from an Ansible role: every section is there, values are quoted, older names of settings, options of tools as maps.
scope: orders
name: orders-db-1
namespace: /service

log:
  level: INFO
  traceback_level: ERROR
  format: '%(asctime)s %(levelname)s: %(message)s'
  dateformat: ''
  max_queue_size: 1000
  dir: {root}/patroni-log
  file_num: 4
  file_size: 25000000
  loggers:
    patroni.postmaster: WARNING
    urllib3: WARNING

restapi:
  listen: 0.0.0.0:{api}
  connect_address: 127.0.0.1:{api}
  request_queue_size: 5
#  authentication:
#    username: username
#    password: password

etcd3:
  hosts: 127.0.0.1:2379,127.0.0.2:2379,127.0.0.3:2379

bootstrap:
  method: initdb
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    master_start_timeout: 300
    synchronous_mode: false
    synchronous_mode_strict: false
    synchronous_node_count: 1
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        max_connections: "100"
        superuser_reserved_connections: "5"
        password_encryption: "scram-sha-256"
        max_locks_per_transaction: "512"
        max_prepared_transactions: "0"
        huge_pages: "try"
        shared_buffers: "32MB"
        work_mem: "4MB"
        wal_level: "replica"
        wal_keep_size: "128MB"
        max_wal_senders: "10"
        max_replication_slots: "10"
        hot_standby: "on"
        wal_log_hints: "on"
        archive_mode: "on"
        archive_timeout: "1800s"
        archive_command: "cd ."
        shared_preload_libraries: ""
        track_io_timing: "on"
        log_destination: "stderr"
        logging_collector: "on"
        log_directory: "{root}/postgresql-log"
        log_line_prefix: "%t [%p-%l] %r %q%u@%d "
        idle_in_transaction_session_timeout: "10min"

  initdb:
    - encoding: UTF8
    - locale: C
    - data-checksums

  pg_hba:
    - host replication replicator 127.0.0.1/32 scram-sha-256
    - host all all 0.0.0.0/0 scram-sha-256

postgresql:
  listen: 0.0.0.0:{postgres}
  connect_address: 127.0.0.1:{postgres}
  use_unix_socket: true
  data_dir: {data}
  bin_dir: {bin}
  config_dir: {data}
  pgpass: {root}/.pgpass_patroni
  authentication:
    replication:
      username: replicator
      password: replicator-of-test
      sslmode: prefer
    superuser:
      username: postgres
      password: postgres-of-test
      sslmode: prefer
#    rewind:
#      username: rewind_user
#      password: rewind_password
  parameters:
    unix_socket_directories: {root}
  pg_hba:
    - local all postgres scram-sha-256
    - local all all peer
    - host all all 127.0.0.1/32 scram-sha-256
    - host all all 0.0.0.0/0 scram-sha-256
    - host replication replicator 127.0.0.1/32 scram-sha-256

  remove_data_directory_on_rewind_failure: false
  remove_data_directory_on_diverged_timelines: false

  create_replica_methods:
    - basebackup
  basebackup:
    max-rate: '1000M'
    checkpoint: 'fast'

watchdog:
  mode: automatic
  device: /dev/watchdog
  safety_margin: 5

tags:
  nosync: false
  noloadbalance: false
  nofailover: false
  clonefrom: false
