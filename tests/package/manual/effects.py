"""The effects that commands must have. A walk checks them for every command that matches, whatever its output says.

A check is a generator. It looks at the cluster, yields while the command runs, and then asserts the effect.
"""
import contextlib
import json
import re
import shlex

from cluster import HOSTS, until

CHECKS = []
BACKUPS = '/mnt/backups/backup/main'


def effect(pattern):
    def register(check):
        CHECKS.append((pattern, contextlib.contextmanager(check)))
    return register


@contextlib.contextmanager
def checked(cluster, command):
    with contextlib.ExitStack() as stack:
        for pattern, check in CHECKS:
            for match in re.finditer(f'patroni-raft {pattern}', command.strip()):
                stack.enter_context(check(cluster, *match.groups()))
        yield


def eventually(describe, expected):
    def compare():
        found = describe()
        assert found == expected, f'The command had no effect: expected {expected!r}, and found {found!r}'
    until(compare)


def succeeds(cluster, command, host='node1', user='root'):
    return cluster.run(f'if {command} >/dev/null 2>&1; then echo yes; fi', host=host, user=user).strip() == 'yes'


def query(cluster, host, statement):
    return cluster.run(f'psql -XAtc {shlex.quote(statement)}', host=host, user='postgres').strip()


def started_at(cluster, host):
    return query(cluster, host, 'SELECT pg_postmaster_start_time()')


def is_running(cluster, host):
    return succeeds(cluster, 'pgrep -x postgres', host)


@effect(r'(?:switchover|failover)(?![^\n#]*--(?:check|scheduled))[^\n#]*--candidate (node\d)')
def candidate_is_primary(cluster, candidate):
    yield
    eventually(lambda: query(cluster, candidate, 'SELECT pg_is_in_recovery()'), 'f')


@effect(r'flush main switchover')
def switchover_is_unscheduled(cluster):
    assert 'scheduled_switchover' in cluster.view()
    yield
    eventually(lambda: cluster.view().get('scheduled_switchover'), None)


@effect(r'restart (?:main )?(node\d|--rolling)(?![^\n]*--(?:check|pending|pg-version))')
def servers_have_restarted(cluster, target):
    before = {host: started_at(cluster, host) for host in HOSTS if target in (host, '--rolling')}
    yield
    eventually(lambda: [host for host, time in before.items() if started_at(cluster, host) == time], [])


@effect(r'restart [^\n]*--pending')
def no_restart_is_pending(cluster):
    yield
    for host in HOSTS:
        eventually(lambda host=host: query(cluster, host, 'SELECT name FROM pg_settings WHERE pending_restart'), '')


@effect(r'(pause|resume) [^\n]*\Z')
def pause_has_changed(cluster, verb):
    yield
    eventually(lambda: cluster.view().get('pause', False), verb == 'pause')


@effect(r'maintenance (on|off) (node\d)')
def health_check_has_changed(cluster, mode, host):
    yield
    eventually(lambda: succeeds(cluster, 'curl -sf http://localhost:8008/replica', host), mode == 'off')


@effect(r'(fence|unfence) (node\d)')
def fence_has_changed(cluster, verb, host):
    yield
    eventually(lambda: is_running(cluster, host), verb == 'unfence')


@effect(r'(stop|start)-cluster')
def cluster_has_stopped_or_started(cluster, verb):
    yield
    eventually(lambda: [is_running(cluster, host) for host in HOSTS], [verb == 'start'] * len(HOSTS))


@effect(r'reinit main (node\d)')
def data_is_replaced(cluster, host):
    leftover = f"{query(cluster, host, 'SHOW data_directory')}/leftover"
    cluster.run(f'touch {leftover}', host=host, user='postgres')
    yield
    eventually(lambda: succeeds(cluster, f'test -e {leftover}', host), False)


@effect(r'raft remove (node\d)')
def member_is_removed(cluster, host):
    yield
    eventually(lambda: any(member['name'] == host for member in cluster.view()['members']), False)


@effect(r'tls enable --(require|allow-plain)')
def plain_logins_have_changed(cluster, option):
    yield
    login = "PGPASSWORD=choose-a-password psql -c '' 'host=10.34.0.10 user=app sslmode=disable'"
    eventually(lambda: succeeds(cluster, login), option == 'allow-plain')


@effect(r'tls rotate-ca --finish')
def servers_have_another_issuer(cluster):
    def issuer(host):
        return cluster.run(f'openssl s_client -starttls postgres -connect 10.34.0.{host[-1]}:5432 </dev/null 2>&1 '
                           '| openssl x509 -noout -ext authorityKeyIdentifier | grep -E "([0-9A-F]{2}:){8}"')

    before = {issuer(host) for host in HOSTS}
    yield
    eventually(lambda: before & {issuer(host) for host in HOSTS}, set())


@effect(r'edit-config ([^\n#]*)')
def settings_are_stored(cluster, arguments):
    """Compares the single values. The walks check what the important ones do to the servers."""
    yield
    words = shlex.split(arguments)
    for option, assignment in zip(words, words[1:]):
        path, _, value = assignment.partition('=')
        if option in ('-s', '--set', '-p', '--pg') and not value.startswith('{'):
            keys = ['postgresql', 'parameters', path] if option in ('-p', '--pg') else path.split('.')
            eventually(lambda keys=keys: stored_setting(cluster, keys), {'on': 'true'}.get(value, value))


def stored_setting(cluster, keys):
    # An anonymous reader gets masks in place of commands.
    password = r"$(sed -n '/^restapi:/,/^raft:/s/^ *password: //p' /etc/patroni-raft/main.yml | tr -d \"\')"
    found = json.loads(cluster.run(f'curl -sfk -u "admin:{password}" https://localhost:8008/config'
                                   ' || curl -sf http://localhost:8008/config'))
    for key in keys:
        found = (found or {}).get(key)
    return {'on': 'true'}.get(found, found) if isinstance(found, str) else json.dumps(found)


@effect(r'backup (?:now|setup)')
def repository_has_a_new_backup(cluster):
    def labels():
        return set(cluster.run(f'ls {BACKUPS}/*/backup.manifest 2>/dev/null || true').split())

    before = labels()
    yield
    eventually(lambda: bool(labels() - before), True)


@effect(r'proxy remove (\S+)')
def proxy_is_unregistered(cluster, address):
    yield
    eventually(lambda: address in cluster.run('patroni-raft proxy list -f tsv 2>/dev/null'), False)
