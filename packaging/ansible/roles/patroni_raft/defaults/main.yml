---
# The name of the cluster.
patroni_raft_scope: main

# The inventory group that lists every node of the cluster.
patroni_raft_group: patroni_raft

# The Debian package or RPM on the control machine. Leave it empty if the package is installed in another way.
patroni_raft_package: ""

# Whether this host is a witness, which votes and runs no PostgreSQL.
patroni_raft_witness: false

# The virtual IP of a new cluster, such as 10.0.0.10/24.
patroni_raft_vip: ""

# The backup repository, and further options for backup setup. They apply only to a cluster without backup settings.
patroni_raft_backup_repo: ""
patroni_raft_backup_options: []

# Further options, such as ["--address", "10.0.0.1"]. They apply only when the node is set up.
patroni_raft_options: []
patroni_raft_init_options: []
patroni_raft_join_options: []
