"""Two data nodes and a witness of one build, on loopback ports."""
import base64
import contextlib
import http.client
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

# Recorded files contain this path, so the path must not depend on the machine.
ROOT = Path(f"/tmp/patroni-raft-release-{random.randrange(10000)}")
BIN_DIR = os.environ.get("PG_BIN_DIR", "/usr/lib/postgresql/15/bin")
CONFIG = ROOT / "cluster.json"


def wait(what, condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.5)
    return result


def free_ports():
    """Ports below the range of outgoing connections, which could take a port while its node restarts."""
    for port in random.sample(range(12000, 32000), 1000):
        with contextlib.suppress(OSError):
            socket.create_server(("127.0.0.1", port)).close()
            yield port


def processes(matches):
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if matches(entry):
                yield int(entry.name)


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Node:
    def __init__(self, program, name, ports):
        self.program, self.name, self.agent = program, name, None
        self.api_port, self.raft_port, self.port = next(ports), next(ports), next(ports)
        self.requires_tls = False
        self.is_witness = name.startswith("witness")
        self.raft, self.data, self.state = (ROOT / name / part for part in ("raft", "pgdata", "pgdata.agent"))

    def section(self):
        section = {
            "restapi": {"listen": f"127.0.0.1:{self.api_port}"},
            "raft": {"self_addr": f"127.0.0.1:{self.raft_port}", "data_dir": str(self.raft)},
        }
        if not self.is_witness:
            wal = [{"waldir": str(ROOT / self.name / "wal")}]
            section["tags"] = {"clonefrom": True}
            section["bootstrap"] = {"initdb": [{"encoding": "UTF8"}, {"locale": "C"}, "data-checksums", *wal]}
            section["postgresql"] = {
                "listen": f"127.0.0.1:{self.port}", "data_dir": str(self.data),
                "pgpass": str(ROOT / self.name / "pgpass"), "basebackup": [{"checkpoint": "fast"}, *wal],
            }
        return section

    def run(self, *arguments, **options):
        environment = {**os.environ, "HOME": str(ROOT), "DOTNET_EnableDiagnostics": "0", "DOTNET_TieredPGO": "0"}
        return subprocess.Popen([self.program, *arguments], cwd=ROOT, env=environment, stdin=subprocess.DEVNULL,
                                **options)

    def start(self):
        (ROOT / self.name).mkdir(exist_ok=True)
        with open(ROOT / f"{self.name}.log", "a") as log:
            verb = "witness" if self.is_witness else "run"
            self.agent = self.run(verb, str(CONFIG), "--name", self.name, stdout=log, stderr=log)

    def kill_agent(self):
        if self.agent:
            self.agent.kill()
            self.agent.wait()

    def crash(self):
        """Ends the agent, PostgreSQL and the guard. SIGQUIT lets PostgreSQL free its shared memory."""
        def postgres():
            return list(processes(lambda entry: (entry / "cwd").readlink() == self.data))

        self.kill_agent()
        send(postgres(), signal.SIGQUIT)
        wait(f"PostgreSQL of {self.name} to stop", lambda: not postgres())
        guard = f"\0guard\0{self.data}\0".encode()
        send(list(processes(lambda entry: (entry / "cmdline").read_bytes().endswith(guard))), signal.SIGKILL)

    def request(self, method, path, body=None, headers=None):
        """The status and the text of the response. Status 0 means that the node did not respond."""
        if not self.requires_tls:
            headers = {"Authorization": "Basic " + base64.b64encode(b"admin:admin-secret").decode(), **(headers or {})}
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api_port, timeout=120)) as client:
                client.request(method, path, None if body is None else json.dumps(body), headers or {})
                response = client.getresponse()
                return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)

    def must(self, method, path, body=None):
        """Repeats the request while the Raft group has no leader."""
        status, text = wait(f"{method} {path}", lambda: (got := self.request(method, path, body))[0] != 503 and got)
        if status not in (200, 202):
            raise RuntimeError(f"{self.name} answered {method} {path} with status {status}: {text}")

    def get(self, path):
        status, text = self.request("GET", path)
        return json.loads(text) if status == 200 else {}

    def command(self, line):
        address = f"http://127.0.0.1:{self.api_port}"
        process = self.run(*line.split(), "-c", str(CONFIG), "-d", address, stdout=subprocess.PIPE)
        output, _ = process.communicate(timeout=120)
        if process.returncode != 0:
            raise RuntimeError(f"patroni-raft {line} exited with status {process.returncode}")
        return output.decode()


@contextlib.contextmanager
def running(program):
    """Starts the nodes. Afterwards, ends their processes and removes their files."""
    ROOT.mkdir()
    ports = free_ports()
    nodes = [Node(program, name, ports) for name in ("node1", "node2", "witness1")]
    users = {"superuser": "postgres", "replication": "replicator", "rewind": "rewind_user"}
    CONFIG.write_text(json.dumps({
        "scope": "release",
        "raft": {"password": "only-for-recording-a-release"},
        "restapi": {"authentication": {"username": "admin", "password": "admin-secret"}},
        "bootstrap": {"dcs": {
            "ttl": 20, "loop_wait": 2, "retry_timeout": 5, "synchronous_mode": False,
            "postgresql": {
                "use_pg_rewind": True,
                "parameters": {"max_connections": 50, "shared_buffers": "16MB", "wal_level": "logical"},
                "pg_hba": ["local all all trust", "host all all 127.0.0.1/32 scram-sha-256",
                           "host replication replicator 127.0.0.1/32 scram-sha-256"],
            },
        }},
        "postgresql": {
            "bin_dir": BIN_DIR,
            "authentication": {role: {"username": user, "password": f"{user}-secret"} for role, user in users.items()},
            "parameters": {"unix_socket_directories": str(ROOT)},
        },
        "nodes": {node.name: node.section() for node in nodes},
    }))
    try:
        for node in nodes:
            node.start()
        yield nodes
    except Exception:
        for log in sorted(ROOT.glob("*.log")):
            print(f"--- {log.name}", *log.read_text().splitlines()[-20:], sep="\n")
        raise
    finally:
        for node in nodes:
            node.kill_agent()
        for node in nodes:
            node.crash()
        for instance in Path("/dev/shm").glob("patroni-raft-*/instance"):
            with contextlib.suppress(OSError):
                if f"{ROOT}/" in instance.read_text():
                    shutil.rmtree(instance.parent)
        shutil.rmtree(ROOT)
