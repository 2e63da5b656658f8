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
    password: fdGTBhpHEcHb8Huos3XLTx7hA6gs3Zia
    username: admin
  connect_address: 127.0.0.1:16604
  listen: 127.0.0.1:16604

# The Raft group. All nodes share the password, which encrypts their traffic.
# A node with an empty data_dir asks the nodes under 'join' to add it, and never starts a new cluster.
# Never copy data_dir to another node, and never restore it from a backup.
raft:
  data_dir: /tmp/patroni-raft-release-6308/node1/raft
  join:
  - http://127.0.0.1:16604
  password: cCGhoQ4LD6wEnmGeZUMirZtccbDeMKDy
  self_addr: 127.0.0.1:17795

# Used to create the cluster, and by 'restore'. Change the settings below dcs, also pg_hba, with 'patroni-raft edit-config'.
bootstrap:
  dcs:
    loop_wait: 2
    maximum_lag_on_failover: 1048576
    postgresql:
      parameters:
        password_encryption: scram-sha-256
      pg_hba:
      - local all all peer
      - host all all all scram-sha-256
      - host replication replicator all scram-sha-256
      use_pg_rewind: true
    retry_timeout: 3
    ttl: 10
  initdb:
  - data-checksums
  - encoding: UTF8
  - locale: C.UTF-8

# The PostgreSQL of this node. The agent starts it, and writes its configuration files.
postgresql:
  authentication:
    replication:
      password: rZAFwwwhwC2qUDnB96c5XWnTGJyUtYbx
      username: replicator
    rewind:
      password: wdMDvYRyfYp4XfcQkz8dg9ix7FN9TmQh
      username: rewind_user
    superuser:
      password: E8fijyMADYNKqE9zYaCvDWxc6Ei3Z4yg
      username: postgres
  bin_dir: /tmp/patroni-raft-release-6308/old
  connect_address: 127.0.0.1:18428
  data_dir: /tmp/patroni-raft-release-6308/node1/pgdata
  listen: 127.0.0.1:18428
  pgpass: /tmp/patroni-raft-release-6308/node1/pgdata.agent/pgpass
