---
- name: Check that the first host is not a witness
  ansible.builtin.assert:
    that: not patroni_raft_witness | bool
    fail_msg: The first host of the group {{ patroni_raft_group }} creates the cluster, so it cannot be a witness.
    quiet: true
  when: inventory_hostname == patroni_raft_first and not patroni_raft_configured

- name: Start the agent of a configured node
  ansible.builtin.systemd:
    name: patroni-raft@{{ patroni_raft_scope }}
    state: started
    enabled: true
  when: inventory_hostname in patroni_raft_configured

# The commands print or read a join token, so Ansible must not log them. The rescue task shows their errors.
- name: Set up a new node
  when: inventory_hostname not in patroni_raft_configured
  block:
    - name: Create the cluster
      ansible.builtin.command:
        argv: "{{ ['patroni-raft', 'init', patroni_raft_scope] + patroni_raft_options + patroni_raft_init_options }}"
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
      throttle: 1
      changed_when: true
      no_log: true
  rescue:
    - name: Report the error
      ansible.builtin.fail:
        msg: >-
          {{ (ansible_failed_result.stdout_lines | default([]) | reject('search', 'patroni-raft join ') | list
              + ansible_failed_result.stderr_lines | default([])) or ansible_failed_result.msg }}
