"""One node from init --production, on loopback."""
import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

BIN_DIR = os.environ.get("PG_BIN_DIR", "/usr/lib/postgresql/15/bin")


def run(*command: object, text: str = "") -> str:
    done = subprocess.run([str(word) for word in command], input=text, capture_output=True, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{command[0]} failed: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def wait(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 600
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"Timed out waiting for {what}.")
        time.sleep(0.02)


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class Node:
    def __init__(self, program: Path, directory: Path) -> None:
        self.program, self.file, self.data = program, directory / "main.yml", directory / "data"
        self.port, self.api_port, self.raft_port = free_ports(3)

    def start(self, bin_dir: object = BIN_DIR) -> None:
        run(self.program, "init", "main", "--production", "--name", "node1", "--address", "127.0.0.1",
            "--file", self.file, "--data-dir", self.data, "--bin-dir", bin_dir,
            "--port", self.port, "--api-port", self.api_port, "--raft-port", self.raft_port)

    def agents(self) -> list[int]:
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if bytes(self.file) in (process / "cmdline").read_bytes().split(b"\0"):
                    found.append(int(process.name))
        return found

    def stop(self) -> None:
        for agent in self.agents():
            os.kill(agent, signal.SIGTERM)
        wait("the agent to exit", lambda: not self.agents())

    def sql(self, statement: str) -> str:
        sockets = (self.data / "postmaster.pid").read_text().splitlines()[4]
        return run(f"{BIN_DIR}/psql", "-XAt", "-h", sockets, "-p", self.port, "-U", "postgres", "-c", statement)

    def waiting(self) -> list[str]:
        return [mark.stem for mark in (self.data / "pg_wal/archive_status").glob("?" * 24 + ".ready")]
