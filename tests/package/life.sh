# shellcheck shell=bash disable=SC2154,SC2317,SC2329
# Sourced by run: the life of a tuned Debian server, from its adoption to the removal of the old cluster after a major upgrade.

# as_root_on HOST: runs the script on standard input.
# shellcheck disable=SC2016 # The remote shell reads the script.
as_root_on() { as_client ssh -F "$dir/ssh_config" "$1" 'cd / && sudo bash -eu -c "$(cat)"'; }
sql() { as_client ssh -F "$dir/ssh_config" "$1" "cd / && sudo -u postgres /usr/lib/postgresql/$postgres/bin/psql -XAtq -v ON_ERROR_STOP=1 shop" <<<"$2"; }
answers() { as_client curl -q --noproxy '*' -sf -m 5 -o /dev/null "http://$(address "$1"):8008/$2"; }
primary_among() { local name; for name; do ! answers "$name" primary || { echo "$name"; return; }; done; return 1; }
started_at() { sql "$1" 'SELECT pg_postmaster_start_time()'; }

# The application's view of a server. It does not depend on the product's own inventory.
inventory_of() {
  sql "$1" "SELECT name, current_setting(name) FROM unnest('{search_path,statement_timeout,default_transaction_isolation,app.tenant,work_mem,
      shared_preload_libraries,random_page_cost,ssl}'::text[]) name;
    SELECT name, reset_val FROM pg_settings WHERE name IN ('archive_command', 'tcp_keepalives_idle') ORDER BY 1;
    SELECT address, auth_method, options::text LIKE '%hunter2%' FROM pg_hba_file_rules WHERE user_name = '{staff}';
    SELECT extname FROM pg_extension ORDER BY 1;
    SELECT pubname, tablename FROM pg_publication_tables;
    SELECT spcname, pg_tablespace_location(oid) FROM pg_tablespace ORDER BY 1"
}

has_rows() {
  local query='SELECT count(*), sum(id) FROM orders WHERE id > 0'
  [ "$(sql "$1" "$query; SET enable_seqscan = off; $query" | uniq)" = "$rows|$((rows * (rows + 1) / 2))" ]
}
add_rows() { sql "$(primary_among "$@")" "INSERT INTO orders SELECT generate_series($rows - 999, $rows) ON CONFLICT DO NOTHING"; }
has_no_differences() {
  on "$1" 'sudo patroni-raft doctor' >"$dir/doctor"
  # The adopted server keeps its cluster_name until its first restart.
  ! grep -E '^warning +failover-settings .*compared with|postgres-unit .*can stop|^warning +client-programs' "$dir/doctor" | grep -v cluster_name
}

# are_intact MAJOR HOST...: writes more rows, and checks the version, the rows, the inventory and the indexes on each host.
are_intact() {
  local major=$1 name; shift
  rows=$((rows + 1000))
  until_holds add_rows "$@" || return
  for name; do
    echo "checking $name"
    until_holds has_rows "$name" && [[ $(sql "$name" 'SHOW server_version') == "$major".* ]] || return
    inventory_of "$name" | diff "$dir/inventory" - || return
    on "$name" "cd / && sudo -u postgres /usr/lib/postgresql/$major/bin/pg_amcheck --heapallindexed shop" || return
    on "$name" "sudo -iu postgres pg_dump --schema-only shop | grep 'Dumped by pg_dump version $major'" || return
  done
  has_no_differences "$1"
}

tune_server() {
  local name
  for name in "${hosts[@]}"; do
    as_client scp -q -F "$dir/ssh_config" "$new" "$name:new.deb" &&
      on "$name" 'sudo dpkg -i new.deb && sudo install -d -o postgres -g postgres -m 700 /srv/fast' || return
  done
  as_root_on node1 <<END || return
cd /etc/postgresql/$postgres/main
install -d -o postgres -g postgres conf.d
echo "include_dir = 'conf.d'" >>postgresql.conf
printf '%s\n' "search_path = 'sales, public'" 'statement_timeout = 10min' "default_transaction_isolation = 'repeatable read'" 'app.tenant = acme' \
  'work_mem = 7MB' 'tcp_keepalives_idle = 77' "archive_command = 'true'" 'shared_preload_libraries = pg_stat_statements' \
  "listen_addresses = '*'" 'wal_log_hints = on' >conf.d/tuning.conf
echo 'host all staff 192.0.2.0/24 ldap ldapserver=127.0.0.1 ldapbasedn=o ldapbindpasswd=hunter2' >>pg_hba.conf
sudo -u postgres psql -c 'CREATE DATABASE shop' -c 'ALTER SYSTEM SET random_page_cost = 1.5' -c "ALTER ROLE postgres PASSWORD 'theirs'"
systemctl restart postgresql@$postgres-main
END
  rows=20000
  sql node1 "CREATE EXTENSION amcheck; CREATE EXTENSION pg_stat_statements; CREATE SCHEMA sales; CREATE TABLESPACE fast LOCATION '/srv/fast';
    CREATE TABLE orders (id int PRIMARY KEY) TABLESPACE fast; INSERT INTO orders SELECT generate_series(1, $rows);
    CREATE PUBLICATION feed FOR TABLE orders" && inventory_of node1 >"$dir/inventory"
}

adopt_server() {
  first_start=$(started_at node1)
  # The longer lease keeps a busy test machine from failing over by itself.
  on node1 'sudo patroni-raft init main --adopt && sudo patroni-raft edit-config --force -q -s ttl=30' 2>&1 | tee "$dir/adoption" &&
    ! grep 'After the adoption' "$dir/adoption" && are_intact "$postgres" node1
}

