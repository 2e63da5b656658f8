# The shape of a file that a container image writes at its start: no name at the top, an API on every address, older spellings, scripts with arguments.
bootstrap:
  post_init: /bin/true "people"
  dcs:
    ttl: 30
    loop_wait: &loop_wait 10
    retry_timeout: 10
    maximum_lag_on_failover: 33554432
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        archive_mode: "on"
        archive_timeout: 1800s
        wal_level: hot_standby
        wal_log_hints: 'on'
        max_wal_senders: 10
        max_connections: 100
        max_replication_slots: 10
        hot_standby: 'on'
        tcp_keepalives_idle: 900
        log_statement: 'ddl'
        log_temp_files: 0
        track_functions: all
        checkpoint_completion_target: 0.9
  initdb:
    - encoding: UTF8
    - locale: C.UTF-8
    - data-checksums
  users:
    people:
      password: people-secret
      options:
        - createrole
        - createdb
scope: &scope 'web'
restapi:
  listen: ':{api}'
  connect_address: '127.0.0.1:{api}'
postgresql:
  pgpass: {root}/pgpass
  use_unix_socket: true
  use_unix_socket_repl: true
  name: 'web-0'
  listen: '*:{postgres}'
  connect_address: '127.0.0.1:{postgres}'
  data_dir: {data}
  bin_dir: {bin}
  parameters:
    archive_command: /bin/true
    shared_buffers: 32MB
    logging_collector: 'on'
    log_destination: csvlog
    log_directory: ../pg_log
    log_filename: 'postgresql-%u.log'
    log_file_mode: '0644'
    log_truncate_on_rotation: 'on'
    unix_socket_directories: {root}
  pg_hba:
    - local   all             all                                   trust
    - host    all             all                127.0.0.1/32       md5
    - host    all             all                ::1/128            md5
    - local   replication     standby                               trust
    - hostssl replication     standby            all                md5
    - host    replication     standby            127.0.0.1/32       md5
    - host    all             all                all                md5
  authentication:
    superuser:
      username: postgres
      password: 'postgres-of-test'
    replication:
      username: standby
      password: 'standby-secret'
  callbacks:
    on_role_change: '/bin/true people true'
  create_replica_method:
    - basebackup_fast_xlog
  basebackup_fast_xlog:
    command: /bin/false
    retries: 2
kubernetes:
  role_label: role
  scope_label: cluster
  labels:
    application: web
