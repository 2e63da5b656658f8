"""The walks through the pages. A walk begins with node1 as the primary, and undoes settings that others depend on."""
import applications
from cluster import HOSTS, until
from markdown import DOCS, captured

FILE = '/etc/patroni-raft/main.yml'
UNIT = 'patroni-raft@main'
# needrestart evaluates its configuration as Perl, and skips the units that match a key with the value 0.
IS_EXCLUDED = ('do "/etc/needrestart/conf.d/patroni-raft.conf"; %rc = %{$nrconf{override_rc}}; '
               'exit !grep { $ARGV[0] =~ $_ && !$rc{$_} } keys %rc')


def edit(walk, options):
    walk.do(f'patroni-raft edit-config --force {options}')


def edit_files(walk, script):
    for host in HOSTS:
        walk.do(f"sed -i '{script}' {FILE} && patroni-raft reload main {host} --force", host=host)


def await_setting(walk, name, value):
    for host in HOSTS:
        walk.until(f"psql -XAtc 'SHOW {name}' | grep -x {value}", host=host, user='postgres')


def move_data(walk):
    """Moves the primary's data, and then moves it back for the other pages."""
    walk.lead_on('node2')
    old, new = walk.do('echo /var/lib/postgresql/*/main-ha', host='node2'), '/srv/disk2/main/data'
    incarnation = walk.do(f'head -n 1 {old}/patroni.raft.incarnation', host='node2')
    walk.section("Move a node's data to a new disk", host='node2', replace={'OLD': old})
    walk.settle()
    walk.do(f"psql -XAtc 'SHOW data_directory' | grep -x {new} && grep -x {incarnation} {new}/patroni.raft.incarnation",
            host='node2', user='postgres')
    walk.do(f'systemctl stop {UNIT} && rm -r {old}.moved {old}.agent && mv {new} {old} && mv {new}.agent {old}.agent',
            host='node2')
    walk.do(f"sed -i 's|{new}|{old}|' {FILE} && systemctl start {UNIT}", host='node2')
    walk.settle()


def maintenance(walk):
    for heading in ('Switchover', 'Rolling restart', 'Restart single members', 'Pause the cluster'):
        walk.section(heading, user='postgres')
        walk.settle()
    walk.lead_on('node2')
    walk.section('Schedule a switchover', host='node2', user='postgres')
    walk.do('patroni-raft switchover --candidate node1 --scheduled "$(date -Iseconds -d +15seconds)" --force')
    walk.until('curl -sf http://10.34.0.1:8008/primary')
    walk.settle()
    walk.section('Node maintenance and manual fence')
    for command in ('maintenance off node3', 'fence node3', 'unfence node3'):
        walk.text(f'patroni-raft {command}')
    walk.lead_on('node2')
    walk.text(f'systemctl stop {UNIT}', host='node2')
    walk.do(f'systemctl start {UNIT}', host='node2')
    walk.settle()
    move_data(walk)
    walk.text('patroni-raft stop-cluster')
    for verb in ('stop', 'start --no-block'):
        for host in HOSTS:
            walk.do(f'systemctl {verb} {UNIT}', host=host)
    walk.until("patroni-raft raft status | grep '^Quorum: 3 of 3'")
    walk.text('patroni-raft start-cluster')


def reboots(walk):
    """A container has no updates and cannot reboot, so a restart of the service takes the place of these steps."""
    heading = 'Install security updates and reboot all machines'
    walk.lead_on('node3')
    for block in (0, 1, 2):
        walk.section(heading, block, replace={'--candidate node2': '--candidate node2 --force'})
    walk.section(heading, 3, host='node3', replace={'sudo apt': 'true'})
    walk.section(heading, 4, host='node3', replace={'reboot': f'restart {UNIT}'})
    walk.until("patroni-raft list -f tsv | grep 'node3.*streaming'")
    walk.section(heading, 5)


def kill_primary(walk):
    walk.lead_on('node1')
    walk.do(f'systemctl kill -s KILL {UNIT}; systemctl stop {UNIT}; ip address flush dev eth0 to 10.34.0.10/32')
    walk.until("patroni-raft list -f tsv | grep 'node[23].*Leader.*running'", host='node2')


