"""The hosts of docs/production.md, and an application that verifies TLS. Runs in the client's network namespace."""
import json
import os
import shlex
import subprocess
import threading
import time
import urllib.request
import uuid

HOSTS = ('node1', 'node2', 'node3')
WAIT_SECONDS = 180


def until(check):
    """Repeats a check until it raises no error."""
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        try:
            return check()
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def output_of(arguments, **options):
    done = subprocess.run(arguments, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600,
                          check=False, **options)
    assert done.returncode == 0, f'{done.stdout}\n{arguments[-1]} ended with {done.returncode}'
    return done.stdout


class Cluster:
    def __init__(self, directory):
        self.directory = directory

    def run(self, command, host='node1', user='root'):
        """Runs shell commands, and confirms their questions."""
        # A program reads all of its input, so each call gets an answer of its own.
        command = f'patroni-raft() {{ command patroni-raft "$@" <<<y; }}\n{command}'
        remote = f'cd / && sudo -Hu {user} bash -ec {shlex.quote(command)}'
        return output_of(['ssh', '-F', self.directory / 'ssh_config', host, remote], input='y\n')

    def view(self, host='node1'):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f'http://10.34.0.{host[-1]}:8008/cluster', timeout=10) as response:
            return json.load(response)

    def require_health(self):
        """One primary, two streaming standbys, and no condition that is a problem or not checked."""
        for host in HOSTS:
            view = self.view(host)
            assert sorted(member['state'] for member in view['members']) == ['running', 'streaming', 'streaming'], view
            assert 'raft' not in view, view['raft']

    def lead_on(self, host):
        until(self.require_health)
        if not any(member['name'] == host and member['role'] == 'leader' for member in self.view()['members']):
            self.run(f'patroni-raft switchover --make-synchronous --candidate {host} --force')
        until(self.require_health)
        until(self.require_quorum_standbys)

    def require_quorum_standbys(self):
        roles = [member['role'] for member in self.view()['members']]
        assert roles.count('quorum_standby') == 2, roles

    def give_ca_to_client(self):
        staged = self.directory / 'ca.new'
        staged.write_text(self.run('patroni-raft tls show 2>/dev/null'))
        staged.replace(self.directory / 'ca.crt')

    def target(self, host, port):
        return (f'host={host} port={port} user=app connect_timeout=5 keepalives_idle=2 keepalives_interval=1 '
                f'tcp_user_timeout=8000 sslmode=verify-full sslrootcert={self.directory}/ca.crt')

    def sql(self, statement, host='10.34.0.10', port=5432):
        return output_of(['psql', '-XAtq', self.target(host, port), '-c', statement],
                         env={**os.environ, 'PGPASSWORD': 'choose-a-password'})


class Writer(threading.Thread):
    """Inserts a row every half second, on a new connection each time."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.acknowledged, self.errors, self.ended = cluster, set(), [], threading.Event()
        until(lambda: cluster.sql('CREATE TABLE IF NOT EXISTS visits (id text)'))
        self.start()

    def run(self):
        while not self.ended.wait(0.5):
            try:
                self.insert()
            except AssertionError as error:
                self.errors.append(str(error))

    def insert(self):
        row = uuid.uuid4().hex
        self.cluster.sql(f"INSERT INTO visits VALUES ('{row}')")
        self.acknowledged.add(row)

    def finish(self):
        self.ended.set()
        self.join()
        until(self.insert)
        lost = self.acknowledged - set(self.cluster.sql('TABLE visits').split())
        assert not lost, f'{len(lost)} acknowledged rows are lost'
        refused = [error for error in self.errors if 'certificate' in error]
        assert not refused, refused[0]
