---
# ansible-playbook -i inventory.yml cluster.yml
- name: Set up a Patroni.Raft cluster
  hosts: patroni_raft
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles:
    - patroni_raft
