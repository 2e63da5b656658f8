#!/usr/bin/env bash
# pg_receivewal archives WAL through a physical replication slot. Its directory is lost and restored from an older copy, and it goes on from there. A good engineer guesses: the
# slot stays where it was, because what was confirmed once need not be kept any more; restart_lsn only grows.
# What happens in PostgreSQL 15: the slot follows its client back. restart_lsn then promises WAL that the slot did not keep meanwhile, and whoever watches the bytes that it
# retains sees them jump.
# Exits with 0 as long as PostgreSQL behaves so, with 1 when it does not any more. Works as root (it drops to the user postgres or nobody) or as an ordinary user.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd -P)
work=$(mktemp -d /tmp/back.XXXXXX)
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
  [ -z "$bin" ] || as "$bin/pg_ctl" -D a -m immediate stop >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap end EXIT
sql() { as "$bin/psql" -h "$base" -p 5432 -U postgres -d postgres -qAtc "$1"; }
slot() { sql 'SELECT restart_lsn FROM pg_replication_slots'; }
# Archives up to a position, and ends.
receive() { as "$bin/pg_receivewal" -h "$base" -p 5432 -U postgres -D archive --slot s --endpos "$1" 2>/dev/null; }

# Debian's packages of that version, unpacked with their own libraries; nothing is installed.
bin=$("$here/../../packaging/test-postgres" 15 "$work/pg15")
as "$bin/postgres" --version
as "$bin/initdb" -D a -U postgres -A trust -N --wal-segsize=1 >/dev/null
echo 'wal_keep_size = 200MB' | as tee -a a/postgresql.conf >/dev/null
as "$bin/pg_ctl" -D a -l a.log -w -t 300 -o "-p 5432 -k $base -h ''" start >/dev/null
sql "SELECT pg_create_physical_replication_slot('s', true)" >/dev/null
as mkdir archive
segments() { for n in $(seq "$1"); do sql "CREATE TABLE t${2}_$n ()"; sql 'SELECT pg_switch_wal()' >/dev/null; done; }
segments 2 a
receive "$(sql 'SELECT pg_current_wal_lsn()')"
as cp -a archive copy
segments 6 b
receive "$(sql 'SELECT pg_current_wal_lsn()')"
before=$(slot)
echo "  the archive has everything: restart_lsn $before"
as rm -r archive
as mv copy archive
# One segment more than the copy has.
last=$(as ls archive | grep -v partial | tail -n 1)
receive "$(sql "SELECT pg_lsn('0/0') + (('x' || right('$last', 8))::bit(32)::int + 1) * 1048576 + 1024")"
after=$(slot)
echo "  the older copy was one segment further: restart_lsn $after"
if [ "$(sql "SELECT '$after'::pg_lsn < '$before'::pg_lsn")" = t ]; then echo 'as described'; else echo 'PostgreSQL behaves otherwise now'; exit 1; fi
