#!/usr/bin/env python3
"""Measures what it costs the primary to read a large repository on an S3 mock with latency.

Needs PostgreSQL, pgBackRest, openssl, and a user other than root. The ratios refer to the first program.
"""
import argparse
import json
import os
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

from node import Node, run, wait
from past import Past
from s3 import Bucket

NEW_SEGMENTS = 10


class Cost(NamedTuple):
    requests: int
    processor_seconds: float
    seconds: float


def processor_seconds(node: Node) -> float:
    """Of the agent, and of the processes that it has started and that have ended."""
    fields = [Path(f"/proc/{agent}/stat").read_text().rpartition(")")[2].split() for agent in node.agents()]
    return sum(int(ticks) for one in fields for ticks in one[11:15]) / os.sysconf("SC_CLK_TCK")


def repository(node: Node) -> dict[str, Any]:
    answer = run("curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{node.api_port}/backups")
    return json.loads(answer).get("repository") or {}


def read(node: Node, bucket: Bucket, past: Past, retention: int) -> Cost:
    """After a change of the backup settings, the primary computes the whole window, as for backup list."""
    def has_read() -> bool:
        # Each request costs the agent processor time too.
        time.sleep(1)
        return repository(node).get("read_unix_ms", 0) >= since * 1000

    since, requests, processor = time.time(), bucket.requests, processor_seconds(node)
    run(node.program, "edit-config", "-c", node.file, "--force", "--set", f"backup.retention={retention}")
    wait("the reading", has_read)
    cost = Cost(bucket.requests - requests, processor_seconds(node) - processor, time.time() - since)
    found = repository(node)
    starts = [period["start_unix_ms"] // 1000 for period in found.get("window", [])]
    if len(found["backups"]) <= past.backups or starts != [past.time_of(1) + 1]:
        raise SystemExit(f"The reading found {len(found['backups'])} backups, and the window {found.get('window')}.")
    return cost


def measure(program: Path, past: Past, latency: float) -> tuple[Cost, Cost]:
    """Returns the first reading, and the next one after some new segments."""
    with tempfile.TemporaryDirectory(prefix="prb.") as directory:
        os.chdir(directory)
        bucket, node = Bucket(Path(directory)), Node(program, Path(directory))
        try:
            node.start(past.programs(Path(directory) / "bin"))
            run(program, "backup", "setup", "-c", node.file, "--repo", "s3://backups/main", "--options-file", "-",
                text=bucket.options)
            write_segments(node)
            run(program, "backup", "list", "-c", node.file)
            past.store(bucket)
            bucket.latency = latency
            first = read(node, bucket, past, past.backups + 1)
            write_segments(node)
            return first, read(node, bucket, past, past.backups + 2)
        finally:
            node.stop()
            bucket.shutdown()


def write_segments(node: Node) -> None:
    for _ in range(NEW_SEGMENTS):
        node.sql("SELECT txid_current()")
        node.sql("SELECT pg_switch_wal()")
    wait("the archiver", lambda: not node.waiting())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=lambda path: Path(path).resolve(), help="patroni-raft binaries")
    parser.add_argument("--latency-ms", type=int, default=20, help="delay of each response (default: 20)")
    parser.add_argument("--segments", type=int, default=500_000, help="archived WAL files (default: 500000)")
    parser.add_argument("--timelines", type=int, default=200)
    parser.add_argument("--backups", type=int, default=100)
    arguments = parser.parse_args()
    if os.geteuid() == 0:
        parser.error("run this as postgres, because init would install a service for root")

    print("| Version | Reading | Requests | Processor time | Ratio | Duration |\n" + "|---" * 6 + "|")
    baseline: tuple[Cost, Cost] | None = None
    for program in arguments.programs:
        past = Past(arguments.segments, arguments.timelines, arguments.backups)
        costs = measure(program, past, arguments.latency_ms / 1000)
        baseline = baseline or costs
        version = run(program, "version").split()[2]
        for title, cost, other in zip(("First", "Next"), costs, baseline):
            print(f"| {version} | {title} | {cost.requests} | {cost.processor_seconds:.1f} s | "
                  f"{cost.processor_seconds / other.processor_seconds:.2f} | {cost.seconds:.0f} s |", flush=True)


if __name__ == "__main__":
    main()
