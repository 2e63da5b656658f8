"""The proxies of docs/proxy.md, and a mock of a cloud load balancer."""
import re
import subprocess
from pathlib import Path

from hosts import BIN_DIR, SUBNET, Cluster, Host, run, wait

ENDPOINT = "db.example.com"


class Proxy:
    def __init__(self, cluster: Cluster, host: Host, *options: str) -> None:
        self.host, self.directory = host, host.disk / "proxy"
        token = cluster.healthy().command("token").strip()
        printed = run(*host.prefix, host.program, "proxy", "setup", token, "--directory", self.directory, *options)
        # The last string is that of the pool, if the proxy has one.
        self.client = re.findall(r"\(one host\): (.*)", printed)[-1] + " user=app password=app dbname=postgres"
        if "--pgbouncer" in options:
            host.launch("pgbouncer", self.directory / "pgbouncer.ini")
        self.start()

    def start(self) -> None:
        self.haproxy = self.host.launch("haproxy", "-db", "-f", self.directory / "main.cfg")
        ready = ["curl", "-sf", "--noproxy", "*", f"http://{self.host.address}:7000/ready"]
        wait("HAProxy", lambda: subprocess.run(ready, capture_output=True).returncode == 0)

    def stop(self) -> None:
        self.haproxy.kill()
        self.haproxy.wait()

    def adapt_to_patroni(self) -> None:
        """Patroni answers each check at once, so the short interval would load it."""
        self.stop()
        file = self.directory / "main.cfg"
        file.write_text(file.read_text().replace("inter 25ms", "inter 250ms"))
        self.start()


class PlainProxy:
    """The least configuration of HAProxy and PgBouncer that has the same TLS, and knows only the present primary."""

    def __init__(self, model: Proxy, host: Host, primary: Host) -> None:
        self.host, self.file = host, host.disk / "pgbouncer.ini"
        self.tls = re.findall(r"(?m)^\w+_tls_.*", (model.directory / "pgbouncer.ini").read_text())
        self.client = f"{model.client} hostaddr={host.address}"
        haproxy = host.disk / "haproxy.cfg"
        haproxy.write_text("\n".join([
            "defaults", "mode tcp", "timeout connect 2s", "timeout client 1h", "timeout server 1h",
            "listen primary", "bind :5000", f"server primary {primary.address}:5432", ""]))
        (host.disk / "users").write_text('"app" "app"\n')
        self.point_at("127.0.0.1", 5000)
        host.launch("haproxy", "-db", "-f", haproxy)
        host.launch("pgbouncer", self.file)
        wait("PgBouncer", lambda: subprocess.run([f"{BIN_DIR}/pg_isready", "-qd", self.client]).returncode == 0)

    def point_at(self, address: str, port: int) -> None:
        """PgBouncer reads the file at its start, and after RELOAD."""
        self.file.write_text("\n".join([
            "[databases]", f"postgres = host={address} port={port}", "[pgbouncer]", "listen_addr = *",
            "unix_socket_dir =", "auth_type = scram-sha-256", f"auth_file = {self.host.disk}/users",
            "admin_users = app", "pool_mode = transaction", *self.tls, ""]))


class Balancer:
    """Checks the nodes twice, 5 s apart, and uses all nodes when none is healthy, as AWS's load balancer does."""

    address = f"{SUBNET}.254"

    def __init__(self, hosts: list[Host]) -> None:
        servers = [f"server {host.name} {host.address}:5000" for host in hosts]
        Path("balancer.cfg").write_text("\n".join([
            "defaults", "mode tcp", "retries 0", "timeout connect 10s", "timeout client 350s", "timeout server 350s",
            "listen healthy", f"bind {self.address}:5000", "use_backend all if { nbsrv(healthy) eq 0 }",
            "option httpchk GET /ready",
            "default-server check port 7000 inter 5s fall 2 rise 2 on-marked-down shutdown-sessions", *servers,
            "backend all", *servers, ""]))
        self.process = subprocess.Popen(["haproxy", "-q", "-db", "-f", "balancer.cfg"])

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
