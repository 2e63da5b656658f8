#!/usr/bin/env bash
# A standby comes back after its physical replication slot was given up (wal_status "lost"), and gets what it missed from the archive. A good engineer guesses: a lost slot
# is lost in every version, or in none; the standby streams again once it has caught up, because the primary has all WAL that it then asks for.
# What happens: in PostgreSQL 17.12 it does, and its slot comes back to life by itself. In 18.6 it never streams again: "can no longer access replication slot", until
# somebody drops the slot. It goes on from the archive, a segment behind, and looks healthy to whoever asks it only whether it is a standby.
# Exits with 0 as long as PostgreSQL behaves so, with 1 when it does not any more. Works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
work=$(mktemp -d /tmp/slot.XXXXXX)
chmod 755 "$work"
as() { (cd "$work/w" && env LC_ALL=C "$@"); }
mkdir "$work/w"
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  chown "$user" "$work/w"
  as() { (cd "$work/w" && setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups env LC_ALL=C "$@"); }
fi
bin='' base=''
end() {
  [ -z "$base" ] || for d in "$base/a" "$base/b"; do as "$bin/pg_ctl" -D "$d" -m immediate stop >/dev/null 2>&1 || true; done
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$base" -p 5432 -U postgres -d postgres -qAtc "$1"; }
start() { as "$bin/pg_ctl" -D "$1" -l "$1.log" -w -t 300 -o "-p $2 -k $base -h ''" start >/dev/null; }
until_true() { for _ in $(seq 1200); do [ "$(sql "$1" 2>/dev/null || true)" = t ] && return; sleep 0.1; done; echo "still waiting: $1" >&2; exit 2; }

# Prints how the standby gets its WAL in the end, and the state of its slot.
try() {
  # Debian's packages of that version, unpacked with their own libraries; nothing is installed.
  bin=$("$here/../../packaging/test-postgres" "$1" "$work/pg$1") base=$work/w/$1
  as "$bin/postgres" --version
  as mkdir -p "$base/archive"
  as "$bin/initdb" -D "$base/a" -U postgres -A trust -N --wal-segsize=1 >/dev/null
  printf '%s\n' "archive_mode = on" "archive_command = 'cp %p $base/archive/%f'" 'max_slot_wal_keep_size = 2MB' 'max_wal_size = 4MB' 'min_wal_size = 2MB' 'wal_keep_size = 0' |
    as tee -a "$base/a/postgresql.conf" >/dev/null
  start "$base/a" 5432
  sql "SELECT pg_create_physical_replication_slot('b', true)" >/dev/null
  as "$bin/pg_basebackup" -D "$base/b" -h "$base" -p 5432 -U postgres -R -S b -c fast
  echo "restore_command = 'cp $base/archive/%f %p'" | as tee -a "$base/b/postgresql.conf" >/dev/null
  start "$base/b" 5433
  until_true "SELECT count(*) = 1 FROM pg_stat_replication WHERE state = 'streaming'"
  as "$bin/pg_ctl" -D "$base/b" -m fast -w stop >/dev/null
  for n in 1 2 3 4 5 6 7 8; do sql "CREATE TABLE t$n AS SELECT 1" >/dev/null; sql 'SELECT pg_switch_wal()' >/dev/null; done
  sql CHECKPOINT
  until_true "SELECT wal_status = 'lost' FROM pg_replication_slots"
  start "$base/b" 5433
  # It has everything, and has begun to ask for more: it streams, or was refused.
  for _ in $(seq 1200); do
    [ "$(sql "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")" = 1 ] && break
    [ "$(grep -c 'can no longer access replication slot' "$base/b.log")" -ge 3 ] && break
    sleep 0.1
  done
  result=$(sql "SELECT (SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming') || ' streaming, slot ' || wal_status FROM pg_replication_slots")
  echo "  $result"
  { grep 'replication slot' "$base/b.log" || true; } | sed 's/^.*FATAL/  FATAL/' | sort | uniq -c
  if [ "$2" = refused ]; then
    sql "SELECT pg_drop_replication_slot('b')" >/dev/null
    sql "SELECT pg_create_physical_replication_slot('b', true)" >/dev/null
    until_true "SELECT count(*) = 1 FROM pg_stat_replication WHERE state = 'streaming'"
    echo '  dropped and created again: it streams'
  fi
  end_of_version=$result
  as "$bin/pg_ctl" -D "$base/b" -m immediate stop >/dev/null
  as "$bin/pg_ctl" -D "$base/a" -m immediate stop >/dev/null
}
try 17 taken; seventeen=$end_of_version
try 18 refused; eighteen=$end_of_version
case "$seventeen/$eighteen" in '1 streaming, slot '[!l]*'/0 streaming, slot lost') echo 'as described'; exit 0 ;; esac
echo 'PostgreSQL behaves otherwise now'; exit 1
