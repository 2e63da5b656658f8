"""Switches over with PostgreSQL and PgBouncer alone. Nothing is checked or recorded."""
import signal
import time
from pathlib import Path

from client import Session
from hosts import BIN_DIR, Cluster, Host, wait
from proxies import PlainProxy

POLL_SECONDS = 0.005
SETTINGS = """
    synchronous_standby_names = 'ANY 1 (*)'
    restore_command = ''
    primary_slot_name = ''
    wal_keep_size = 2GB
"""


class BareCluster:
    """Takes over the data, the parameters and the certificates of a cluster."""

    def __init__(self, cluster: Cluster, proxy: PlainProxy) -> None:
        self.hosts, self.proxy, self.primary = cluster.hosts, proxy, cluster.healthy()
        self.passwords, self.settings = self.primary.passwords(), SETTINGS
        self.primary.command("stop-cluster", "--force")
        for host in self.hosts:
            host.stop()
        for host in self.hosts:
            self.start(host)
        self.console = Session(f"{proxy.client} dbname=pgbouncer target_session_attrs=any")
        self.point_proxy()

    def login(self, user: str, host: Host) -> str:
        return (f"host={host.address} user={user} password={self.passwords[user]} dbname=postgres "
                f"sslmode=verify-full sslrootcert={Path('ca.crt').absolute()}")

    def upstream_of(self, host: Host) -> str:
        return f"{self.login('replicator', self.primary)} application_name={host.name}"

    def start(self, host: Host) -> None:
        upstream = f"primary_conninfo = '{self.upstream_of(host)}'\n"
        (host.data / "postgresql.auto.conf").write_text(self.settings + upstream)
        if host is not self.primary:
            (host.data / "standby.signal").touch()
        host.agent = host.launch(f"{BIN_DIR}/postgres", "-D", host.data)

    def stop_archiving(self) -> None:
        """A shutdown then waits for no archive, and no archiver competes with the promotion."""
        self.settings += "archive_command = '/bin/true'\n"
        for host in self.hosts:
            host.sql("ALTER SYSTEM SET archive_command = '/bin/true'")
            host.sql("SELECT pg_reload_conf()")

    def point_proxy(self) -> None:
        self.proxy.point_at(self.primary.address, 5432)
        self.console.run("RELOAD")

    def settle(self) -> Host:
        """Waits until both standbys have caught up, and returns the primary."""
        def has_caught_up() -> bool:
            try:
                return self.primary.sql("SELECT count(*) FROM pg_stat_replication "
                                        "WHERE pg_current_wal_lsn() - replay_lsn < 1000000") == "2"
            except (RuntimeError, OSError, IndexError):
                return False

        wait("the standbys", has_caught_up)
        return self.primary

    def switch_over(self, former: Host) -> None:
        index = self.hosts.index(former)
        self.primary, other = self.hosts[(index + 1) % 3], self.hosts[(index + 2) % 3]
        candidate, standby = (Session(self.login("postgres", host)) for host in (self.primary, other))
        former.sql("CHECKPOINT")

        self.console.run("PAUSE")
        former.agent.send_signal(signal.SIGINT)
        former.agent.wait()
        candidate.run("SELECT pg_promote(false)")
        while candidate.run("SELECT pg_is_in_recovery()") == "t":
            time.sleep(POLL_SECONDS)
        standby.run(f"ALTER SYSTEM SET primary_conninfo = '{self.upstream_of(other)}'")
        standby.run("SELECT pg_reload_conf()")
        self.point_proxy()
        self.console.run("RESUME")
        self.start(former)
