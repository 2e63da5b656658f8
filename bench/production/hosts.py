"""Three hosts in network namespaces, each with its own ext4 disk, and the cluster of docs/production.md on them."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

BIN_DIR = os.environ.get("PG_BIN_DIR", "/usr/lib/postgresql/15/bin")
SUBNET = "10.78.0"
# The rights of packaging/patroni-raft@.service with vip.conf. sys_nice stands for LimitRTPRIO.
CAPABILITIES = "+net_admin,+net_raw,+sys_nice"
AS_SERVICE = ["prlimit", "--nofile=16384",
              "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--no-new-privs",
              f"--inh-caps={CAPABILITIES}", f"--ambient-caps={CAPABILITIES}"]


def run(*command: object) -> str:
    done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{command} failed: {done.stdout}{done.stderr}")
    return done.stdout


def wait(what: str, condition: Callable[[], Any], seconds: float = 400) -> Any:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.2)
    return result


def run_in_namespaces() -> NoReturn:
    """Starts this program again with --inside DIRECTORY, and exits with its status."""
    if os.geteuid() != 0:
        sys.exit("The hosts need network namespaces and loop devices. Run this program as root.")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as root:
        os.chmod(root, 0o755)
        # The shell is process 1 of the namespace, and reaps the processes of killed hosts.
        sys.exit(subprocess.call(["unshare", "--net", "--ipc", "--pid", "--mount-proc", "--kill-child",
                                  "bash", "-c", '"$@"; exit', "-", sys.executable, *sys.argv, "--inside", root]))


class Host:
    def __init__(self, program: str, root: Path, number: int) -> None:
        self.program, self.name, self.address = program, f"node{number}", f"{SUBNET}.{number}"
        self.disk, self.log = root / self.name, root / f"{self.name}.log"
        self.file, self.data = self.disk / "main.yml", self.disk / "data"
        self.prefix = ["nsenter", f"--net=/run/netns/{self.name}", *AS_SERVICE, "env", f"HOME={self.disk}"]
        self.service = [program, "run", str(self.file)]
        self.tls: ssl.SSLContext | None = None

        image = root / f"{self.name}.img"
        self.disk.mkdir()
        run("mkfs.ext4", "-q", image, "16G")
        run("mount", "-o", "loop", image, self.disk)
        shutil.chown(self.disk, "postgres", "postgres")
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", self.name, "up", "type", "veth", "peer", "eth0", "netns", self.name)
        run("ip", "-n", self.name, "address", "add", f"{self.address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run("ip", "-n", self.name, "link", "set", device, "up")
        self.plug()

    def plug(self) -> None:
        run("ip", "link", "set", self.name, "master", "switch")

    def unplug(self) -> None:
        run("ip", "link", "set", self.name, "nomaster")

    def set_up(self, *arguments: str) -> str:
        printed = run(*self.prefix, self.program, *arguments, "--no-start", "--name", self.name, "--file", self.file,
                      "--address", self.address, "--data-dir", self.data, "--bin-dir", BIN_DIR)
        self.start()
        wait(f"{self.name} to run", lambda: self.get("/primary") or self.get("/quorum"))
        return printed

    def start(self) -> None:
        self.agent = self.launch(*self.service)

    def launch(self, *command: object) -> subprocess.Popen[bytes]:
        with self.log.open("a") as log:
            return subprocess.Popen([*self.prefix, *map(str, command)], start_new_session=True,
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self) -> None:
        self.agent.terminate()
        self.agent.wait()

    def kill(self) -> None:
        while processes := run("ip", "netns", "pids", self.name).split():
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(process), signal.SIGKILL)
        self.agent.wait()

    def command(self, *arguments: object) -> str:
        return run(*self.prefix, self.program, *arguments, "-c", self.file)

    def passwords(self) -> dict[str, str]:
        found = re.findall(r"password: '?([^'\n]+)'?\n +username: (\w+)", self.file.read_text())
        return {user: password for password, user in found}

    def postmaster(self) -> int:
        return int((self.data / "postmaster.pid").read_text().splitlines()[0])

    def tool(self, name: str) -> list[str]:
        """The command line of a PostgreSQL client that logs in as the superuser."""
        socket_directory = (self.data / "postmaster.pid").read_text().splitlines()[4]
        return [*self.prefix, f"{BIN_DIR}/{name}", "-U", "postgres", "-h", socket_directory]

    def sql(self, statement: str) -> str:
        return run(*self.tool("psql"), "-XAtc", statement).strip()

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.address, 8008, timeout=3, context=self.tls)
        return http.client.HTTPConnection(self.address, 8008, timeout=3)

    def get(self, path: str) -> dict[str, Any]:
        """The response, or nothing if the status is not 200."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            with contextlib.closing(self.connect()) as connection:
                connection.request("GET", path)
                if (response := connection.getresponse()).status == 200:
                    return json.load(response)
        return {}


class Cluster:
    """Needs private network, mount and process namespaces, whose end removes the hosts."""

    def __init__(self, program: str, root: Path, address: str = f"--vip={SUBNET}.10/24") -> None:
        program = shutil.copy(program, root)
        for directory in ("/run", "/tmp", "/dev/shm"):
            run("mount", "-t", "tmpfs", "tmpfs", directory)
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "switch", "address", "02:78:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", f"{SUBNET}.254/24", "dev", "switch")
        run("install", "-d", "-o", "postgres", root / "backups")
        self.hosts = [Host(program, root, number) for number in (1, 2, 3)]

        first = self.hosts[0]
        printed = first.set_up("init", "main", "--production", address)
        for host in self.hosts[1:]:
            host.set_up("join", first.command("token").strip())
        first.command("backup", "setup", "--repo", root / "backups")
        first.sql("CREATE USER app PASSWORD 'app'; CREATE TABLE visits (); GRANT ALL ON visits TO app")
        (root / "ca.crt").write_text(first.command("tls", "show"))
        self.virtual_ip = re.findall("Clients: (.*)", printed)[0] + " user=app password=app dbname=postgres"
        self.all_hosts = f"{self.virtual_ip} host={','.join(host.address for host in self.hosts)}"

    def healthy(self) -> Host:
        """Waits for a primary with two quorum standbys, and returns the primary."""
        def primary() -> Host | None:
            standbys = [host for host in self.hosts if host.get("/quorum").get("replication_state") == "streaming"]
            return next((host for host in self.hosts if len(standbys) == 2 and host.get("/primary")), None)
        return wait("a healthy cluster", primary)

    def raft_leader(self) -> Host:
        return wait("a Raft leader", lambda: next(
            (host for host in self.hosts if host.get("/patroni").get("raft", {}).get("role") == "leader"), None))

    def configure(self, *options: str) -> None:
        self.healthy().command("edit-config", "--force", *options)
