# shellcheck shell=bash disable=SC2154
# Sourced by run, which sets root, dir, postgres and nspawn: three test hosts on a network that has no connection to this machine's.
# Each host has its own network namespace. A fourth namespace holds the bridge, and is the client.

hosts=(node1 node2 node3) host_pids=() namespaces=() control_groups=()
address() { echo "10.34.0.${1#node}"; }
as_client() { ip netns exec "${dir##*/}-client" "$@"; }

make_network() {
  local name client=${dir##*/}-client own
  for name in client "${hosts[@]}"; do
    ip netns add "${dir##*/}-$name" || return
    namespaces+=("${dir##*/}-$name")
    ip -n "${dir##*/}-$name" link set lo up || return
  done
  printf '%s\n' 'link add switch type bridge' 'address add 10.34.0.254/24 dev switch' 'link set switch up' | ip -n "$client" -batch - || return
  for name in "${hosts[@]}"; do
    own=${dir##*/}-$name
    printf '%s\n' "link add $name type veth peer name eth0 netns $own" "link set $name master switch up" | ip -n "$client" -batch - || return
    printf '%s\n' "address add $(address "$name")/24 dev eth0" 'link set eth0 up' 'route add default via 10.34.0.254' |
      ip -n "$own" -batch - || return
  done
}

# Prints the control groups of this process in the hierarchies that systemd uses.
own_control_groups() {
  local unified place
  unified=$(sed -n 's/^0:://p' /proc/self/cgroup)
  for place in /sys/fs/cgroup /sys/fs/cgroup/unified; do [ ! -e "$place/cgroup.procs" ] || echo "$place$unified"; done
  sed -n 's|^[0-9]*:name=systemd:|/sys/fs/cgroup/systemd|p' /proc/self/cgroup
}

# start_host NAME SYSTEM ARGUMENT...: starts a container on the files of SYSTEM. Its own files are in $dir/hosts/NAME/own.
start_host() {
  local name=$1 system=$2 place=$dir/hosts/$1 parent groups=()
  mkdir -p "$place"/{own,work,root}
  # In one control group, the systemd of each host would take the services of the other hosts for its own.
  while read -r parent; do
    mkdir "$parent/${dir##*/}-$name" || return
    groups+=("$parent/${dir##*/}-$name") control_groups+=("$parent/${dir##*/}-$name")
  done < <(own_control_groups)
  (
    for parent in "${groups[@]}"; do echo "$BASHPID" >"$parent/cgroup.procs"; done
    # shellcheck disable=SC2016 # The inner shell expands these variables.
    exec unshare --mount sh -c 'mount -t overlay -o "lowerdir=$1,upperdir=$2/own,workdir=$2/work" overlay "$2/root" ||
      cp -a "$1/." "$2/own/." "$2/root" && shift 2 && exec "$@"' - "$system" "$place" \
      "${nspawn[@]}" --quiet --register=no --keep-unit --directory="$place/root" --machine="${dir##*/}-$name" --hostname="$name" \
      --network-namespace-path="/run/netns/${dir##*/}-$name" --resolv-conf=off "${@:3}"
  ) </dev/null >"$place/console" 2>&1 &
  host_pids+=($!)
}

# on NAME COMMAND: runs a shell command as the ordinary user "admin", who may use sudo.
on() { as_client ssh -F "$dir/ssh_config" "$1" "${@:2}" </dev/null; }

# prepare_hosts TAR: Debian as an operator has it after "apt install postgresql openssh-server".
prepare_hosts() {
  local system=$dir/host name
  mkdir "$system" && tar -C "$system" --numeric-owner -xpf "$1" && ssh-keygen -q -t ed25519 -N '' -f "$dir/key" || return
  chroot "$system" useradd --create-home --shell /bin/bash admin || return
  install -D -m 644 "$dir/key.pub" "$system/home/admin/.ssh/authorized_keys"
  cp "$root/tests/package/sandbox" "$system"
  echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$system/etc/sudoers.d/admin"
  rm -f "$system/etc/postgresql-common/createcluster.conf" "$system/etc/resolv.conf"
  for name in "${hosts[@]}"; do printf 'Host %s\n  HostName %s\n' "$name" "$(address "$name")"; done >"$dir/ssh_config"
  printf '%s\n' 'Host *' 'User admin' "IdentityFile $dir/key" 'BatchMode yes' 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' \
    'LogLevel ERROR' 'ConnectTimeout 30' 'ControlMaster auto' "ControlPath $dir/hosts/%h.ssh" 'ControlPersist 600' >>"$dir/ssh_config"
}

# Boots three fresh hosts. Each runs the cluster that Debian's PostgreSQL package creates. Arguments go to systemd-nspawn, with the name for %host.
boot_hosts() {
  local name own
  for name in "${hosts[@]}"; do
    own=$dir/hosts/$name/own
    mkdir -p "$own/etc"
    echo "$name" >"$own/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$own/etc/hosts"
    tr -d - </proc/sys/kernel/random/uuid >"$own/etc/machine-id"
    start_host "$name" "$dir/host" --boot "${@//\%host/$name}" || return
  done
  for name in "${hosts[@]}"; do
    until_holds on "$name" true || { tail "$dir/hosts/$name/console"; return 1; }
    on "$name" "sudo pg_createcluster --start $postgres main -- --no-sync" || return
  done
}

# Kills the hosts and the client's SSH connections, and deletes the files of the hosts.
stop_hosts() {
  local pid group
  for pid in ${host_pids[@]+"${host_pids[@]}"}; do
    pkill -KILL -P "$pid"
    kill -TERM "$pid" 2>/dev/null
    wait "$pid" 2>/dev/null
  done
  ip netns pids "${dir##*/}-client" 2>/dev/null | xargs -r kill -KILL
  for group in ${control_groups[@]+"${control_groups[@]}"}; do until_holds find "$group" -depth -type d -delete; done
  rm -rf --one-file-system "$dir/hosts"
  host_pids=() control_groups=()
}

remove_hosts() {
  local name
  [ ${#namespaces[@]} -gt 0 ] || return 0
  stop_hosts
  for name in "${namespaces[@]}"; do ip netns delete "$name"; done
}

# Whether the client sees one primary and two streaming standbys.
hosts_are_healthy() {
  local name check roles
  roles=$(for name in "${hosts[@]}"; do for check in primary 'replica?replication_state=streaming'; do
    ! as_client curl -q --noproxy '*' -sf -m 5 -o /dev/null "http://$(address "$name"):8008/$check" || echo "${check%\?*}"
  done; done | sort | paste -sd' ')
  echo "$roles"
  [ "$roles" = 'primary replica replica' ]
}
