#!/usr/bin/env bash
# pg_rewind copies every file in the source's pg_wal, also the old segments that the target already has. A rewind of
# one row therefore takes as long as a copy of pg_wal. Seen with PostgreSQL 15.18.
# Needs the server programs in PG_BIN_DIR, and a user other than root. Exits with 0 while the behavior exists.
set -euo pipefail
export LC_ALL=C PATH=${PG_BIN_DIR:-/usr/lib/postgresql/15/bin}:$PATH
work=$(mktemp -d /tmp/rewind.XXXXXX)
export PGHOST=$work PGDATABASE=postgres
cd "$work"
trap 'pg_ctl -D old -m immediate stop &>log || :; pg_ctl -D new -m immediate stop &>log || :; rm -rf "$work"' EXIT
trap 'exit 2' ERR

initdb -D old --data-checksums --auth=trust --no-sync >log
printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$work'" 'wal_keep_size = 1GB' >>old/postgresql.conf
pg_ctl -s -D old -l old.log -o '-p 5001' start
for i in {1..10}; do psql -X -p 5001 -c "CREATE TABLE t$i ()" -c 'SELECT pg_switch_wal()' >log; done
pg_ctl -s -D old stop
cp -a old new
touch new/standby.signal
pg_ctl -s -D new -l new.log -o '-p 5002' start
pg_ctl -s -D new promote
psql -Xq -p 5002 -c CHECKPOINT
pg_ctl -s -D old -l old.log -o '-p 5001' start
psql -Xq -p 5001 -c 'INSERT INTO t1 DEFAULT VALUES'
pg_ctl -s -D old stop

copied=$(pg_rewind -D old --source-server=port=5002 --progress 2>&1 | sed -n 's/.*need to copy \([0-9]*\) MB.*/\1/p')
echo "pg_rewind copied $copied MB for one row. Both servers had the same 160 MB of older WAL."
[ "$copied" -ge 160 ] || exit 1
