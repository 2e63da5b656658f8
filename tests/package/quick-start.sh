# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: the quick start of README.md as printed, on three hosts that have just booted.

quick_start_lines() { sed -n '/^<!-- quick start -->$/,/^```$/p' "$root/README.md" | grep -E '^node[0-9]+\$ '; }

has_two_commands_per_host() { [ "$(quick_start_lines | cut -d'$' -f1 | sort | paste -sd' ')" = 'node1 node1 node2 node2 node3 node3' ]; }

# Runs the lines in order, and gives "join" the token that it asks for. Writes the time from the start of "init" on, without installations, to $dir/time.
run_quick_start() {
  local line token='' output started spent=0
  while IFS= read -r line; do
    echo "$line"
    started=${EPOCHREALTIME/[.,]/}
    [[ $line != *'patroni-raft join'* ]] || line+=" <<<$token"
    output=$(on "${line%%\$*}" "${line#*\$ }" 2>&1) || { echo "$output"; return 1; }
    [[ $line == *' apt '* ]] || spent=$((spent + ${EPOCHREALTIME/[.,]/} - started))
    [ -n "$token" ] || token=$(sed -n 's/^ *\(join1_[^ ]*\)$/\1/p' <<<"$output" | head -n 1)
  done < <(quick_start_lines)
  started=${EPOCHREALTIME/[.,]/}
  until_holds hosts_are_healthy || return
  spent=$((spent + ${EPOCHREALTIME/[.,]/} - started))
  printf '%s.%s\n' $((spent / 1000000)) $((spent / 100000 % 10)) >"$dir/time"
}

saves_the_ca() { on node1 'sudo patroni-raft tls show >ca.crt' && on node1 'cat ca.crt' >"$dir/ca.crt"; }

# api_refuses_changes SCHEME: sends every request of the API that is not a read, without credentials, to every host.
# Plain HTTP is refused for its lack of TLS, so only HTTPS shows that the credentials are checked.
api_refuses_changes() {
  local method path name status count=0
  while read -r method path; do
    for name in "${hosts[@]}"; do
      status=$(as_client curl -q --noproxy '*' -s -m 30 -o /dev/null -w '%{http_code}' -X "$method" -H 'Content-Type: application/json' \
        --cacert "$dir/ca.crt" -d '{}' "$1://$(address "$name"):8008$path")
      # The credential of an enrollment is the token in its body.
      [[ $status == 40[13] || "$path $status" == '/raft/enrollment 400' ]] || { echo "$method $path on $name: $status"; return 1; }
      count=$((count + 1))
    done
  done < <(python3 -c '
import json, re, sys
for path, methods in json.load(open(sys.argv[1]))["paths"].items():
    for method in methods.keys() & {"post", "put", "patch", "delete"}:
        print(method.upper(), re.sub("{.*?}", "node2", path))' "$root/src/Api/OpenApi/openapi.json")
  [ "$count" -gt 0 ]
}

# refuses_login HOST CONNINFO CAUSE: PostgreSQL answers, and refuses the login with a message that matches CAUSE.
refuses_login() {
  local output
  ! output=$(on "$1" "psql -Xw '$2' -c 'SHOW port'" 2>&1) && echo "$output" && grep -qE "$3" <<<"$output"
}

# The ordinary user of each host tries the next host, the loopback address and the Unix socket.
# TCP logins use TLS, so that they reach the check of the password.
postgres_refuses_logins() {
  local number place login causes='no password supplied|authentication failed|no pg_hba.conf entry'
  for number in 1 2 3; do
    for place in "host=$(address "node$((number % 3 + 1))")" 'host=127.0.0.1' ''; do
      for login in 'user=postgres' 'user=replicator replication=true'; do
        refuses_login "node$number" "$place $login sslmode=require" "$causes" || return
      done
    done
  done
}

postgres_requires_tls() {
  local name login
  for name in "${hosts[@]}"; do
    for login in 'user=postgres' 'user=replicator replication=true'; do
      refuses_login node1 "host=$(address "$name") $login sslmode=disable" 'pg_hba.conf rejects' || return
    done
  done
}

both_standbys_are_synchronous() { until_holds host_status node2 quorum && until_holds host_status node3 quorum; }

# Without the CA, the command would fail before the agent asks for credentials.
ordinary_user_cannot_pause() {
  ! on node1 'cat /etc/patroni-raft/main.yml' && ! on node1 'patroni-raft pause' &&
    ! on node1 'PATRONI_CTL_CACERT=~/ca.crt patroni-raft pause' &&
    as_client curl -q --noproxy '*' -sf "http://$(address node1):8008/config" >"$dir/config" && ! grep pause "$dir/config"
}

doctor_passes() { local name; for name in "${hosts[@]}"; do on "$name" 'sudo patroni-raft doctor' || return; done; }

sudo_drops_privileges() {
  as_client scp -q -F "$dir/ssh_config" "$root/tests/package/privileges" node1:privileges &&
    on node1 'sudo bash privileges /usr/lib/postgresql/*/bin patroni-raft'
}

test_quick_start() {
  local name
  for name in "${hosts[@]}"; do
    as_client scp -q -F "$dir/ssh_config" "$new" "$name:patroni-raft_new_amd64.deb"
  done
  held 'the quick start has two commands for each host' has_two_commands_per_host
  held 'the quick start runs as printed, and gives a healthy cluster' run_quick_start
  if [ -s "$dir/time" ]; then
    echo "note    from init to a healthy cluster: $(<"$dir/time") s"
    held 'both standbys are synchronous' both_standbys_are_synchronous
    held 'tls show prints the CA' saves_the_ca
    held 'the REST API refuses every change without TLS' api_refuses_changes http
    held 'the REST API refuses every change without credentials' api_refuses_changes https
    held 'PostgreSQL refuses every TCP login without TLS' postgres_requires_tls
    held 'PostgreSQL refuses every login without a password' postgres_refuses_logins
    held 'an ordinary user can neither read the secrets nor pause the cluster' ordinary_user_cannot_pause
    held 'doctor passes on every host' doctor_passes
    held 'under sudo, the programs and logs of postgres are used as postgres' sudo_drops_privileges
  fi
  held 'the installed binary survives a failover in its sandbox' on node1 /sandbox patroni-raft
  stop_hosts
}
