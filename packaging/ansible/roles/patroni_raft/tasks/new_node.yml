---
# The commands print or read a join token, so Ansible must not log them. The rescue task shows their errors.
- name: Set up a new node
  when: inventory_hostname == patroni_raft_turn
  block:
    - name: Create the cluster
      ansible.builtin.command:
        argv: >-
          {{ ['patroni-raft', 'init', patroni_raft_scope] + (['--vip', patroni_raft_vip] if patroni_raft_vip else [])
             + patroni_raft_options + patroni_raft_init_options }}
      when: inventory_hostname == patroni_raft_first
      changed_when: true
      no_log: true

    - name: Make a token for one use
      ansible.builtin.command:
        argv: [patroni-raft, -c, "/etc/patroni-raft/{{ patroni_raft_scope }}.yml", token, --uses, "1"]
      delegate_to: "{{ patroni_raft_first }}"
      when: inventory_hostname != patroni_raft_first
      register: patroni_raft_token
      changed_when: true
      no_log: true

    - name: Join the cluster
      ansible.builtin.command:
        argv: >-
          {{ ['patroni-raft', 'join', '-'] + (['--witness'] if patroni_raft_witness | bool else [])
             + patroni_raft_options + patroni_raft_join_options }}
        stdin: "{{ patroni_raft_token.stdout | default('') }}"
      when: inventory_hostname != patroni_raft_first
      changed_when: true
      no_log: true
  rescue:
    - name: Report the error
      ansible.builtin.fail:
        msg: >-
          {{ (ansible_failed_result.stdout_lines | default([]) | reject('search', 'join1_') | list
              + ansible_failed_result.stderr_lines | default([])) or ansible_failed_result.msg }}
