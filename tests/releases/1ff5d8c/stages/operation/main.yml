# Configuration of a patroni-raft node. This file contains passwords.
# After a change, run 'patroni-raft --validate-config FILE' and 'patroni-raft reload'. See docs/configuration.md.

# The name of the cluster, and the name of this node.
scope: main
name: node1

# The REST API, for health checks, monitoring and the console at /ui/.
# Changes need the credentials, which are the same on all nodes.
restapi:
  authentication:
    password: Lfk36EGHvaEs22bguX3RHXgMNg4K63DS
    username: admin
  connect_address: 127.0.0.1:12756
  listen: 127.0.0.1:12756

# The Raft group. All nodes share the password, which encrypts their traffic.
# A node with an empty data_dir asks the nodes under 'join' to add it, and never starts a new cluster.
# Never copy data_dir to another node, and never restore it from a backup.
raft:
  data_dir: /tmp/patroni-raft-release-1944/node1/raft
  join:
  - http://127.0.0.1:12756
  password: 9EowtBz3rDyJsSUSvasUZJZm7UjaivBp
  self_addr: 127.0.0.1:23699

# Used only when the cluster was created. Make changes, also to pg_hba, with 'patroni-raft edit-config'.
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
      password: FRFR9vLyMx4ZArNeZng8fsPJ3fmJgEjd
      username: replicator
    rewind:
      password: jNVT5DaJkiq7937bujik4GEPjUrXqCoj
      username: rewind_user
    superuser:
      password: WWnNGBFUFbfxJyGnLpsM6wEP9kET42HC
      username: postgres
  bin_dir: /tmp/patroni-raft-release-1944/old
  connect_address: 127.0.0.1:26262
  data_dir: /tmp/patroni-raft-release-1944/node1/pgdata
  listen: 127.0.0.1:26262
  pgpass: /tmp/patroni-raft-release-1944/node1/pgdata.agent/pgpass
