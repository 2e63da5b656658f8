#!/usr/bin/env bash
# The first synchronous standby is named on a running primary. A good engineer guesses: when a new session shows the name in synchronous_standby_names, and pg_stat_replication
# says "sync" for the standby, commits wait for it.
# What happens in PostgreSQL 15: both say so, and commits are acknowledged without it. Whether anybody has to wait at all is a flag that only the checkpointer sets, when it
# reads the configuration; while it flushes a large checkpoint it does not. A signal that stops it stands for that flush here.
# Exits with 0 as long as PostgreSQL behaves so, with 1 when it does not any more. Works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
work=$(mktemp -d /tmp/sync.XXXXXX)
chmod 755 "$work"
base=$work/w
mkdir "$base"
as() { (cd "$base" && env LC_ALL=C "$@"); }
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  chown "$user" "$base"
  as() { (cd "$base" && setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups env LC_ALL=C "$@"); }
fi
bin='' stopped=()
end() {
  [ ${#stopped[@]} = 0 ] || kill -CONT "${stopped[@]}" 2>/dev/null || true
  for d in b a; do [ -z "$bin" ] || as "$bin/pg_ctl" -D "$d" -m immediate stop >/dev/null 2>&1 || true; done
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$base" -p 5432 -U postgres -d postgres -qAtc "$1"; }
until_true() { for _ in $(seq 1200); do [ "$(sql "$1" 2>/dev/null || true)" = t ] && return; sleep 0.1; done; echo "still waiting: $1" >&2; exit 2; }
# A commit that nobody acknowledges is given up by the client.
commit() { if as timeout "$1" "$bin/psql" -h "$base" -p 5432 -U postgres -d postgres -qAtc 'INSERT INTO t VALUES (1)' 2>/dev/null; then echo acknowledged; else echo waits; fi; }

# Debian's packages of that version, unpacked with their own libraries; nothing is installed.
bin=$("$here/../../packaging/test-postgres" 15 "$work/pg15")
as "$bin/postgres" --version
as "$bin/initdb" -D a -U postgres -A trust -N >/dev/null
as "$bin/pg_ctl" -D a -l a.log -w -t 300 -o "-p 5432 -k $base -h ''" start >/dev/null
as "$bin/pg_basebackup" -D b -h "$base" -p 5432 -U postgres -c fast
printf '%s\n' "primary_conninfo = 'host=$base port=5432 user=postgres application_name=b'" | as tee -a b/postgresql.conf >/dev/null
as touch b/standby.signal
as "$bin/pg_ctl" -D b -l b.log -w -t 300 -o "-p 5433 -k $base -h ''" start >/dev/null
until_true "SELECT count(*) = 1 FROM pg_stat_replication WHERE state = 'streaming'"
sql 'CREATE TABLE t (x int)'

checkpointer=$(sql "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
receiver=$(as "$bin/psql" -h "$base" -p 5433 -U postgres -d postgres -qAtc 'SELECT pid FROM pg_stat_wal_receiver')
stopped=("$checkpointer" "$receiver")
kill -STOP "$checkpointer"
sql "ALTER SYSTEM SET synchronous_standby_names = 'b'"
sql 'SELECT pg_reload_conf()' >/dev/null
until_true "SELECT sync_state = 'sync' FROM pg_stat_replication"
echo "  synchronous_standby_names $(sql 'SHOW synchronous_standby_names'), sync_state $(sql 'SELECT sync_state FROM pg_stat_replication')"
# From now on nothing can reach the standby.
kill -STOP "$receiver"
early=$(commit 60)
echo "  a commit while the checkpointer is busy: $early"
kill -CONT "$checkpointer"
for _ in $(seq 100); do late=$(commit 2); [ "$late" = waits ] && break; done
echo "  a commit after it has read the configuration: $late"
if [ "$early/$late" = acknowledged/waits ]; then echo 'as described'; else echo 'PostgreSQL behaves otherwise now'; exit 1; fi
