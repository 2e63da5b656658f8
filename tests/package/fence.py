#!/usr/bin/env python3
"""Measures how early the guard fences 2,000 busy connections while the agent hangs. Fails if the guard is late.

This kills PostgreSQL. Run it as root on the primary of a test cluster, with max_connections above 2,000.
"""
import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

CONNECTIONS = 2000
AS_POSTGRES = ["prlimit", "--nofile=4096", "setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"]
LOAD = "SET synchronous_commit = off \\; INSERT INTO busy SELECT FROM generate_series(1, 50000) AS i WHERE i = 1;"


def now_ms() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME) * 1000


def wait(what: str, condition: Callable[[], bool]) -> None:
    limit = now_ms() + 300_000
    while not condition():
        if now_ms() > limit:
            sys.exit(f"Waited five minutes for {what}.")
        time.sleep(0.05)


@contextlib.contextmanager
def traced_kills(tracefs: Path) -> Iterator[Path]:
    """Yields the kernel's trace of SIGKILL. After that signal, a process runs none of its own instructions.

    Polling /proc would not do, because reading the status of an exiting process takes seconds under this load.
    """
    tracer = tracefs / "instances/patroni-raft-fence"
    tracer.mkdir()
    try:
        (tracer / "trace_clock").write_text("boot")
        event = tracer / "events/signal/signal_generate"
        # A repeated signal has another result.
        (event / "filter").write_text(f'sig == {signal.SIGKILL:d} && result == 0 && comm == "postgres"')
        (event / "enable").write_text("1")
        yield tracer / "trace"
    finally:
        tracer.rmdir()


def lease_deadline_ms(instance: str) -> int:
    """The format is that of src/Guard/Protocol/LeaseFile.cs."""
    text = next(Path("/run/patroni-raft", instance).rglob("lease")).read_text()
    slots = [slot.split() for slot in text.split("\0") if slot]
    return int(max(slots, key=lambda fields: int(fields[5]))[3])


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True, cwd="/").strip()


def measure(instance: str, agent: int, postmaster: str, trace: Path) -> float:
    """Returns the milliseconds between the fencing and the deadline of the lease."""
    children = Path(f"/proc/{postmaster}/task/{postmaster}/children")
    # The load begins with the last connection. The agent hangs just before, and leaves the fencing to the guard.
    wait("the connections", lambda: len(children.read_text().split()) >= CONNECTIONS - 40)
    os.kill(agent, signal.SIGSTOP)
    wait("the last second of the lease", lambda: now_ms() > lease_deadline_ms(instance) - 1000)
    deadline, backends = lease_deadline_ms(instance), children.read_text().split()
    runnable = Path("/proc/loadavg").read_text().split()[3].partition("/")[0]
    if len(backends) < CONNECTIONS:
        sys.exit(f"Only {len(backends)} backends started in time. Repeat the measurement on an idle machine.")

    wait("the end of PostgreSQL", lambda: not {postmaster, *backends} & set(os.listdir("/proc")))
    senders: dict[str, list[float]] = {}
    for thread, seconds in re.findall(r"-(\d+) +\[.* (\d+\.\d+): signal_generate", trace.read_text()):
        senders.setdefault(thread, []).append(1000 * float(seconds))
    # Other nodes on the same kernel may have killed a process too.
    kills = max(senders.values(), key=len, default=[])
    if len(kills) <= CONNECTIONS:
        sys.exit(f"The guard killed only {len(kills)} processes.")
    print(f"{len(backends)} backends, {runnable} runnable processes. The guard killed {len(kills)} processes, "
          f"from {deadline - min(kills):.0f} ms to {deadline - max(kills):.0f} ms before the deadline.")
    return deadline - max(kills)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("instance", help="the instance of the unit patroni-raft@")
    parser.add_argument("--tracefs", type=Path, default=Path("/sys/kernel/tracing"))
    options = parser.parse_args()
    instance = options.instance
    agent = int(output("systemctl", "show", "--value", "--property=MainPID", f"patroni-raft@{instance}"))
    if agent == 0:
        sys.exit(f"The unit patroni-raft@{instance} is not running.")
    output(*AS_POSTGRES, "psql", "-Xqc", "CREATE TABLE IF NOT EXISTS busy ()")
    data = output(*AS_POSTGRES, "psql", "-XAtc", "SHOW data_directory")
    postmaster = Path(data, "postmaster.pid").read_text().splitlines()[0]

    # The observer must run on time. The load does not inherit this priority.
    os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(1))
    with subprocess.Popen([*AS_POSTGRES, "pgbench", "-n", "-T300", f"-c{CONNECTIONS}", "-j100", "-f-"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        assert load.stdin is not None
        load.stdin.write(LOAD)
        load.stdin.close()
        try:
            with traced_kills(options.tracefs) as trace:
                margin = measure(instance, agent, postmaster, trace)
        finally:
            load.kill()
            os.kill(agent, signal.SIGCONT)
    if margin < 0:
        sys.exit("The guard fenced after the deadline of the lease.")


if __name__ == "__main__":
    main()
