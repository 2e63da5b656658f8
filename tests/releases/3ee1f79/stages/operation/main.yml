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
    password: uurL6va8tn64xX3Jq2pggYo9VG7XKSFn
    username: admin
  connect_address: 127.0.0.1:30978
  listen: 127.0.0.1:30978

# The Raft group. All nodes share the password, which encrypts their traffic.
# A node with an empty data_dir asks the nodes under 'join' to add it, and never starts a new cluster.
# Never copy data_dir to another node, and never restore it from a backup.
raft:
  data_dir: /tmp/patroni-raft-release-9531/node1/raft
  join:
  - http://127.0.0.1:30978
  password: bsegPTzAZ8oYiQbX3NoDzogGNQx2oHes
  self_addr: 127.0.0.1:21581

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
      password: rMvaEuUaRN2Vyv6QGvSkKiJXiL8QhW4w
      username: replicator
    rewind:
      password: x4sY7ncvD2kc7gMkJXttHgUaQ9iWVZR7
      username: rewind_user
    superuser:
      password: bHXW3psy88xau8fcpfnafKpuLWjqCZsH
      username: postgres
  bin_dir: /tmp/patroni-raft-release-9531/old
  connect_address: 127.0.0.1:23693
  data_dir: /tmp/patroni-raft-release-9531/node1/pgdata
  listen: 127.0.0.1:23693
  pgpass: /tmp/patroni-raft-release-9531/node1/pgdata.agent/pgpass
