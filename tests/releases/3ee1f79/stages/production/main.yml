# Configuration of a patroni-raft node. This file contains passwords.
# After a change, run 'patroni-raft --validate-config FILE' and then
# 'patroni-raft reload main node1 --force'. See docs/configuration.md.

# The name of the cluster, and the name of this node.
scope: main
name: node1

# The REST API, for health checks, monitoring and the console at /ui/.
# Changes need the credentials, which are the same on all nodes.
restapi:
  authentication:
    password: rLBoy9sUiHW93AS2juZ7sWtwy2K5rrhP
    username: admin
  connect_address: 127.0.0.1:17824
  listen: 127.0.0.1:17824

# The Raft group. All nodes share the password, which encrypts their traffic.
# A node with an empty data_dir asks the nodes under 'join' to add it, and never starts a new cluster.
# Never copy data_dir to another node, and never restore it from a backup.
raft:
  data_dir: /tmp/patroni-raft-release-1976/node1/raft
  join:
  - http://127.0.0.1:17824
  password: 9Uz2yRfd76U3onPngiZdex6zCvtxJpNU
  self_addr: 127.0.0.1:12016

# Used to create the cluster, and by 'restore'. Change the settings below dcs, also pg_hba, with 'patroni-raft edit-config'.
bootstrap:
  dcs:
    auto_tune: true
    loop_wait: 1
    maximum_lag_on_failover: 1048576
    postgresql:
      parameters:
        archive_command: /bin/true
        archive_mode: 'on'
        password_encryption: scram-sha-256
        recovery_init_sync_method: syncfs
        tcp_keepalives_count: 6
        tcp_keepalives_idle: 60
        tcp_keepalives_interval: 10
      pg_hba:
      - local all all peer
      - host all all all scram-sha-256
      - host replication replicator all scram-sha-256
      use_pg_rewind: true
    primary_recovery_timeout: 15
    retry_timeout: 3
    synchronous_cross_site: prefer_remote
    synchronous_mode: quorum
    ttl: 9
  initdb:
  - data-checksums
  - encoding: UTF8
  - locale: C.UTF-8

# The PostgreSQL of this node. The agent starts it, and writes its configuration files.
postgresql:
  authentication:
    replication:
      password: zfFhiKPaeJYTTAMgYbHpcyqC7S5fg3Dn
      username: replicator
    rewind:
      password: d2WAjyNes5qPZFKRRw4UyGTv6yEXRnzv
      username: rewind_user
    superuser:
      password: Rzkb3HcPLsZLPUT5ABixZzmbVUddqKxw
      username: postgres
  bin_dir: /tmp/patroni-raft-release-1976/old
  connect_address: 127.0.0.1:27253
  data_dir: /tmp/patroni-raft-release-1976/node1/pgdata
  listen: 127.0.0.1:27253
  pgpass: /tmp/patroni-raft-release-1976/node1/pgdata.agent/pgpass
