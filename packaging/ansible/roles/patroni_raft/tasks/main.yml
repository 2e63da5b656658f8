---
- name: Install the package
  ansible.builtin.include_tasks: install.yml
  when: patroni_raft_package | length > 0

- name: Install pgBackRest
  ansible.builtin.package:
    name: pgbackrest
  when: patroni_raft_backup_repo | length > 0 and not patroni_raft_witness | bool

# The role asks the whole group, also with --limit. Otherwise a new or rebuilt host could create a second cluster.
- name: Look for configured nodes
  ansible.builtin.stat:
    path: /etc/patroni-raft/{{ patroni_raft_scope }}.yml
    get_checksum: false
    get_mime: false
    get_attributes: false
  delegate_to: "{{ item }}"
  loop: "{{ groups[patroni_raft_group] }}"
  run_once: true # noqa: run-once
  any_errors_fatal: true
  register: patroni_raft_files

- name: Set up the node
  ansible.builtin.include_tasks: node.yml
  vars:
    patroni_raft_configured: "{{ patroni_raft_files.results | selectattr('stat.exists') | map(attribute='item') | list }}"
    # The first configured node makes the tokens. Without one, the first host of the group creates the cluster.
    patroni_raft_first: "{{ (patroni_raft_configured + groups[patroni_raft_group]) | first }}"

- name: Set up backups
  ansible.builtin.include_tasks: backups.yml
  when: patroni_raft_backup_repo | length > 0 and inventory_hostname == groups[patroni_raft_group] | first
