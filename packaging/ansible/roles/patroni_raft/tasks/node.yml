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

# One host at a time, so that no token expires while another host is cloning.
- name: Set up the new nodes
  ansible.builtin.include_tasks: new_node.yml
  loop: "{{ ansible_play_batch | select('eq', patroni_raft_first) | list + ansible_play_batch | reject('eq', patroni_raft_first) | list }}"
  loop_control:
    loop_var: patroni_raft_turn
  when: inventory_hostname not in patroni_raft_configured
