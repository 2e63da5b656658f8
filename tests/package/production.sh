# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: docs/production.md as printed, and then the loss of all machines from docs/restore.md.

# printed_lines PAGE HEADING: the console blocks of a section, with the addresses of the test network.
printed_lines() {
  # shellcheck disable=SC2016 # The backticks are Markdown.
  sed -n "/^## $2\$/,/^## /p" "$root/docs/$1" | sed -n '/^ *```console$/,/^ *```$/{/```/d; s/^ *//; s/10\.0\.0\./10.34.0./g; /./p}'
}

without_numbers() { sed -E 's/[0-9A-F]*[0-9][0-9A-F]*/0/g; s/ +/ /g; s/^ //'; }

host_status() { as_client curl -q --noproxy '*' -sf -m 2 -o /dev/null "http://$(address "$1"):8008/$2"; }

primary_host() { local name; for name in node3 node2 node1; do host_status "$name" primary && echo "$name" && return; done; }

app_client() { (cd "$dir" && as_client env PGPASSWORD=choose-a-password PGCONNECT_TIMEOUT=5 bash -c "$1" </dev/null); }

# follow PAGE HEADING: runs the commands, and looks for each printed line in their output. Only the words in capitals are replaced.
follow() {
  local line host output='' token='' socket=''
  while IFS= read -r line; do
    line=${line/TOKEN/$token} line=${line/TIME/${recovery_time:-}} line=${line/SOCKET_DIR/$socket}
    if [[ $line =~ ^([a-z0-9]+)\$\ (.*) ]]; then
      host=${BASH_REMATCH[1]} line=${BASH_REMATCH[2]}
      [[ $line != *'patroni-raft join'* ]] || line+=" <<<$token"
      [[ $line != *'password app'* ]] || line="yes choose-a-password | head -n 2 | $line"
      [ "$host" != primary ] || host=$(primary_host)
      output=$(if [ "$host" = client ]; then app_client "$line"; else on "$host" "$line"; fi 2>&1) || { printf '%s\n' "$output" "$host\$ $line"; return 1; }
      printf '%s\n' "$host\$ $line" "$output" >>"${PACKAGE_TRANSCRIPT:-/dev/null}"
      [ -n "$token" ] || token=$(sed -n 's/^ *\(join1_[^ ]*\)$/\1/p' <<<"$output")
      [ -n "$socket" ] || socket=$(sed -n 's/^ *psql -h \([^ ]*\) .*/\1/p' <<<"$output")
    elif ! grep -qF -- "$(without_numbers <<<"${line%...}")" <<<"$(without_numbers <<<"$output")"; then
      printf '%s\n' "$output" "The output lacks: $line"
      return 1
    fi
  done < <(printed_lines "$1" "$2")
  [ -n "$output" ]
}

has_ten_commands() { [ "$(printed_lines production.md 'Create the cluster' | grep -cE '^[a-z0-9]+\$ ')" -le 10 ]; }

# The free space belongs to the machine that runs the test.
doctor_has_no_warning() { on node1 'sudo patroni-raft doctor' >"$dir/doctor" && ! grep -iE '^(warning|failed)' "$dir/doctor" | grep -v '% free space'; }

doctor_sees_a_disabled_unit() {
  on node3 'sudo systemctl disable patroni-raft@main' && on node1 'sudo patroni-raft doctor' >"$dir/doctor" && grep -iE '^warning +service' "$dir/doctor"
}

app_sql() { app_client "psql -XAt 'host=10.34.0.10 user=app sslmode=verify-full sslrootcert=ca.crt' -c \"$1\""; }

has_orders() { [ "$(app_sql 'SELECT count(*) FROM orders')" = "$1" ]; }

# The hosts keep their data outside the overlay file system, and share a directory that stands for the network file system.
# shellcheck disable=SC2120 # fence.sh passes further arguments for systemd-nspawn.
boot_production_hosts() {
  local name
  mkdir -p "$dir/backups"
  for name in "${hosts[@]}"; do
    mkdir -p "$dir/hosts/$name/raft" && cp -a "$dir/host/var/lib/postgresql" "$dir/hosts/$name/" || return
  done
  boot_hosts "$@" --capability=CAP_NET_ADMIN --bind="$dir/backups:/mnt/backups" \
    --bind="$dir/hosts/%host/raft:/var/lib/patroni-raft" --bind="$dir/hosts/%host/postgresql:/var/lib/postgresql" || return
  for name in "${hosts[@]}"; do as_client scp -q -F "$dir/ssh_config" "$new" "$name:patroni-raft_new_amd64.deb" || return; done
}

stop_production_hosts() {
  local name
  stop_hosts
  as_client ip link set node1 master switch
  for name in "${hosts[@]}"; do ip -n "${dir##*/}-$name" address flush dev eth0 to 10.34.0.10/32; done
}

connects() { on node1 'cat ca.crt' >"$dir/ca.crt" && follow production.md 'Connect a client'; }

survives_the_primary() {
  until_holds host_status node2 quorum && until_holds host_status node3 quorum && app_sql "INSERT INTO orders VALUES ('a confidential row')" || return
  as_client ip link set node1 nomaster
  pkill -KILL -P "${host_pids[0]}"
  until_holds has_orders 2 && follow production.md 'Test a failover'
}

restores_a_table() {
  recovery_time=$(app_sql 'SELECT now()') && app_sql 'DROP TABLE orders' && follow production.md 'Restore a dropped table' && has_orders 2
}

