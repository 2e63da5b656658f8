# shellcheck shell=bash disable=SC2034,SC2153
# The variables and functions for the steps of catalog.txt. DriftHost.cs sets the other variables.
HOST=$ROOT/$NAME FILE=$ROOT/$NAME.yml DATA=$ROOT/$NAME-data RAFT=$ROOT/$NAME-raft STATE=$ROOT/$NAME-data.agent
BIN=$HOST$PG_BIN_DIR
cd "$ROOT" || exit

product() { "$PRODUCT" "$@"; }
cli() { product "$@" -c "$FILE"; }
reload() { cli reload main "$NAME" --force; }
restart() { cli restart main "$NAME" --force; }
signal_postgres() { kill -HUP "$(head -n 1 "$DATA/postmaster.pid")"; }
psql() { "$PG_BIN_DIR/psql" -XAtq -v ON_ERROR_STOP=1 -p "$PORT" "$@"; }

# sql STATEMENT...: as a superuser whom no drift locks out.
sql() { printf '%s;\n' "$@" | PGPASSWORD=dba psql -h 127.0.0.1 -U dba -d "${DATABASE:-postgres}"; }
app() { psql -d "host=127.0.0.1 user=app password=app sslmode=verify-full sslrootcert=$ROOT/ca.crt" -c "$1"; }
reset() { sql "ALTER SYSTEM RESET $1" 'SELECT pg_reload_conf()'; }

# keep and remove save one file or directory, and restore puts it back.
keep() { cp -a "$1" "$KEPT" && echo "$1" >"$KEPT.path"; }
remove() { mv -T "$1" "$KEPT" && echo "$1" >"$KEPT.path"; }
restore() { mv -fT "$KEPT" "$(<"$KEPT.path")"; }
edit_file() { keep "$FILE" && sed -Ei "$1" "$FILE"; }
other_node() { if [ "$NAME" = n1 ]; then echo "$ROOT/n2"; else echo "$ROOT/n1"; fi; }
spool() { sed -n 's/^spool-path=//p' "$RAFT/pgbackrest/pgbackrest.conf"; }
installed() { find "$HOST" -name "$1"; }
set_clock_ahead() { printf '%b' "\\0$(printf %o "$1")" 1<>"$HOST/clock"; }

# pg_rewind keeps this file, and a clone replaces it.
data_identity() { stat -c '%i %w' "$DATA/PG_VERSION"; }
remember_data() { data_identity >"$HOST/data-identity"; }
is_not_recloned() { [ "$(data_identity)" = "$(<"$HOST/data-identity")" ]; }

# Writes WAL that no standby receives, so that this primary needs a rewind after its loss.
diverge() {
  sql 'SELECT pid FROM pg_stat_replication' | xargs kill -STOP
  app 'SET synchronous_commit = local; INSERT INTO written VALUES (-1)'
}

foreign_certificate() {
  (umask 077; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=foreign -keyout - >"$HOST/foreign.pem")
}

replace_program() {
  remove "$1"
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}
lose_library() { replace_program "$1" 'echo "error while loading shared libraries: liblz4.so.1" >&2; exit 127'; }

# set_rules RULE...: the rules of the cluster, after those that the test itself needs.
set_rules() {
  local IFS=,
  cli edit-config --force --set "postgresql.pg_hba=[host all dba all scram-sha-256, host app app all scram-sha-256, $*]"
}
usual_rules() { set_rules 'host all all all scram-sha-256' 'host replication replicator all scram-sha-256'; }

# Does what systemd's RemoveIPC does, but only to the files that this node's server has mapped.
delete_shared_memory() {
  local postmaster process
  postmaster=$(head -n 1 "$DATA/postmaster.pid")
  # The statistics of these catalogs outgrow the main shared memory.
  while sql 'SELECT count(*) FROM information_schema.columns' 'SELECT pg_stat_force_next_flush()' \
    "SELECT pg_read_file('/proc/self/maps')" >"$HOST/maps"; do
    for process in "$postmaster" $(pgrep -P "$postmaster"); do cat "/proc/$process/maps" || true; done >>"$HOST/maps"
    grep -oE '/dev/shm/PostgreSQL\.[0-9]+$' "$HOST/maps" | xargs rm -f
  done
}

# PostgreSQL finds its libraries and extensions relative to its program, so a copy gives the node its own installation.
prepare_host() {
  local directory
  mkdir -p "$BIN" "$HOST"/{bin,run,sockets,log/postgresql}
  cp -L "$PG_BIN_DIR"/* "$BIN"
  for directory in $("$PG_BIN_DIR/pg_config" --pkglibdir --sharedir); do
    mkdir -p "$HOST$directory"
    cp -rs "$directory"/* "$HOST$directory"
  done
  ln -s "$(command -v pgbackrest)" "$HOST/bin"
  set_clock_ahead 0
  cc -shared -fPIC -DOFFSET="\"$HOST/clock\"" -o "$HOST/clock.so" "${BASH_SOURCE[0]%/*}/clock.c"
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=clients -keyout "$HOST/clients.key" -out "$HOST/clients.crt"
}

prepare_database() {
  cli tls show >"$ROOT/ca.crt"
  PGPASSWORD=$SUPERUSER_PASSWORD psql -h 127.0.0.1 -U postgres -c "CREATE USER dba SUPERUSER PASSWORD 'dba'"
  sql "CREATE USER app PASSWORD 'app'" 'CREATE DATABASE app OWNER app' \
    "CREATE TABLESPACE volume OWNER app LOCATION '$ROOT/tablespace'"
  app 'CREATE EXTENSION citext; CREATE TABLE written (id bigint PRIMARY KEY); CREATE TABLE stored (id int) TABLESPACE volume'
}
