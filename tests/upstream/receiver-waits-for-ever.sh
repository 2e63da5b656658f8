#!/usr/bin/env bash
# An old primary was started as a standby of the new one without pg_rewind. It has WAL that the new timeline does not know, and tries in vain to stream every five seconds. Somebody clears
# primary_conninfo between two attempts. A good engineer guesses: its WAL receiver ends, because there is nobody left to receive from.
# What happens in PostgreSQL 15: the log says "WAL receiver process shutdown requested", and nobody shuts it down. pg_stat_wal_receiver shows it as "waiting" for ever, with the old
# connection string; pg_terminate_backend does not know it, a SIGTERM from outside ends it. Whoever waits for an empty view to know that the standby is detached waits in vain.
# Exits with 0 as long as PostgreSQL behaves so, with 1 when it does not any more. Works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
work=$(mktemp -d /tmp/receiver.XXXXXX)
chmod 755 "$work"
base=$work/w
mkdir "$base"
as() { (cd "$base" && env LC_ALL=C "$@"); }
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  chown "$user" "$base"
  as() { (cd "$base" && setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups env LC_ALL=C "$@"); }
fi
bin=''
end() {
  for d in a b; do [ -z "$bin" ] || as "$bin/pg_ctl" -D "$d" -m immediate stop >/dev/null 2>&1 || true; done
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$base" -p 5432 -U postgres -d postgres -qAtc "$1"; }
start() { as "$bin/pg_ctl" -D "$1" -l "$1.log" -w -t 300 -o "-p $2 -k $base -h ''" start >/dev/null; }
logged() { for _ in $(seq 600); do grep -q "$1" "$base/a.log" && return; sleep 0.1; done; echo "not in the log: $1" >&2; exit 2; }

# Debian's packages of that version, unpacked with their own libraries; nothing is installed.
bin=$("$here/../../packaging/test-postgres" 15 "$work/pg15")
as "$bin/postgres" --version
as "$bin/initdb" -D a -U postgres -A trust -N >/dev/null
as cp -r a b
as touch b/standby.signal
start b 5433
as "$bin/pg_ctl" -D b -w -t 300 promote >/dev/null
# What a writes after b was promoted is its own.
start a 5432
sql 'CREATE TABLE lost (x int)'
as "$bin/pg_ctl" -D a -m fast -w -t 300 stop >/dev/null
as touch a/standby.signal
echo "primary_conninfo = 'host=$base port=5433 user=postgres'" | as tee -a a/postgresql.auto.conf >/dev/null
start a 5432

# Logged when the pause before the next attempt begins.
logged 'waiting for WAL to become available'
sql 'ALTER SYSTEM RESET primary_conninfo'
sql 'SELECT pg_reload_conf()' >/dev/null
logged 'parameter "primary_conninfo" removed'
# Time for two more attempts.
for _ in 1 2; do
  sleep 6
  state=$(sql "SELECT status || ', primary_conninfo ''' || current_setting('primary_conninfo') || '''' FROM pg_stat_wal_receiver")
  echo "  WAL receiver: ${state:-none}"
done
grep -o 'WAL receiver process shutdown requested' "$base/a.log" | sed 's/^/  log: /' || true
receiver=$(sql 'SELECT pid FROM pg_stat_wal_receiver')
echo "  pg_terminate_backend: $(sql "SELECT pg_terminate_backend(${receiver:-0})" 2>&1 | tr '\n' ' ')"
[ -z "$receiver" ] || kill "$receiver"
for _ in $(seq 100); do left=$(sql 'SELECT status FROM pg_stat_wal_receiver'); [ -z "$left" ] && break; sleep 0.1; done
echo "  after SIGTERM: ${left:-none}"
if [ "$state" = "waiting, primary_conninfo ''" ]; then echo 'as described'; else echo 'PostgreSQL behaves otherwise now'; exit 1; fi