def troubleshooting(walk):
    readme = DOCS.parent / 'README.md'
    table, story = captured(readme, '+ Cluster'), captured(DOCS / 'failover.md', 'Now: ')
    assert set(captured(readme, 'Now: ')) <= set(story)
    walk.until('patroni-raft list', shown=table)
    walk.section('There is no primary. What do I type first?')
    walk.section('Re-clone a replica')
    kill_primary(walk)
    # The indented lines depend on the standbys' positions.
    walk.until('patroni-raft explain', host='node2', shown=[line for line in story if not line.startswith(' ')])
    walk.section('After a failover', host='node2')
    walk.do(f'systemctl start {UNIT}')


def everyday_changes(walk):
    walk.section('Change a PostgreSQL parameter')
    await_setting(walk, 'work_mem', '16MB')
    walk.section('Example: raise the connection limit', user='postgres')
    await_setting(walk, 'max_connections', 150)
    walk.section('Add an extension')
    await_setting(walk, 'shared_preload_libraries', 'pg_stat_statements,auto_explain')
    walk.settle()
    for command in ('patroni-raft doctor', 'patroni-raft events', f'journalctl -u {UNIT}', 'patroni-raft backup list'):
        walk.text(command)


def tls(walk):
    walk.section('Connect a client')
    walk.text('patroni-raft tls enable --allow-plain')
    walk.section('Turn on TLS in an existing cluster')
    for block in (0, 1):
        walk.section('Replace the CA', block)
        walk.call(lambda running: running.await_proxies())
        walk.call(lambda running: running.cluster.give_ca_to_client())


def secrets(walk):
    walk.section('Check what the nodes have loaded', user='postgres')
    password = walk.text('patroni-raft raft password')
    for section, indent in (('^raft:', ' ' * 2), ('^    replication:', ' ' * 6)):
        edit_files(walk, f'/{section}/a\\{indent}second_password: "{password}"')
    walk.section('Change the superuser, replication or rewind password', user='postgres',
                 replace={'psql': f"printf '%s\\n' '{password}' '{password}' | psql"})
    walk.until("patroni-raft secrets | grep -E 'replication +[|] node1, node2, node3 +[|] A +[|] B +[|] B'")
    walk.call(lambda running: running.await_proxies())
    edit_files(walk, '/second_password:/,/ password:/{/ password:/d; s/second_password/password/}')
    walk.do('patroni-raft restart main node2 --force')


def membership(walk):
    walk.text(f'systemctl disable --now {UNIT}', host='node3')
    walk.text('patroni-raft raft remove node3')
    walk.do(f'rm -r {FILE} /var/lib/patroni-raft/main /var/lib/postgresql/*/main-ha*', host='node3')
    token = walk.text('sudo patroni-raft token --uses 1')
    walk.text('sudo patroni-raft join', host='node3', replace={'join': f'join <<<{token}'})
    walk.settle()

    walk.do(f'systemctl stop {UNIT} && rm -r /var/lib/patroni-raft/main', host='node2')
    walk.until("patroni-raft list -f tsv | grep 'node2.*absent'")
    walk.section('Replace a node', host='node2')
    walk.lead_on('node1')

    for host in ('node3', 'node2'):
        walk.do(f'systemctl stop {UNIT} && rm -r /var/lib/patroni-raft/main /var/lib/postgresql/*/main-ha*', host=host)
    walk.do(f'systemctl stop {UNIT}')
    walk.section('Recover from a lost quorum')
    walk.until('curl -sf http://10.34.0.1:8008/primary')
    token = walk.text('sudo patroni-raft token')
    for host in ('node2', 'node3'):
        walk.text('sudo patroni-raft join', host=host, replace={'join': f'join <<<{token}'})
    walk.settle()
    walk.text('patroni-raft doctor')


def sites(walk):
    for host, site in zip(HOSTS, ('east', 'west', 'north'), strict=True):
        walk.do(f"echo 'site: {site}' >>{FILE} && systemctl reload {UNIT}", host=host)
        walk.until(f'patroni-raft list | grep {site}')
    walk.section('Set up the sites')
    walk.lead_on('node1')
    walk.section('Switch over to any replica')
    edit(walk, '-s preferred_site_delay=1')
    walk.section('Return to a preferred site')
    walk.until('curl -sf http://10.34.0.1:8008/primary')
    edit(walk, '-s preferred_site=null -s preferred_site_delay=null')
    edit_files(walk, '/^site:/d')


