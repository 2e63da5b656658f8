---
galaxy_info:
  role_name: patroni_raft
  namespace: patroni_raft
  author: Patroni.Raft contributors
  description: Installs Patroni.Raft, and sets up a cluster with "patroni-raft init" and "patroni-raft join"
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
