# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: an existing database on Debian 13 becomes a cluster with the profile. manual/stories.py has the steps.

prepare_story_hosts() {
  rm -rf --one-file-system "$dir"/{host,key,key.pub}
  debian stories "$host_packages,patroni,etcd-server,python3-etcd" && prepare_hosts "$base/stories.tar" || return
  # Debian's own defaults turn TLS on, with the placeholder certificate. Only Patroni's story needs an etcd.
  cp "$dir/host/usr/share/postgresql-common/createcluster.conf" "$dir/host/etc/postgresql-common/"
  rm -f "$dir"/host/etc/systemd/system/*.wants/{etcd,patroni}.service
}

tell_story() {
  rm -rf "$dir/backups"
  boot_production_hosts && as_client python3 -B "$root/tests/package/manual/stories.py" "$dir" "$1"
}

# shellcheck disable=SC2034 # The called functions read these variables.
test_stories() {
  local suite=trixie postgres=17 before=$failed story name
  local -x SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
  held 'the following hosts have Debian 13 with its Patroni and etcd' prepare_story_hosts
  [ "$failed" = "$before" ] || return
  for story in patroni standalone; do
    is_chosen "story/$story" || continue
    held "the story '$story' reaches the profile, replaces a node and loses the primary" tell_story "$story"
    stop_production_hosts
    for name in "${hosts[@]}"; do as_client ip link set "$name" master switch; done
  done
}
