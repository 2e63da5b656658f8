#!/usr/bin/env bash
# Inserts about five rows per second on the current primary, and reports interruptions. After Ctrl-C, counts the surviving rows.
# psql connects by the libpq variables. Other users could see the password of DATABASE_URL in an argument.
sql() { psql -XqAt -v ON_ERROR_STOP=1 -c "$1" 2>/dev/null; }
command -v psql >/dev/null || { echo 'writer: psql is not installed' >&2; exit 1; }

patiently() {
  local until=$((SECONDS + 60))
  until sql "$1"; do
    [ "$SECONDS" -lt "$until" ] || { echo 'writer: no primary has answered for 60 s' >&2; return 1; }
    sleep 0.2
  done
}

patiently 'DROP TABLE IF EXISTS demo_writer; CREATE TABLE demo_writer (id bigint PRIMARY KEY, at timestamptz DEFAULT now())' || exit
acknowledged=0 unknown=0 ended=''
trap 'ended=1' INT TERM
last=$(date +%s%3N)
for ((id = 1; ; id++)); do
  port=$(sql "INSERT INTO demo_writer (id) VALUES ($id) RETURNING inet_server_port()") || port=''
  [ -z "$ended" ] || break
  if [ -n "$port" ]; then
    now=$(date +%s%3N) || break
    gap=$((now - last)) last=$now
    [ "$gap" -lt 1000 ] ||
      printf '\r%(%T)T  no write for %d.%d s; the primary is on port %s now\n' -1 $((gap / 1000)) $((gap % 1000 / 100)) "$port"
    printf '\r%(%T)T  %d rows written, to port %s' -1 $((++acknowledged)) "$port"
  else
    unknown+=,$id
  fi
  sleep 0.2
done
trap - INT TERM
found=$(patiently "SELECT count(*) FROM demo_writer WHERE id < $id AND id NOT IN ($unknown)") || exit
printf '\n%d writes were acknowledged, %d of them are in the database\n' "$acknowledged" "$found"