def slots(walk):
    walk.section('Permanent physical slots')
    walk.do('createdb shop', user='postgres')
    edit(walk, '-p wal_level=logical')
    walk.do('patroni-raft restart --rolling --pending --drain 1 --force')
    walk.section('Logical slots', 1)
    for host in HOSTS:
        walk.until("psql -XAtc 'TABLE pg_replication_slots' | grep -cE '^(barman|feed)' | grep -x 2",
                   host=host, user='postgres')
    walk.settle()
    edit(walk, '-s slots=null')


def synchronous(walk):
    for heading in ('Synchronous replication', 'Slow crash recovery'):
        walk.section(heading)
    walk.until("patroni-raft list | grep 'Sync Standby'")
    edit(walk, '-s synchronous_mode=quorum')


def failover(walk):
    walk.section('Timings')
    walk.until('patroni-raft edit-config --force -s ttl=9 -s loop_wait=1 -s retry_timeout=3')


def topologies(walk):
    walk.section('Failsafe mode')
    walk.until('curl -sf http://10.34.0.1:8008/failsafe | grep node3')
    edit(walk, '-s failsafe_mode=null')


def configuration(walk):
    walk.section('Configuration', replace={'--validate-config FILE': f'--validate-config {FILE} -i', 'FILE': FILE})


def tuning(walk):
    edit(walk, '-s auto_tune=false')
    walk.do('patroni-raft restart --rolling --pending --drain 1 --force')
    await_setting(walk, 'shared_buffers', '128MB')
    walk.settle()
    walk.section('Turn on tuning in an existing cluster')
    await_setting(walk, 'shared_buffers', '-v 128MB')


def require_reader(cluster, target):
    def as_reader(statement, options=''):
        return cluster.run(f"cd /home/admin && PGPASSWORD=secret psql -XAtc '{statement}' "
                           f"'{target} user=reader dbname=app {options}' 2>&1 || true").strip()

    def reads_on_a_standby():
        assert as_reader('SELECT report.id, pg_is_in_recovery() FROM report, visits LIMIT 1') == '7|t'

    cluster.run('patroni-raft tls show 2>/dev/null >/home/admin/ca.crt')
    cluster.sql('CREATE TABLE report AS SELECT 7 AS id')
    until(reads_on_a_standby)
    assert 'permission denied' in as_reader('DELETE FROM report', 'target_session_attrs=primary')


def connecting(walk):
    walk.section('Which connection string to use')
    walk.section('Multi-host URI')
    walk.section('Drivers')
    walk.section('Virtual IP')
    printed = walk.section('Readers', replace={'sudo -iu': 'yes secret | head -n 2 | sudo -iu'})
    walk.call(lambda running: require_reader(running.cluster, printed.splitlines()[-1]))


def frameworks(walk):
    def lose_primary():
        kill_primary(walk)
        walk.do(f'systemctl start {UNIT}')

    walk.call(lambda running: applications.survive(running.cluster, lose_primary))


def exporter(walk):
    heading, metrics = 'How do I monitor PostgreSQL itself?', 'curl -s http://localhost:9187/metrics'
    walk.section(heading, 0)
    for host in HOSTS:
        walk.section(heading, 1, host=host)
        walk.until(f"{metrics} | grep -x 'pg_up 1'", host=host)
        walk.section(heading, 2, host=host)
        walk.do(f"{metrics} | grep '^pg_stat_database_xact_commit.*\"app\"'", host=host)
        walk.do("psql -h /run/postgresql app -c 'TABLE visits' 2>&1 | grep 'permission denied'", host=host,
                user='prometheus')
        walk.do('systemctl stop prometheus-postgres-exporter', host=host)


