# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: the Ansible role on three fresh hosts, over SSH. The third host is a witness.

ansible_environment=(env ANSIBLE_NOCOLOR=1 ANSIBLE_PIPELINING=1 LC_ALL=C.UTF-8)

lint_role() (
  cp -R "$root/packaging/ansible" "$dir/lint" && cd "$dir/lint" &&
    "${ansible_environment[@]}" HOME="$dir/lint" ansible-lint --offline --profile production --strict </dev/null
)

# play ARGUMENT...: runs the shipped playbook, and keeps its output in $dir/play.
play() {
  as_client "${ansible_environment[@]}" HOME="$dir/ansible" ANSIBLE_SSH_ARGS="-F $dir/ssh_config" ansible-playbook -v \
    -i "$root/packaging/ansible/inventory.yml" -i "$dir/witness.yml" -e ansible_python_interpreter=/usr/bin/python3 \
    -e "patroni_raft_package=$(realpath "$new")" "$@" "$root/packaging/ansible/cluster.yml" </dev/null 2>&1 | tee "$dir/play"
}

has_primary_standby_and_witness() {
  local list
  list=$(on node1 'sudo patroni-raft list') && echo "$list" && grep -qE 'node1.*Leader.*running' <<<"$list" &&
    grep -qE 'node2.*streaming' <<<"$list" && on node3 'sudo grep "witness: true" /etc/patroni-raft/main.yml && systemctl is-active patroni-raft@main'
}

is_production_cluster() {
  as_client psql -Xw 'host=10.34.0.10 user=postgres sslmode=disable connect_timeout=30' </dev/null 2>"$dir/refusal"
  grep 'pg_hba.conf rejects' "$dir/refusal" && on node1 'sudo patroni-raft backup list' | grep -iE 'last backup: [0-9]'
}

logs_no_token() {
  local prefix
  # All tokens of a cluster begin alike.
  prefix=$(on node1 'sudo patroni-raft token') && prefix=${prefix:0:20} && ! grep -F -- "$prefix" "$dir/play" &&
    on node2 'sudo journalctl' >"$dir/journal" && ! grep -F -- "$prefix" "$dir/journal"
}

tokens_are_made_in_turn() {
  [ "$(as_client curl -q --noproxy '*' -sf "http://$(address node1):8008/events" |
    grep -oE 'join_token_(issued|used)' | uniq | wc -l)" = 4 ]
}

changes_nothing() { play && [ "$(grep -cE '^node[123] +: .* changed=0 +unreachable=0 +failed=0' "$dir/play")" = 3 ]; }

# The first host of the inventory has lost its files. Even alone in the play, it must not create a second cluster.
lose_first_host() {
  on node1 'sudo systemctl disable --now patroni-raft@main && sudo rm -r /etc/patroni-raft/main.yml /var/lib/patroni-raft/main &&
    sudo find /var/lib/postgresql -mindepth 2 -delete' &&
    until_holds as_client curl -q --noproxy '*' -sf "http://$(address node2):8008/primary" &&
    ! play --limit node1 && grep -F -- --replace "$dir/play"
}

replace_first_host() {
  play --limit node1 -e '{"patroni_raft_join_options": ["--replace"]}' &&
    as_client curl -q --noproxy '*' -sf "http://$(address node1):8008/replica?replication_state=streaming"
}

test_ansible() {
  printf '%s\n' 'patroni_raft:' '  hosts: {node3: {patroni_raft_witness: true}}' \
    '  vars: {patroni_raft_vip: 10.34.0.10/24, patroni_raft_backup_repo: /mnt/backups}' >"$dir/witness.yml"
  mkdir "$dir/ansible-backups"
  held 'ansible-lint finds nothing' lint_role
  held 'three more fresh hosts boot' boot_hosts --capability=CAP_NET_ADMIN --bind="$dir/ansible-backups:/mnt/backups"
  held 'the Ansible role sets them up' play
  held 'the cluster has a primary, a standby and a witness' has_primary_standby_and_witness
  held 'the cluster has a backup, and requires TLS at its virtual IP' is_production_cluster
  held 'each token is made after the previous host has joined' tokens_are_made_in_turn
  held 'neither Ansible nor the journal shows a token' logs_no_token
  held 'a second run of the role changes nothing' changes_nothing
  held 'the role creates no second cluster on a first host that has lost its files' lose_first_host
  held 'with --replace, the role brings that host back as a standby' replace_first_host
  stop_production_hosts
}
