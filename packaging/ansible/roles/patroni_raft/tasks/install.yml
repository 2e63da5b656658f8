---
- name: Create the directory for the package
  ansible.builtin.file:
    path: /var/cache/patroni-raft
    state: directory
    mode: "0755"

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ patroni_raft_package }}"
    dest: /var/cache/patroni-raft/{{ patroni_raft_package | basename }}
    mode: "0644"

- name: Install the Debian package
  ansible.builtin.apt:
    deb: /var/cache/patroni-raft/{{ patroni_raft_package | basename }}
    install_recommends: false
  when: not patroni_raft_package.endswith('.rpm')

- name: Install the RPM
  ansible.builtin.dnf:
    name: /var/cache/patroni-raft/{{ patroni_raft_package | basename }}
    # The RPM comes from the control node, and packaging/release signs it only with --key.
    disable_gpg_check: true
  when: patroni_raft_package.endswith('.rpm')