def staging(walk):
    """The copy shares a host with the original, so it needs other ports."""
    ports = {'--from-cluster main': '--from-cluster main --port 5442 --api-port 8018 --raft-port 7018'}
    for edition in ('first', 'refreshed'):
        walk.do(f"psql app -c 'CREATE TABLE {edition} ()' && patroni-raft backup now", user='postgres')
        walk.section('Make a copy for a test', host='node3', replace=ports)
        walk.do(f"psql -p 5442 app -c 'DROP TABLE {edition}'", host='node3', user='postgres')
        walk.section('Delete or refresh a copy', host='node3')
        walk.do("! find /etc /var/lib/patroni-raft /var/lib/postgresql -name '*staging*' | grep .", host='node3')
        walk.do(f"psql app -c 'DROP TABLE {edition}'", user='postgres')


def upgrades(walk):
    walk.section('Upgrade the agent', replace={
        'apt update\napt upgrade': 'apt install --reinstall -y ~admin/patroni-raft_new_amd64.deb'})
    walk.section('Restart one agent')
    walk.lead_on('node1')
    version = walk.do("psql -XAtc 'SHOW server_version' | cut -d' ' -f1", user='postgres')
    walk.section('PostgreSQL minor upgrade', replace={'15.19': version})


def drop_unknown_column_options(walk, version):
    """PostgreSQL 17.12 gives every column an option that 18.6, Debian's latest, cannot restore."""
    if 'cannot restore the column options' in walk.do(f'patroni-raft upgrade --to {version} --check 2>&1 || true'):
        for database in ('app', 'postgres'):
            walk.do(f"psql {database} -c 'UPDATE pg_attribute SET attoptions = NULL WHERE attrelid >= 16384'",
                    user='postgres')


def major_upgrade(walk):
    """The hosts have the next version, and a pgBackRest for it."""
    heading, version = 'PostgreSQL major upgrade', walk.do('ls /usr/lib/postgresql | sort -n | tail -n 1')
    drop_unknown_column_options(walk, version)
    for block in (0, 1):
        walk.section(heading, block, replace={'--to 17': f'--to {version}'})
    walk.until("patroni-raft backup list -f json | tr -d ' \\n' | grep '\"is_current\":true'")
    walk.section(heading, 3)
    await_setting(walk, 'server_version_num', f'{version}....')
    walk.call(lambda running: running.require_version(version))


def wal_archive(walk):
    walk.section('Check the archive')
    walk.do('chmod 0 /mnt/backups/archive')
    switch = "psql -c \"SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()\""
    walk.do(f'{switch} && {switch}', user='postgres')
    walk.until("patroni-raft list | grep -F '[archive.failing]'")
    walk.section('Repair archiving')
    walk.section('Discard unarchived WAL')
    walk.until('patroni-raft archive | grep ^gap')
    walk.section('Close a gap', 0, replace={'archive': 'archive || true'})
    walk.do('chmod 750 /mnt/backups/archive')
    walk.until('patroni-raft backup now --full')
    walk.settle()
    walk.section('Close a gap', 1)
    walk.section('Fail over while the archive hangs', replace={'NAME': 'node2'})


def backup(walk):
    walk.do('patroni-raft backup now')
    for heading in ('Take and verify backups', 'See to which times you can recover', 'Set the retention',
                    'Let the old backups expire'):
        walk.section(heading)
    list_full = 'ls /mnt/backups/backup/main | grep F$'
    walk.do('patroni-raft backup now --full')
    newest = walk.do(f'{list_full} | tail -n 1')
    walk.section('The repository is full', 0)
    walk.do(f'test "$({list_full})" = {newest}')
    walk.do('patroni-raft backup now --full')
    walk.section('The repository is full', 1, replace={'LABEL': newest})
    walk.do(f'test ! -e /mnt/backups/backup/main/{newest}')
    walk.section('The repository is full', 2)
    walk.section('Turn backups off')
    walk.do('rm -r /mnt/backups/*')
    walk.section('Set up backups')


def restore_table(walk):
    heading = 'Get one table back'
    walk.do("psql app -c 'CREATE TABLE dropped AS SELECT 7 AS id'", user='postgres')
    target = walk.do("psql -XAtc 'SELECT now()'", user='postgres')
    walk.do("psql app -c 'DROP TABLE dropped'", user='postgres')
    walk.section(heading, 0, user='postgres', replace={"2027-01-02 14:04:59+01'": f"{target}' >~/restore.out"})
    socket = walk.do("grep -oP 'psql -h \\K\\S+' ~/restore.out", user='postgres')
    walk.section(heading, 1, user='postgres', replace={'SOCKET_DIR': socket, 'orders': 'dropped'})
    walk.section(heading, 2, user='postgres')
    walk.do(f"psql -XAt app -c 'TABLE dropped' -c 'DROP TABLE dropped' | grep -x 7 && ! ls {socket}/.s.PGSQL.*",
            user='postgres')


