#!/usr/bin/env python3
"""Measures how fast a cluster from init --production archives a backlog of WAL to an S3 mock with latency.

Compares the defaults of backup setup with those of version 0.4.0. Needs PostgreSQL, pgBackRest, openssl, the native
binary, and a user other than root.
"""
import argparse
import contextlib
import os
import signal
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from s3 import Bucket

BIN_DIR = os.environ.get("PG_BIN_DIR", "/usr/lib/postgresql/15/bin")
SETUPS = {"Synchronous, as in 0.4.0": "archive-async=n\nprocess-max=1\n", "Defaults of `backup setup`": ""}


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

    def start(self) -> None:
        run(self.program, "init", "main", "--production", "--name", "node1", "--address", "127.0.0.1",
            "--file", self.file, "--data-dir", self.data, "--bin-dir", BIN_DIR,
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


def measure(node: Node, bucket: Bucket, segments: int) -> float:
    """Fills whole segments while the archiver is suspended. Returns the segments that it then archives a second."""
    wait("an idle archiver", lambda: not node.waiting())
    archiver = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'"))
    os.kill(archiver, signal.SIGSTOP)
    try:
        while len(backlog := node.waiting()) < segments:
            node.sql("CREATE TABLE load AS SELECT id, md5(id::text), repeat('x', 200) "
                     "FROM generate_series(1, 100000) id; DROP TABLE load")
    finally:
        os.kill(archiver, signal.SIGCONT)
    started = time.monotonic()
    wait("the backlog to be archived", lambda: max(backlog) not in node.waiting())
    seconds = time.monotonic() - started
    if missing := set(backlog) - {key.rpartition("/")[2][:24] for key in bucket.objects.copy()}:
        raise SystemExit(f"The bucket lacks the segment {min(missing)}.")
    return len(backlog) / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda path: Path(path).resolve(), help="the patroni-raft binary")
    parser.add_argument("--latency-ms", type=int, default=100, help="delay of each response (default: 100)")
    parser.add_argument("--segments", type=int, default=48, help="size of the backlog (default: 48)")
    parser.add_argument("--runs", type=int, default=3, help="measurements of each setup (default: 3)")
    arguments = parser.parse_args()
    if os.geteuid() == 0:
        parser.error("run this as postgres, because init would install a service for root")

    rates: dict[str, list[float]] = {name: [] for name in SETUPS}
    with tempfile.TemporaryDirectory(prefix="prb.") as directory:
        os.chdir(directory)
        bucket, node = Bucket(Path(directory)), Node(arguments.program, Path(directory))
        try:
            node.start()
            # The setups alternate, so that a change in the machine's speed affects both alike.
            for number, name in enumerate(list(SETUPS) * arguments.runs):
                bucket.latency = 0
                run(node.program, "backup", "setup", "-c", node.file, "--repo", f"s3://backups/{number}",
                    "--options-file", "-", text=bucket.options + SETUPS[name])
                bucket.latency = arguments.latency_ms / 1000
                rates[name].append(measure(node, bucket, arguments.segments))
        finally:
            node.stop()

    print(f"{run('pgbackrest', 'version')}, {arguments.latency_ms} ms latency, load average {os.getloadavg()[0]:.1f}\n")
    print("| Archiving | Segments a second, median | Range | Ratio |\n|---|---|---|---|")
    baseline = statistics.median(next(iter(rates.values())))
    for name, values in rates.items():
        median = statistics.median(values)
        print(f"| {name} | {median:.1f} | {min(values):.1f} to {max(values):.1f} | {median / baseline:.1f} |")


if __name__ == "__main__":
    main()
