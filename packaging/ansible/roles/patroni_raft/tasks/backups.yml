---
- name: Read the dynamic configuration
  ansible.builtin.command:
    argv: [patroni-raft, -c, "/etc/patroni-raft/{{ patroni_raft_scope }}.yml", show-config]
  register: patroni_raft_dynamic
  changed_when: false
  no_log: true

- name: Set up the repository, and take the first backup
  ansible.builtin.command:
    argv: >-
      {{ ['patroni-raft', '-c', '/etc/patroni-raft/' + patroni_raft_scope + '.yml',
          'backup', 'setup', '--repo', patroni_raft_backup_repo] + patroni_raft_backup_options }}
  when: not ansible_check_mode and 'backup' not in patroni_raft_dynamic.stdout | from_yaml
  changed_when: true