def point_in_time_recovery(walk):
    # The restore discards the commits after its target, so the client pauses.
    walk.call(lambda running: running.writer.finish())
    target = walk.do("psql -XAtc 'SELECT now()'", user='postgres')
    walk.do("psql app -c 'DROP TABLE visits'", user='postgres')
    walk.section('Restore to a point in time', 0, user='postgres', replace={'2026-12-23 21:10:00+00': target})
    walk.section('Restore to a point in time', 1, user='postgres')
    previous = walk.do('echo /var/lib/postgresql/*/main-ha.before-restore-*')
    programs = walk.do('echo /usr/lib/postgresql/$(cat /var/lib/postgresql/*/main-ha/PG_VERSION)/bin')
    walk.section('Restore to a point in time', 2, user='postgres', replace={
        '/usr/lib/postgresql/15/bin': programs,
        '/var/lib/postgresql/15/main-ha.before-restore-20261223213412': previous})
    walk.do(f"psql -p 5499 app -c 'TABLE orders' && {programs}/pg_ctl stop -D {previous}", user='postgres')


def await_proxy(walk):
    for port in (5000, 5001, 6432):
        walk.call(lambda running, port=port: until(lambda: running.cluster.sql('TABLE orders', '10.34.0.3', port)))


def share_stock_units(walk):
    """Arranges the proxy on node3 as version 0.5.0 did."""
    drop_ins = {
        'haproxy': 'Environment="CONFIG=/etc/haproxy/haproxy.cfg -f /etc/haproxy/patroni-raft"',
        'pgbouncer': 'ExecStart=\nExecStart=pgbouncer /etc/pgbouncer/patroni-raft/pgbouncer.ini',
    }
    walk.do('systemctl disable --now patroni-raft-proxy-update.timer', host='node3')
    for name, settings in drop_ins.items():
        walk.do(f'systemctl disable --now patroni-raft-{name} && cd /etc/systemd/system && mkdir -p {name}.service.d\n'
                f"rm patroni-raft-{name}.service && echo '[Service]\n{settings}' >{name}.service.d/patroni-raft.conf\n"
                f'systemctl daemon-reload && systemctl start {name}', host='node3')


def fail_reload(walk):
    """An update whose reload fails must not register the proxy, which would create the dropped schema again."""
    files, drop_ins = '/etc/haproxy/patroni-raft', '/run/systemd/system/patroni-raft-haproxy.service.d'
    walk.do(f"mkdir {drop_ins} && echo '[Service]\nExecReload=\nExecReload=false' >{drop_ins}/fail.conf\n"
            f'systemctl daemon-reload && rm {files}/main.lua {files}/.loaded', host='node3')
    walk.do("psql -c 'DROP SCHEMA patroni_raft CASCADE'", host='node2', user='postgres')
    walk.until("patroni-raft proxy update 2>&1 | grep 'Restored the former'", host='node3')
    walk.do("psql -XAtc \"SELECT to_regnamespace('patroni_raft') IS NULL\" | grep -x t", host='node2', user='postgres')
    walk.do(f'rm -r {drop_ins} && systemctl daemon-reload', host='node3')


