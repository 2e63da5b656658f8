---
# Replace the host names and the path of the package. The first host becomes the primary.
patroni_raft:
  hosts:
    node1:
    node2:
    node3:
  vars:
    patroni_raft_package: "{{ query('fileglob', playbook_dir + '/../../artifacts/release/*_amd64.deb') | first }}"
    # For the cluster of docs/production.md:
    # patroni_raft_vip: 10.0.0.10/24
    # patroni_raft_backup_repo: /mnt/backups
