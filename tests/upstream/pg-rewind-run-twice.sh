#!/usr/bin/env bash
# pg_rewind run twice. A good engineer guesses: a second run finds the target already rewound, changes nothing and leaves it as good as before.
# What happens (PostgreSQL 15.18): the second run first recovers the target in single-user mode, which consumes backup_label and writes a checkpoint of
# its own where the primary's WAL goes on, then says "no rewind required" and exits with 0. A standby started on it refuses what the primary writes
# from then on ("invalid record", "invalid resource manager ID"), for ever, and says so only in its log.
# Exits with 0 as long as PostgreSQL behaves so, with 1 when it does not any more. Works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
work=$(mktemp -d /tmp/rewind.XXXXXX)
chmod 755 "$work"

# The distribution's programs when they are installed; else unpacked from its packages, nothing is installed.
bin=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1 || true)
if [ -z "$bin" ] || [ ! -x "$bin/pg_rewind" ]; then
  cd "$work"
  version=$(apt-cache depends postgresql | sed -n 's/.*Depends: postgresql-\([0-9]*\)$/\1/p' | head -n 1)
  apt-get download "postgresql-$version" "postgresql-client-$version" libpq5
  for package in ./*.deb; do dpkg -x "$package" "$work/root"; done
  bin=$work/root/usr/lib/postgresql/$version/bin
  LD_LIBRARY_PATH=$(dirname "$(find "$work/root" -name 'libpq.so.5' | head -n 1)")
  export LD_LIBRARY_PATH
fi
if [ "$(id -u)" = 0 ]; then
  user=$(id -un postgres 2>/dev/null || echo nobody)
  mkdir "$work/w" && chown "$user" "$work/w"
  as() { (cd "$work/w" && setpriv --reuid="$user" --regid="$(id -gn "$user")" --clear-groups env LC_ALL=C ${LD_LIBRARY_PATH:+LD_LIBRARY_PATH="$LD_LIBRARY_PATH"} "$@"); }
else
  mkdir "$work/w"
  as() { (cd "$work/w" && env LC_ALL=C "$@"); }
fi
a=$work/w/a b=$work/w/b port_a=$((20000 + RANDOM % 10000)) port_b=$((30000 + RANDOM % 2000))
end() {
  for d in "$a" "$b"; do as "$bin/pg_ctl" -D "$d" -m immediate stop >/dev/null 2>&1 || true; done
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$work/w" -p "$1" -U postgres -d postgres -qAtc "$2"; }
start() { as "$bin/pg_ctl" -D "$1" -l "$1.log" -w -t 60 -o "-p $2 -k $work/w -h ''" start >/dev/null; }
until_true() { for _ in $(seq 300); do [ "$(sql "$1" "$2" 2>/dev/null || true)" = t ] && return; sleep 0.1; done; echo "still waiting: $2" >&2; exit 2; }

as "$bin/postgres" --version
as "$bin/initdb" -D "$a" -U postgres -A trust --data-checksums >/dev/null
printf 'wal_keep_size = 256MB\nautovacuum = off\n' | as tee -a "$a/postgresql.conf" >/dev/null
start "$a" "$port_a"
as "$bin/pg_basebackup" -D "$b" -h "$work/w" -p "$port_a" -U postgres -R -c fast
start "$b" "$port_b"
until_true "$port_a" "SELECT count(*) = 1 FROM pg_stat_replication"
as "$bin/pg_ctl" -D "$b" -w promote >/dev/null
sql "$port_a" "CREATE TABLE lost AS SELECT n, repeat('x', 500) t FROM generate_series(1, 20000) n"
sql "$port_b" "CREATE TABLE kept AS SELECT n, repeat('y', 500) t FROM generate_series(1, 20000) n"
sql "$port_b" CHECKPOINT
as "$bin/pg_ctl" -D "$a" -m fast -w stop >/dev/null

rewind() { as "$bin/pg_rewind" -D "$a" --source-server="host=$work/w port=$port_b user=postgres dbname=postgres"; }
echo '--- first run'; rewind 2>&1 | sed 's/^/  /'
before=no; [ -e "$a/backup_label" ] && before=yes
echo '--- second run'; code=0; rewind >"$work/second" 2>&1 || code=$?
sed 's/^/  /' "$work/second"
after=no; [ -e "$a/backup_label" ] && after=yes
echo "exit code $code; backup_label before: $before, after: $after"

# As the documentation says: a standby of the new primary.
as touch "$a/standby.signal"
# In postgresql.auto.conf, which pg_rewind copied from the source too and which comes last.
echo "primary_conninfo = 'host=$work/w port=$port_b user=postgres'" | as tee -a "$a/postgresql.auto.conf" >/dev/null
start "$a" "$port_a" || true
# The second run wrote its own checkpoint where the primary goes on: what the primary writes now does not fit.
sql "$port_b" "CREATE TABLE more AS SELECT n, repeat('z', 500) t FROM generate_series(1, 20000) n"
target=$(sql "$port_b" 'SELECT pg_current_wal_lsn()')
sleep 15
behind=$(sql "$port_a" "SELECT pg_last_wal_replay_lsn() < '$target'::pg_lsn AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')" || echo "does not answer")
echo "standby: behind and not streaming after 15 s: $behind; its log:"
grep -E 'invalid|incorrect|unexpected|FATAL|PANIC' "$a.log" | sort | uniq -c | sort -rn | head -n 4 || true
[ "$code" = 0 ] && grep -q 'no rewind required' "$work/second" && [ "$before" = yes ] && [ "$after" = no ] && [ "$behind" = t ] && { echo 'as described'; exit 0; }
echo 'PostgreSQL behaves otherwise now'; exit 1
