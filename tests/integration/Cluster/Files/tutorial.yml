# The shape of a file from a tutorial: an etcd host, PostgreSQL's access rules below bootstrap, md5, a user that Patroni makes.
scope: demo
namespace: /db/
name: alpha

restapi:
    listen: 127.0.0.1:{api}
    connect_address: 127.0.0.1:{api}

etcd:
    host: 127.0.0.1:2379

bootstrap:
    dcs:
        ttl: 30
        loop_wait: 10
        retry_timeout: 10
        maximum_lag_on_failover: 1048576
        postgresql:
            use_pg_rewind: true
            use_slots: true
            parameters:
                wal_level: replica
                hot_standby: "on"
                wal_keep_segments: 8
                max_wal_senders: 5
                max_replication_slots: 5
                wal_log_hints: "on"
                checkpoint_timeout: 30
    initdb:
    - encoding: UTF8
    - data-checksums
    pg_hba:
    - host replication replicator 127.0.0.1/32 md5
    - host all all 0.0.0.0/0 md5
    users:
        operator:
            password: operator-secret
            options:
            - createrole
            - createdb

postgresql:
    listen: 127.0.0.1:{postgres}
    connect_address: 127.0.0.1:{postgres}
    data_dir: {data}
    bin_dir: {bin}
    pgpass: {root}/pgpass
    authentication:
        replication:
            username: replicator
            password: replicator-of-test
        superuser:
            username: postgres
            password: postgres-of-test
    parameters:
        unix_socket_directories: '.'

tags:
    nofailover: false
    noloadbalance: false
    clonefrom: false
    nosync: false
