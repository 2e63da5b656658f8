# The first of three nodes; the others have their own name and addresses, and the two other nodes in partner_addrs.
# On every machine /etc/patroni-raft/main.yml, owned by postgres, mode 0600. Check it: patroni-raft --validate-config /etc/patroni-raft/main.yml
# Replace all four passwords, with the same values on every machine. A new cluster does not start with these.
scope: main
name: node1
restapi:
  listen: 10.0.0.1:8008
  connect_address: 10.0.0.1:8008
  authentication: {username: admin, password: choose-an-api-password}
raft:
  self_addr: 10.0.0.1:7008
  partner_addrs: [10.0.0.2:7008, 10.0.0.3:7008]
  data_dir: /var/lib/patroni-raft/main/raft
  password: make-one-with-patroni-raft-raft-password
bootstrap:
  dcs:
    synchronous_mode: quorum
    synchronous_mode_strict: auto
    postgresql:
      use_pg_rewind: true
  initdb:
    - data-checksums
    - encoding: UTF8
postgresql:
  listen: 10.0.0.1:5432
  connect_address: 10.0.0.1:5432
  data_dir: /var/lib/postgresql/15/main-ha
  bin_dir: /usr/lib/postgresql/15/bin
  authentication:
    superuser: {username: postgres, password: a-secret}
    replication: {username: replicator, password: another-secret}
  pg_hba:
    - local all all peer
    - host all all 10.0.0.0/24 scram-sha-256
    - host replication replicator 10.0.0.0/24 scram-sha-256