def proxy(walk):
    # Debian starts both services when it installs them. RHEL's haproxy.cfg has an example on port 5000.
    stock = '/etc/haproxy/haproxy.cfg'
    servers = ''.join(f'server s{port} 127.0.0.1:{port}\n' for port in (4331, 5001, 5002, 5003, 5004))
    walk.do(f"cp {stock} {stock}.debian && echo 'listen example\nbind *:5000\n{servers}' >>{stock}", host='node3')
    walk.do('systemctl start haproxy pgbouncer', host='node3')
    # A minimal host has no system CAs.
    walk.do('rm -f /etc/ssl/certs/ca-certificates.crt', host='node3')
    token = walk.text('sudo patroni-raft token')
    # These settings let PgBouncer start and answer, but reject every login.
    local = '/etc/pgbouncer/patroni-raft/local.ini'
    walk.do(f"mkdir -p $(dirname {local}) && echo 'auth_type = hba\nauth_hba_file = /dev/null' >{local}", host='node3')
    walk.do(f"patroni-raft proxy setup {token} --pgbouncer 2>&1 | grep 'login through PgBouncer fails'", host='node3')
    walk.do("patroni-raft dsn --driver libpq --pooled 2>&1 | grep 'no proxy with PgBouncer'")
    walk.do(f'rm {local}', host='node3')
    walk.section('Set up a proxy', host='node3',
                 replace={'--pgbouncer': f'- --pgbouncer <<<{token}', './patroni-raft_*_amd64.deb': ''})
    walk.do(f'! systemctl is-active haproxy pgbouncer && mv {stock}.debian {stock}', host='node3')
    await_proxy(walk)
    walk.lead_on('node2')
    walk.do('patroni-raft events | grep 10.34.0.3:6432')
    walk.until("patroni-raft proxy list | grep '10.34.0.3.*6432.*works'")
    walk.do('patroni-raft dsn --driver libpq | grep -v -e port=6432 -e port=5000')
    walk.do('patroni-raft dsn --driver libpq --pooled | grep "host=10.34.0.3 port=6432"')
    walk.section('Find the client of a session')

    workers = walk.do('pgrep -x haproxy | xargs', host='node3')
    walk.section('Update a proxy', host='node3')
    walk.do(f'[ "$(pgrep -x haproxy | xargs)" = "{workers}" ]', host='node3')
    walk.call(lambda running: running.cluster.sql('DELETE FROM orders WHERE false', '10.34.0.3', 6432))

    # The timer restores the function and a file. It leaves a stopped service alone.
    walk.do('systemctl stop patroni-raft-pgbouncer', host='node3')
    fail_reload(walk)
    walk.until("psql -c \"SELECT patroni_raft.pooler_login('')\"", host='node2', user='postgres')
    walk.do('systemctl start patroni-raft-proxy-update && ls /etc/haproxy/patroni-raft/main.lua', host='node3')
    walk.do('! systemctl is-active patroni-raft-pgbouncer', host='node3')
    for unit in ('patroni-raft-haproxy', 'patroni-raft-pgbouncer', UNIT):
        walk.do(f"systemctl cat {unit} >/dev/null && perl -e '{IS_EXCLUDED}' {unit}.service", host='node3')
    walk.section('Restart after a package update', host='node3')

    share_stock_units(walk)
    walk.do('patroni-raft proxy setup --replica-fallback primary && systemctl is-active haproxy', host='node3')
    await_proxy(walk)
    walk.text('patroni-raft proxy setup --own-units', host='node3')
    walk.do('! systemctl is-active haproxy pgbouncer', host='node3')
    await_proxy(walk)

    walk.section('Remove a proxy', 0, replace={'10.0.0.20': '10.34.0.3'})
    walk.section('Remove a proxy', 1, host='node3')


# The page of each walk, in the order of a run. The walk of backups shows a recovery window with one period, and an
# accepted restore adds a second period, so the backups come first.
PAGES = {
    proxy: 'proxy.md', maintenance: 'maintenance.md', reboots: 'maintenance.md', troubleshooting: 'troubleshooting.md',
    tls: 'tls.md', configuration: 'configuration.md', membership: 'membership.md', everyday_changes: 'settings.md',
    secrets: 'security.md', sites: 'topologies.md', slots: 'settings.md', synchronous: 'failover.md',
    backup: 'backup.md', failover: 'failover.md', upgrades: 'upgrades.md', topologies: 'topologies.md',
    connecting: 'connecting.md', restore_table: 'restore.md', point_in_time_recovery: 'restore.md',
    frameworks: 'connecting.md', exporter: 'monitoring.md', staging: 'restore.md',
    tuning: 'settings.md', wal_archive: 'backup.md', major_upgrade: 'upgrades.md',
}
WALKS = {steps.__name__.replace('_', '-'): steps for steps in PAGES}
