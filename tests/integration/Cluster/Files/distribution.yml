#!/usr/bin/env patroni
# The shape of a file from a PostgreSQL distribution: a superuser without password who comes through the socket, several socket directories, more than one way to clone, tags of its own.
---
namespace: /pg/
name: shop-1
scope: shop

log:
  level: INFO
  dateformat: '%Y-%m-%d %H:%M:%S %z'
  format: '%(asctime)s %(levelname)s: %(message)s'

etcd3:
  hosts: '127.0.0.1:2379'
  protocol: https
  cacert: /nowhere/ca.crt

restapi:
  listen: 127.0.0.1:{api}
  connect_address: 127.0.0.1:{api}
  authentication:
    username: 'operator'
    password: 'operator-secret'
  allowlist: [ 127.0.0.1, 10.10.10.10 ]

ctl:
  insecure: true

tags:
  nofailover: false
  clonefrom: true
  version: '15'
  spec: '1C.2G.50G'

watchdog:
  mode: off

bootstrap:
  method: initdb
  initdb:
    - data-checksums
    - encoding: UTF8
    - locale: C
    - lc-collate: C
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    primary_start_timeout: 10
    maximum_lag_on_failover: 1048576
    maximum_lag_on_syncnode: -1
    primary_stop_timeout: 30
    synchronous_mode: false
    failsafe_mode: true
    postgresql:
      use_slots: true
      use_pg_rewind: true
      remove_data_directory_on_rewind_failure: true
      parameters:
        max_connections: 60
        track_commit_timestamp: 'on'
        wal_level: logical
        max_wal_senders: 20
        shared_buffers: 32MB
        min_parallel_index_scan_size: 1024
        hash_mem_multiplier: 8.0
        vacuum_cost_delay: 20ms
        autovacuum_vacuum_cost_delay: -1
        log_rotation_size: '0'
        some_extension.setting: 'false'

postgresql:
  bin_dir: {bin}
  data_dir: {data}
  config_dir: {data}
  pgpass: {root}/.pgpass
  listen: 127.0.0.1:{postgres}
  connect_address: 127.0.0.1:{postgres}
  use_unix_socket: true
  parameters:
    unix_socket_directories: '{root}, /tmp'
  authentication:
    superuser:
      username: postgres
    replication:
      username: replicator
      password: 'replicator-of-test'
    rewind:
      username: replicator
      password: 'replicator-of-test'
  callbacks:
    on_start: /bin/true
    on_role_change: /bin/true
  remove_data_directory_on_diverged_timelines: false
  create_replica_methods:
    - basebackup
    - from_backup
  basebackup:
    - max-rate: '1000M'
    - checkpoint: fast
    - verbose
    - progress
  from_backup:
    command: /bin/false
    keep_data: true
    no_params: true
    no_leader: true
...
