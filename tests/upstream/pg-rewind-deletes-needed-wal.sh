#!/usr/bin/env bash
# Recovery after pg_rewind begins at the redo position of the last common checkpoint. pg_rewind protects the target's
# WAL only from the checkpoint record on, and deletes the earlier segments if the source no longer has them.
# Seen with PostgreSQL 15.18.
# Needs the server programs in PG_BIN_DIR, and a user other than root. Exits with 0 while the behavior exists.
set -euo pipefail
export LC_ALL=C PATH=${PG_BIN_DIR:-/usr/lib/postgresql/15/bin}:$PATH
work=$(mktemp -d /tmp/rewind.XXXXXX)
export PGHOST=$work PGDATABASE=postgres PGPORT=5001
cd "$work"
trap 'pg_ctl -D old -m immediate stop &>log || :; pg_ctl -D new -m immediate stop &>log || :; rm -rf "$work"' EXIT
trap 'exit 2' ERR
await() { until [ "$(psql -XAt "$@")" = t ]; do sleep 0.1; done; }

initdb -D old --data-checksums --auth=trust --no-sync >log
printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$work'" >>old/postgresql.conf
cp -a old new
touch new/standby.signal
pg_ctl -s -D old -l old.log -o '-c wal_keep_size=1GB' start
pg_ctl -s -D new -l new.log -o '-p 5002 -c primary_conninfo=port=5001' start

# The server fills a segment during a spread checkpoint, as every busy server does.
psql -Xq -c 'CREATE TABLE t AS SELECT generate_series(1, 10000)'
psql -X -c "SELECT pg_backup_start('spread')" &>log &
await -c "SELECT bool_or(wait_event = 'CheckpointWriteDelay') FROM pg_stat_activity"
psql -X -c 'INSERT INTO t VALUES (0)' -c 'SELECT pg_switch_wal()' \
  -c 'ALTER SYSTEM SET checkpoint_completion_target = 0' -c 'SELECT pg_reload_conf()' >log
wait
await -p 5002 -c "SELECT pg_last_wal_replay_lsn() >= '$(psql -XAt -c 'SELECT pg_current_wal_flush_lsn()')'"
pg_ctl -s -D new promote
psql -Xq -p 5002 -c CHECKPOINT
psql -Xq -c 'INSERT INTO t VALUES (0)'
pg_ctl -s -D old stop

ls old/pg_wal >before
pg_rewind -D old --source-server=port=5002 &>log
first=$(sed -n 's/^START WAL LOCATION.*(file \(.*\))/\1/p' old/backup_label)
grep -q "$first" before
[ ! -e "old/pg_wal/$first" ] || exit 1
echo "Recovery must begin in $first, and pg_rewind has deleted that segment."