join_two_nodes() {
  local command
  command="$(grep 'sudo patroni-raft join' "$dir/adoption") <<<$(grep -o 'join1_.*' "$dir/adoption")" &&
    on node2 "$command" && on node3 "$command" && are_intact "$postgres" "${hosts[@]}"
}

# dpkg-reconfigure runs the scripts of a package update, which stop and start the package's units.
update_packages() {
  local name
  for name in "${hosts[@]}"; do on "$name" "sudo dpkg-reconfigure -f noninteractive postgresql-$postgres && sudo systemctl restart postgresql" || return; done
  [ "$(started_at node1)" = "$first_start" ] && are_intact "$postgres" "${hosts[@]}"
}

fail_over() {
  on node1 'sudo systemctl kill --kill-who=main -s STOP patroni-raft@main' && until_holds primary_among node2 node3 &&
    on node1 "sudo systemctl start postgresql@$postgres-main" && ! started_at node1 &&
    on node1 'sudo systemctl kill --kill-who=main -s CONT patroni-raft@main' && until_holds hosts_are_healthy && are_intact "$postgres" "${hosts[@]}" || return
  # The upgrade is to run on the node with Debian's configuration.
  on node1 'sudo patroni-raft switchover --candidate node1 --force' && until_holds hosts_are_healthy
}

# As Debian's package does, this also creates and starts an empty cluster.
install_next_version() {
  local name
  for name in "${hosts[@]}"; do
    on "$name" "sudo ln -s ${next_programs%/bin} /usr/lib/postgresql/$next && sudo pg_createcluster --start $next main -- --no-sync" || return
  done
}

upgrade_cluster() {
  local reserve=$1; shift
  until_holds hosts_are_healthy && rows_of_reserve=$rows &&
    on node1 "sudo patroni-raft upgrade --to $next --reserve $reserve --force" && are_intact "$next" "$@"
}

roll_back() {
  on node1 'sudo patroni-raft upgrade rollback --force' && rows=$rows_of_reserve && until_holds has_rows node3 &&
    until_holds hosts_are_healthy && finish_upgrade "$postgres"
}

finish_upgrade() { on node1 'sudo patroni-raft upgrade finish --force' && are_intact "$1" "${hosts[@]}"; }

# A purge of the old package does the same for each cluster that it finds.
drop_old_clusters() {
  local name
  for name in "${hosts[@]}"; do
    on "$name" "[ ! -e /etc/postgresql/$postgres/main/postgresql.conf ] || sudo pg_dropcluster --stop $postgres main" || return
  done
  are_intact "$next" "${hosts[@]}"
}

# A second server, with a unit like that of an RPM.
restarting_unit_is_retired() {
  local programs=/usr/lib/postgresql/$postgres/bin
  as_root_on node2 <<END || return
install -d -o postgres -g postgres /srv/ledger
sudo -u postgres $programs/initdb -N -k /srv/ledger/data
printf '%s\n' '[Service]' Type=notify User=postgres Environment=PGDATA=/srv/ledger/data 'ExecStart=$programs/postgres -p 5544' \
  KillMode=mixed KillSignal=SIGINT Restart=on-failure >/etc/systemd/system/ledger.service
systemctl start ledger
patroni-raft init ledger --adopt --port 5544 --api-port 8044 --raft-port 7044 --address 127.0.0.1
systemctl kill --kill-who=main -s STOP patroni-raft@ledger
END
  until_holds on node2 'systemctl show ledger | grep -Ex "ActiveState=(failed|inactive)|NRestarts=[1-9].*"' &&
    on node2 "sudo systemctl start ledger && ! systemctl is-active ledger && ! $programs/pg_isready -p 5544"
}

doctor_names_the_unit() {
  as_root_on node2 <<END || return
systemctl kill --kill-who=main -s CONT patroni-raft@ledger
rm -rf /etc/systemd/system/ledger.service.d
printf '%s\n' '[Install]' WantedBy=multi-user.target >>/etc/systemd/system/ledger.service
systemctl enable ledger
END
  until_holds on node2 'sudo patroni-raft doctor -c /etc/patroni-raft/ledger.yml | grep -E "^failed +postgres-unit .*ledger.service"'
}

prepare_life() {
  next=$((postgres == 15 ? 17 : 18))
  next_programs=$("$root/packaging/test-postgres" "$next" "$dir/next") && boot_hosts --bind-ro="$dir/next" && tune_server
}

# Each stage needs the stages before it.
stage() {
  local before=$failed name
  held "$@"
  [ "$failed" != "$before" ] || return 0
  for name in "${hosts[@]}"; do on "$name" 'sudo journalctl -q -o cat -n 10 -u "patroni-raft@*"'; done
  return 1
}

test_life() {
  local started=$SECONDS
  stage 'a tuned Debian server has data' prepare_life || { stop_hosts; return; }
  stage 'the adoption keeps its settings' adopt_server &&
    stage 'two nodes join, and get its settings' join_two_nodes &&
    stage 'a package update does not stop the primary' update_packages &&
    stage 'a hung agent causes a failover, and the old unit does not start the fenced server' fail_over &&
    stage 'the next major version is installed' install_next_version &&
    stage 'the major upgrade keeps rows, indexes and settings' upgrade_cluster node3 node1 node2 &&
    stage 'the rollback keeps them' roll_back &&
    stage 'the second upgrade keeps them' upgrade_cluster node2 node1 node3 &&
    stage 'upgrade finish keeps them' finish_upgrade "$next" &&
    stage 'dropping the old cluster keeps them' drop_old_clusters
  stage 'a unit with Restart=on-failure does not restart a fenced server' restarting_unit_is_retired &&
    stage 'doctor names a unit that can start the server' doctor_names_the_unit
  echo "note    the life of a server: $((SECONDS - started)) s"
  stop_hosts
}