# The health checks are plain text, and the replication is between two other hosts. Both show that the capture is complete.
capture_has_no_secret() {
  on node2 'sudo cat /etc/patroni-raft/main.yml' | sed -n "s/^ *password: '\?\([^']*\).*/\1/p" >"$dir/secrets"
  [ "$(wc -l <"$dir/secrets")" -ge 5 ] && grep -qa 'GET /quorum' "$dir/capture" || return
  [ -n "$(tcpdump -n -c 1 -r - "host $(address node2) and host $(address node3) and port 5432" <"$dir/capture")" ] || return
  printf '%s\n' choose-a-password 'a confidential row' 'first order' 'Authorization: Basic' 'SCRAM-SHA-256' 'PRIVATE KEY' >>"$dir/secrets"
  ! grep -aoFf "$dir/secrets" "$dir/capture"
}

rebuilds_from_the_repository() {
  local name
  boot_production_hosts || return
  for name in "${hosts[@]}"; do on "$name" 'sudo apt install -y ./patroni-raft_*_amd64.deb' || return; done
  follow restore.md 'The whole site is lost. What must I have kept, and how do I rebuild?' && on node1 'cat ca.crt' >"$dir/ca.crt" && until_holds hosts_are_healthy && has_orders 2
}

# Debian forky has pgx 5, and current versions of Django and Rails. manual/applications.py runs them.
install_frameworks() (
  local package
  [ ! -d "$dir/frameworks" ] || return 0
  # shellcheck source=/dev/null
  . "$root/packaging/debian-suite.sh"
  configure_apt "$dir/forky" "$(mirrors | head -n 1)" forky
  apt-get -qq update && apt-get -qq install --download-only --no-install-recommends base-files \
    python3-django python3-psycopg2 ruby-activerecord ruby-pg golang-go golang-github-jackc-pgx-v5-dev || return
  for package in "$dir"/forky/archives/*.deb; do dpkg-deb -x "$package" "$dir/frameworks" || return; done
  mknod -m 666 "$dir/frameworks/dev/null" c 1 3 &&
    patiently npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$dir/frameworks/app" \
      {prisma,@prisma/client,@prisma/adapter-pg}@7.10.1
)

# walk_the_manual SERIES TITLE [OPTION]: runs the chosen walks of a series of cases.
walk_the_manual() {
  local name walk=(python3 -B "$root/tests/package/manual/walk.py")
  for name in $("${walk[@]}" --list); do
    is_chosen "$1/$name" || continue
    [ "$name" != frameworks ] || held 'the frameworks are installed' install_frameworks
    held "the walk $name works $2" as_client "${walk[@]}" "$dir" "$name" "${@:3}"
  done
}

boot_with_next_version() {
  local name programs major=$((postgres == 15 ? 17 : 18))
  programs=$("$root/packaging/test-postgres" "$major" "$dir/newer") || return
  rm -rf "$dir/backups"
  boot_production_hosts --bind-ro="$dir/newer" || return
  for name in "${hosts[@]}"; do on "$name" "sudo ln -s $dir/newer/usr/bin/pgbackrest /usr/local/bin/" || return; done
  follow production.md 'Create the cluster' && connects || return
  for name in "${hosts[@]}"; do on "$name" "sudo ln -s ${programs%/bin} /usr/lib/postgresql/$major" || return; done
}

# These walks end with a major upgrade, so they have a cluster of their own.
test_proxied() {
  stage 'a production cluster has the next major version installed' boot_with_next_version &&
    walk_the_manual proxied 'with two proxies and their clients' --proxies
  stop_production_hosts
}

test_production() {
  local before=$failed
  # stop_hosts ends every process of the client.
  as_client tcpdump -n -U -B 65536 -i switch -w - 'not port 22' >"$dir/capture" 2>"$dir/capture.log" &
  held 'the production setup has at most ten commands' has_ten_commands
  held 'three hosts boot with a shared directory' boot_production_hosts
  held 'the production setup runs as printed' follow production.md 'Create the cluster'
  if [ "$failed" = "$before" ]; then
    held 'doctor has no warning' doctor_has_no_warning
    held 'the REST API answers on localhost' on node2 'curl -sf http://localhost:8008/health'
    held 'a client connects to the virtual IP with verify-full' connects
    walk_the_manual page 'on the production cluster'
    held 'doctor warns about a disabled unit' doctor_sees_a_disabled_unit
    held 'the client finds its rows after the loss of the primary' survives_the_primary
    held 'a dropped table is restored' restores_a_table
    held 'the first backup restores across the failover' on node2 'sudo patroni-raft backup verify'
    held 'the traffic shows no password and no row' capture_has_no_secret
    stop_production_hosts
    held 'three new machines become the cluster, from the repository alone' rebuilds_from_the_repository
  fi
  stop_production_hosts
}

prepare_debian_13() {
  rm -rf --one-file-system "$dir"/{host,backups,newer,key,key.pub}
  debian debian-13 "$host_packages" && prepare_hosts "$base/debian-13.tar" &&
    grep -x VERSION_CODENAME=trixie "$dir/host/etc/os-release"
}

# Debian 13 has PostgreSQL 17, so the major upgrade goes to 18. Its systemd needs version 2 of the control groups.
# shellcheck disable=SC2034 # The called functions read these variables.
test_debian_13() {
  local suite=trixie postgres=17 before=$failed
  local TEST_CASES='package/page/proxy package/page/point-in-time-recovery package/proxied/major-upgrade'
  local -x SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
  held 'the following hosts have Debian 13 with its own packages' prepare_debian_13
  [ "$failed" = "$before" ] || return
  test_production
  test_proxied
}
