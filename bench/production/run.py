#!/usr/bin/env python3
"""Measures a cluster from init --production with backups, through the connection string that init prints.

Needs root, PostgreSQL, pgBackRest, iproute2, and the native binary.
"""
import argparse
import contextlib
import os
import random
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from client import Client
from hosts import Cluster, Host, run, run_in_namespaces

CASES = ["loss", "interruption", "freeze", "saturation", "recovery"]
RELATION_FILES = 100_000


@contextlib.contextmanager
def background(*commands: list[str]) -> Iterator[None]:
    processes = [subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                  start_new_session=True) for command in commands]
    try:
        yield
    finally:
        for process in processes:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def disk_load(host: Host) -> list[str]:
    return ["sh", "-c", f"while dd if=/dev/zero of={host.disk}/load bs=1M count=64 conv=fsync,notrunc; do :; done"]


class Cases:
    def __init__(self, cluster: Cluster, minutes: float) -> None:
        self.cluster, self.minutes = cluster, minutes
        self.clients = [Client(cluster.virtual_ip), Client(cluster.all_hosts)]

    @contextlib.contextmanager
    def measured(self, title: str) -> Iterator[Host]:
        """Yields the primary. Afterwards, prints what the clients saw."""
        primary = self.cluster.healthy()
        for client in self.clients:
            client.longest_pause(time.monotonic())
        # The fault begins at any moment between two lease renewals.
        time.sleep(random.uniform(0, 2))
        postmaster, errors, since = primary.postmaster(), len(self.clients[0].errors), time.monotonic()
        yield primary
        pauses = " | ".join(f"{client.longest_pause(since):.1f} s" for client in self.clients)
        result = "replaced" if not primary.get("/primary") else "kept"
        if result == "kept" and primary.postmaster() != postmaster:
            result = "restarted"
        print(f"| {title} | {pauses} | {len(self.clients[0].errors) - errors} | {result} |", flush=True)

    def role(self, host: Host) -> str:
        role = "primary" if host is self.cluster.healthy() else "standby"
        return f"{role} and Raft leader" if host is self.cluster.raft_leader() else role

    def loss(self) -> None:
        with self.measured(f"Lost host: {self.role(self.cluster.healthy())}") as primary:
            primary.unplug()
            primary.kill()
        primary.plug()
        primary.start()

    def interruption(self) -> None:
        for host in self.cluster.hosts:
            with self.measured(f"3 s without network: {self.role(host)}"):
                host.unplug()
                time.sleep(3)
                host.plug()

    def freeze(self) -> None:
        for host in self.cluster.hosts:
            with self.measured(f"7 s of fsfreeze: {self.role(host)}"):
                # The thaw also happens if this program is interrupted.
                run("setsid", "-w", "sh", "-c", 'fsfreeze -f "$0" && sleep 7; fsfreeze -u "$0"', host.disk)

    def saturation(self) -> None:
        spinners = [["sh", "-c", "while :; do :; done"]] * (2 * len(os.sched_getaffinity(0)))
        with self.measured(f"{self.minutes:g} minutes of saturated processors and disks"):
            with background(*spinners, *map(disk_load, self.cluster.hosts)):
                time.sleep(60 * self.minutes)

    def recovery(self) -> None:
        for is_busy, method in [(False, "syncfs"), (True, "syncfs"), (False, "fsync"), (True, "fsync")]:
            self.cluster.configure("--pg", f"recovery_init_sync_method={method}")
            primary = self.cluster.healthy()
            # Crash recovery flushes every file, whether or not a table owns it.
            run(*primary.prefix, "sh", "-c", f'cd "$0" && seq 900001 {900000 + RELATION_FILES} | xargs touch',
                primary.data / "base/1")
            with background(*[disk_load(primary)] * is_busy):
                with self.measured(f"Killed postmaster: {method}, {'busy' if is_busy else 'idle'} disk"):
                    os.kill(primary.postmaster(), signal.SIGKILL)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="the patroni-raft binary")
    parser.add_argument("cases", nargs="+", choices=CASES)
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--minutes", type=float, default=20, help="the length of the saturation")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a dynamic setting")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside is None:
        run_in_namespaces()

    os.chdir(options.inside)
    cluster = Cluster(options.program, options.inside)
    if options.set:
        cluster.configure(*(f"--set={setting}" for setting in options.set))
    cases = Cases(cluster, options.minutes)
    print("| Case | Pause, virtual IP | Pause, list of hosts | Errors, virtual IP | Primary |\n|---|---|---|---|---|")
    for _ in range(options.runs):
        for case in options.cases:
            getattr(cases, case)()


if __name__ == "__main__":
    main()
