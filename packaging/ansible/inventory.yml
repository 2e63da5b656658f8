---
# Replace the host names and the path of the package. The first host becomes the primary.
patroni_raft:
  hosts:
    node1:
    node2:
    node3:
  vars:
    patroni_raft_package: "{{ query('fileglob', playbook_dir + '/../../artifacts/release/*_amd64.deb') | first }}"
