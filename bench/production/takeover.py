"""Hands a cluster over to Patroni and etcd, with the same data, certificates, parameters and archive."""
import json
import ssl
import time
from pathlib import Path
from typing import Any

from hosts import BIN_DIR, Cluster, Host, run, wait

PARAMETERS = """
    SELECT json_object_agg(name, setting) FROM pg_file_settings
    WHERE applied AND name ~ '^(ssl|archive_|shared_|log_|max_wal_size|max_parallel|effective_|unix_socket)|work_mem'
"""
# The lowest values that Patroni accepts.
FASTEST = {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}


def configuration(host: Host, hosts: list[Host]) -> dict[str, Any]:
    parameters = json.loads(host.sql(PARAMETERS))
    passwords = host.passwords()
    roots = str(Path("ca.crt").absolute())
    roles = {"superuser": "postgres", "replication": "replicator", "rewind": "rewind_user"}
    return {
        "scope": "main",
        "name": host.name,
        "etcd3": {"hosts": [f"{other.address}:2379" for other in (host, *hosts)]},
        "restapi": {"listen": f"{host.address}:8008", "connect_address": f"{host.address}:8008",
                    "certfile": parameters["ssl_cert_file"], "cafile": roots},
        "ctl": {"cacert": roots},
        "bootstrap": {"dcs": {"synchronous_mode": "quorum", "postgresql": {"use_pg_rewind": True}}},
        "postgresql": {
            "listen": "0.0.0.0:5432", "connect_address": f"{host.address}:5432", "data_dir": str(host.data),
            "bin_dir": BIN_DIR, "pgpass": str(host.disk / "pgpass"), "parameters": parameters,
            "recovery_conf": {"restore_command": parameters["archive_command"].replace("-push", "-get %f")},
            "authentication": {
                role: {"username": user, "password": passwords[user], "sslmode": "verify-full", "sslrootcert": roots}
                for role, user in roles.items()},
        },
    }


class Patroni:
    def __init__(self, cluster: Cluster, program: str) -> None:
        self.cluster, self.program = cluster, program
        self.title, self.loop_wait = "Patroni", 10
        primary = cluster.healthy()
        for host in cluster.hosts:
            (host.disk / "patroni.yml").write_text(json.dumps(configuration(host, cluster.hosts)))
        primary.command("stop-cluster", "--force")
        for host in cluster.hosts:
            host.stop()
            host.service = [program, str(host.disk / "patroni.yml")]
            host.tls = ssl.create_default_context(cafile="ca.crt")
            self.start_etcd(host)

        primary.start()
        wait("Patroni's primary", lambda: primary.get("/primary"))
        for host in cluster.hosts:
            if host is not primary:
                host.start()

    def use_fastest_settings(self) -> None:
        primary = self.cluster.healthy()
        run(*primary.prefix, f"{self.program}ctl", "-c", primary.disk / "patroni.yml", "edit-config",
            "--force", "--quiet", *(f"--set={key}={value}" for key, value in FASTEST.items()))
        # Each member reads the change in its next loop.
        time.sleep(2 * self.loop_wait)
        for host in self.cluster.hosts:
            if not FASTEST.items() <= host.get("/config").items():
                raise RuntimeError(f"{host.name} does not have the settings {FASTEST}")
        self.title, self.loop_wait = "Patroni, fastest", FASTEST["loop_wait"]

    def start_etcd(self, host: Host) -> None:
        peer, client = f"http://{host.address}:2380", f"http://{host.address}:2379"
        members = ",".join(f"{other.name}=http://{other.address}:2380" for other in self.cluster.hosts)
        host.launch("etcd", f"--name={host.name}", f"--data-dir={host.disk}/etcd", f"--initial-cluster={members}",
                    f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                    f"--listen-client-urls={client}", f"--advertise-client-urls={client}")

    def unblock_archiver(self, primary: Host) -> None:
        """Two members can try to archive different copies of a timeline's last segment. The second never succeeds."""
        name = primary.sql("SELECT last_failed_wal FROM pg_stat_archiver "
                           "WHERE last_failed_wal < left(pg_walfile_name(pg_current_wal_lsn()), 8)")
        mark = primary.data / f"pg_wal/archive_status/{name}.ready"
        if mark.exists():
            mark.rename(mark.with_suffix(".done"))

    def switch_over(self, primary: Host, candidate: Host) -> None:
        run(*primary.prefix, f"{self.program}ctl", "-c", primary.disk / "patroni.yml", "switchover", "--force",
            "--candidate", candidate.name)
