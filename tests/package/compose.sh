# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: validates packaging/compose.yml, and runs its commands with its volumes in the built image.
# systemd-nspawn stands in for the container engine, so builds, published ports and restart policies are only validated.

# service NAME FIELD: prints the command, the health check or the volumes of a service, one item a line.
service() {
  python3 -c '
import json, sys
service = json.load(open(sys.argv[1]))["services"][sys.argv[2]]
volumes = [volume["source"] + ":" + volume["target"] for volume in service["volumes"]]
command = [word.replace("$" * 2, "$") for word in service["entrypoint"] + service["command"]]
print(*{"command": command, "check": service["healthcheck"]["test"][1:], "volumes": volumes}[sys.argv[3]], sep="\n")
' "$dir/compose.json" "$@"
}

validate_compose() {
  "${COMPOSE[@]}" --file "$root/packaging/compose.yml" config --format json >"$dir/compose.json" && python3 -c '
import json, os, sys
for service in json.load(open(sys.argv[1]))["services"].values():
    build = service["build"]
    assert os.path.isfile(os.path.normpath(os.path.join(build["context"], build["dockerfile"]))), build' "$dir/compose.json"
}

# start_services FILES USER: an engine fills a new volume from the image, and resolves the names of the services.
start_services() {
  local name peer volume arguments binds
  mkdir -p "$dir/volumes"
  for name in "${hosts[@]}"; do
    binds=()
    while read -r volume; do
      [ -d "$dir/volumes/${volume%%:*}" ] || cp -a "$1${volume#*:}" "$dir/volumes/${volume%%:*}" || return
      binds+=("--bind=$dir/volumes/$volume")
    done < <(service "$name" volumes)
    mkdir -p "$dir/hosts/$name/own/etc"
    { echo '127.0.0.1 localhost'; for peer in "${hosts[@]}"; do echo "$(address "$peer") $peer"; done; } >"$dir/hosts/$name/own/etc/hosts"
    mapfile -t arguments < <(service "$name" command)
    start_host "$name" "$1" --console=pipe --tmpfs=/run/postgresql:mode=0777 --setenv=LANG=C.UTF-8 --user="$2" "${binds[@]}" \
      "${arguments[@]}" || return
  done
  until_holds hosts_are_healthy || { tail -n 4 "$dir"/hosts/*/console; return 1; }
}

# in_service NUMBER COMMAND...: as "docker compose exec".
in_service() {
  nsenter --target "$(pgrep -P "${host_pids[$1 - 1]}" -x patroni-raft)" --all --setuid 999 --setgid 999 \
    env -i PATH=/usr/bin:/bin LANG=C.UTF-8 HOME=/var/lib/postgresql "${@:2}"
}

pass_health_checks() {
  local number check
  for number in 1 2 3; do
    mapfile -t check < <(service "node$number" check)
    in_service "$number" "${check[@]}" || return
  done
  in_service 1 patroni-raft list && in_service 1 psql -Xc 'SELECT 1'
}

# test_compose FILES USER
test_compose() {
  if ! find_compose "$dir/compose"; then
    echo 'not run: the Compose file: install Docker Compose or micromamba'
    return
  fi
  held 'the Compose file is valid' validate_compose
  held 'its commands form a cluster in the image' start_services "$@"
  held 'each database is in its data volume' ls "$dir"/volumes/node{1,2,3}-data/main-data/PG_VERSION
  held 'its health checks pass, and the command line works in a container' pass_health_checks
  stop_hosts
  held 'new containers on the same volumes continue the cluster' start_services "$@"
  stop_hosts
}
