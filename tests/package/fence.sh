# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: the cluster of docs/production.md under systemd, for tests/package/fence.py.

prepare_fence_hosts() {
  local name
  if [ ! -d /sys/kernel/tracing/instances ]; then
    echo "tracefs is not mounted; run: mount -t tracefs tracefs /sys/kernel/tracing"
    return 1
  fi
  boot_production_hosts --capability=CAP_IPC_LOCK --bind=/sys/kernel/tracing:/mnt/tracing || return
  for name in "${hosts[@]}"; do
    as_client scp -q -F "$dir/ssh_config" "$root/tests/package/fence.py" "$root/tests/package/limits" "$name:" &&
      on "$name" 'sudo bash limits' || return
  done
}

allow_many_connections() {
  on node1 'sudo patroni-raft edit-config --force --pg max_connections=2050' &&
    on node1 'sudo patroni-raft restart main --rolling --force'
}

has_quorum_standbys() {
  local name
  [ "$(for name in "${hosts[@]}"; do host_status "$name" quorum && echo "$name"; done | wc -l)" = 2 ]
}

fences_in_time() {
  until_holds hosts_are_healthy && until_holds has_quorum_standbys &&
    on "$(primary_host)" 'sudo python3 fence.py main --tracefs /mnt/tracing' >>"$dir/figures"
}

test_fence() {
  local run
  held 'three hosts boot' prepare_fence_hosts
  held 'the production setup runs as printed' follow production.md 'Create the cluster'
  held 'the cluster allows 2,000 connections' allow_many_connections
  if [ "$failed" = 0 ]; then
    for run in 1 2 3 4 5; do held "the guard fences before the deadline, run $run" fences_in_time; done
    cat "$dir/figures"
  fi
  stop_production_hosts
}
