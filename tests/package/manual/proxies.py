"""Two proxies, and a client of each that logs in before a walk and keeps its session."""
import os
import subprocess
import threading
import time
import uuid

from cluster import output_of, until

HOSTS = ('node2', 'node3')
POOLER_PORT = 6432
TTL_SECONDS, MARGIN_SECONDS = 9, 5
ENVIRONMENT = {**os.environ, 'PGPASSWORD': 'choose-a-password'}


class Session:
    """A psql that stays logged in. After a lost connection, psql does not log in again, so each error is visible."""

    def __init__(self, cluster, host):
        self.arguments = ['psql', '-XAtq', cluster.target(f'10.34.0.{host[-1]}', POOLER_PORT)]
        self.process, self.acknowledged, self.errors, self.longest_pause = None, set(), [], 0.0

    def insert(self):
        if self.process is None or self.process.poll() is not None:
            self.process = subprocess.Popen(
                self.arguments, text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, env=ENVIRONMENT)
        row = uuid.uuid4().hex
        print(f"INSERT INTO visits VALUES ('{row}') RETURNING id;\n\\echo end", file=self.process.stdin, flush=True)
        lines = []
        while (line := self.process.stdout.readline()) not in ('', 'end\n'):
            lines.append(line.strip())
        if not line:
            self.process.wait()
        assert lines == [row], ' '.join(lines)
        self.acknowledged.add(row)

    def announced_version(self):
        return output_of([*self.arguments, '-c', '\\echo :SERVER_VERSION_NAME'], env=ENVIRONMENT)

    def write_until(self, ended):
        """Writes until the event is set and a further row is acknowledged. Notes the errors and the longest pause."""
        self.errors, self.longest_pause, last = [], 0.0, time.monotonic()
        while True:
            is_last = ended.wait(0.1)
            try:
                self.insert()
            except (AssertionError, OSError) as error:
                self.errors.append(str(error))
                continue
            self.longest_pause, last = max(self.longest_pause, time.monotonic() - last), time.monotonic()
            if is_last:
                return


class Proxies:
    def __init__(self, cluster):
        self.cluster = cluster
        self.sessions = [Session(cluster, host) for host in HOSTS]

    def set_up(self):
        """Proxies from an earlier walk stay as they are."""
        registered = self.cluster.run('patroni-raft proxy list -f tsv 2>/dev/null')
        for host in HOSTS:
            if f'10.34.0.{host[-1]}' not in registered:
                self.cluster.run('patroni-raft proxy setup --pgbouncer', host=host)
        until(self.cluster.require_health)
        for session in self.sessions:
            until(session.insert)
        return self

    def await_updates(self):
        """Waits for a run of each timer that has begun after this call."""
        show = 'systemctl show -P {} patroni-raft-proxy-update'
        earlier = {host: self.cluster.run(show.format('InvocationID'), host=host).strip() for host in HOSTS}
        for host, run in earlier.items():
            self.cluster.run(f'until [ "$({show.format("InvocationID")})" != "{run}" ] && '
                             f'[ "$({show.format("ActiveState")})" = inactive ]; do sleep 1; done', host=host)

    def while_writing(self, event):
        ended = threading.Event()
        threads = [threading.Thread(target=session.write_until, args=[ended], daemon=True) for session in self.sessions]
        for thread in threads:
            thread.start()
        event()
        ended.set()
        for thread in threads:
            thread.join(60)
            assert not thread.is_alive(), f'A client still fails: {[session.errors[-1:] for session in self.sessions]}'

    def lose_primary(self):
        output_of(['ip', 'link', 'set', 'node1', 'nomaster'])
        until(lambda: self.cluster.run("patroni-raft list -f tsv | grep 'node[23].*Leader.*running'", host='node2'))

    def survive_leader_changes(self):
        """Begins and ends with node1 as the primary. A walk may have restored data, so only these rows must remain."""
        for session in self.sessions:
            session.acknowledged.clear()
        for candidate in ('node2', 'node1'):
            self.while_writing(lambda candidate=candidate: self.cluster.lead_on(candidate))
            errors = [error for session in self.sessions for error in session.errors]
            assert not errors, f'The switchover to {candidate} gave errors: {errors}'

        try:
            self.while_writing(self.lose_primary)
        finally:
            output_of(['ip', 'link', 'set', 'node1', 'master', 'switch'])
        pause = max(session.longest_pause for session in self.sessions)
        assert pause <= TTL_SECONDS + MARGIN_SECONDS, f'The lost host cost {pause:.1f} s'
        self.cluster.lead_on('node1')
        rows = set(until(lambda: self.cluster.sql('TABLE visits')).split())
        assert all(session.acknowledged <= rows for session in self.sessions), 'Acknowledged rows are lost'
