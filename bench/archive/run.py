#!/usr/bin/env python3
"""Measures how fast a cluster from init --production archives a backlog of WAL to an S3 mock with latency.

Compares the defaults of backup setup with those of version 0.4.0. Needs PostgreSQL, pgBackRest, openssl, the native
binary, and a user other than root.
"""
import argparse
import os
import signal
import statistics
import tempfile
import time
from pathlib import Path

from node import Node, run, wait
from s3 import Bucket

SETUPS = {"Synchronous, as in 0.4.0": "archive-async=n\nprocess-max=1\n", "Defaults of `backup setup`": ""}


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
