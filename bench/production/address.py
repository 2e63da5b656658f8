#!/usr/bin/env python3
"""Measures a production cluster with backups, as a verifying client sees it through one address.

Needs root, PostgreSQL, pgBackRest, HAProxy, PgBouncer, iproute2, curl and the native binary. Patroni needs etcd.
"""
import argparse
import functools
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from bare import BareCluster
from client import Client, Crowd
from hosts import BIN_DIR, Cluster, Host, run, run_in_namespaces, wait
from pgbench import PGBENCH, Load, throughput
from proxies import ENDPOINT, Balancer, PlainProxy, Proxy
from takeover import Patroni

CASES = ["memory", "switchover", "stop", "slowness", "balancer", "loss", "tuning", "paced", "throughput", "bare"]
PATRONI_CASES = ["switchover", "stop", "loss"]
BACKLOG_SEGMENTS = 20
WARM_UP_SECONDS = 10
CROWD = 1000


def install_slow_archive() -> Path:
    """Returns a file. While it exists, each call of archive_command takes the seconds that the file names."""
    delay, program = Path("archive-delay").absolute(), Path("bin/pgbackrest").absolute()
    program.parent.mkdir()
    program.write_text("#!/bin/sh\n"
                       f'case " $* " in *" archive-push "*) [ ! -e {delay} ] || sleep $(cat {delay});; esac\n'
                       f'exec {shutil.which("pgbackrest")} "$@"\n')
    program.chmod(0o755)
    os.environ["PATH"] = f"{program.parent}:{os.environ['PATH']}"
    return delay


class Cases:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.patroni: Patroni | None = None
        self.script: BareCluster | None = None
        self.archive_delay = install_slow_archive()
        self.cluster = Cluster(options.program, options.inside, f"--endpoint={ENDPOINT}")
        self.proxy = Proxy(self.cluster, Host(self.cluster.hosts[0].program, options.inside, 20), "--pgbouncer")
        self.pooled = f"{self.proxy.client} hostaddr={self.proxy.host.address}"
        self.cluster.healthy().sql("GRANT ALL ON SCHEMA public TO app")
        wait("PgBouncer", lambda: subprocess.run([f"{BIN_DIR}/pg_isready", "-qd", self.pooled]).returncode == 0)
        self.load_data(10)

    def load_data(self, scale: int) -> None:
        run(PGBENCH, "-iq", "-IdtGvp", f"-s{scale}", self.pooled)
        self.settle()

    def settle(self) -> Host:
        """Waits until the standbys and the archive have caught up, and returns the primary."""
        if self.script:
            return self.script.settle()
        primary = self.cluster.healthy()

        def has_caught_up() -> bool:
            if self.patroni:
                self.patroni.unblock_archiver(primary)
            return primary.sql("""
                SELECT count(*) = 2 AND NOT EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name ~ 'ready')
                FROM pg_stat_replication WHERE pg_current_wal_lsn() - replay_lsn < 1000000""") == "t"

        wait("the standbys and the archive", has_caught_up)
        return primary

    def measure(self, target: str, runs: int, events: dict[str, Callable[[Host], object]],
                rate: float | None = None) -> None:
        """Runs the events in turn under load, and prints a row for each."""
        client = Client(target, pause=0.01)
        client.longest_pause(time.monotonic())
        load = Load(target, rate)
        pauses: dict[str, list[float]] = {title: [] for title in events}
        errors: dict[str, list[str]] = {title: [] for title in events}
        for _ in range(min(runs, self.options.patroni_runs) if self.patroni else runs):
            for title, event in events.items():
                primary = self.settle()
                # After an event, the former primary archives its backlog and the new one reads the repository.
                time.sleep(1)
                wait("pgBackRest", lambda: subprocess.run(["pgrep", "pgbackrest"], capture_output=True).returncode == 1)
                # The event begins at any moment between two lease renewals.
                time.sleep(random.uniform(0, self.patroni.loop_wait if self.patroni else 1))
                client.errors, load.errors, self.since = [], [], time.monotonic()
                event(primary)
                pauses[title].append(client.longest_pause(self.since))
                errors[title] += client.errors + load.errors
                print(f"{title}: {pauses[title][-1]:.2f} s", set(client.errors + load.errors) or "", file=sys.stderr)
                self.repair(primary)
        client.is_stopped = True
        load.stop()

        for title, times in pauses.items():
            read_only = sum("read-only" in error for error in errors[title])
            system = "Script" if self.script else self.patroni.title if self.patroni else "Patroni.Raft"
            print(f"| {title} | {system} | {len(times)} | "
                  f"{statistics.median(times):.2f} s | {max(times):.2f} s | {len(errors[title])} | {read_only} |")

    def repair(self, host: Host) -> None:
        self.archive_delay.unlink(missing_ok=True)
        if host.agent.poll() is None:
            return
        host.plug()
        if self.patroni and not run("ip", "netns", "pids", host.name):
            self.patroni.start_etcd(host)
        host.start()

    def switch_over(self, primary: Host) -> None:
        hosts = self.cluster.hosts
        candidate = hosts[(hosts.index(primary) + 1) % len(hosts)]
        self.since = time.monotonic()
        if self.patroni:
            self.patroni.switch_over(primary, candidate)
        else:
            primary.command("switchover", "--force", "--candidate", candidate.name)
        wait("the new primary", lambda: candidate.get("/primary"))

    def run_all(self, cases: list[str]) -> None:
        """Switchovers and stops alternate, so that a drift of the machine's speed affects both alike."""
        changes: dict[str, tuple[str, Callable[[Host], object]]] = {
            "switchover": ("Switchover", self.switch_over),
            "stop": ("Stop of the primary's service", Host.stop),
        }
        planned = [case for case in cases if case in changes]
        for case in cases:
            if case not in planned:
                getattr(self, case)()
            elif case == planned[0]:
                self.measure(self.pooled, self.options.runs, dict(changes[name] for name in planned))

    @functools.cached_property
    def paced_rate(self) -> float:
        return throughput(self.pooled, WARM_UP_SECONDS) / 3

    @functools.cached_property
    def plain_proxy(self) -> PlainProxy:
        return PlainProxy(self.proxy, Host(self.proxy.host.program, self.options.inside, 21), self.settle())

    def bare(self) -> None:
        """Ends the agents, so this case must be the last."""
        rate = self.paced_rate
        self.script = BareCluster(self.cluster, self.plain_proxy)
        title, target = f"Switchover at {rate:.0f} transactions a second", self.plain_proxy.client
        self.measure(target, self.options.runs, {title: self.script.switch_over}, rate)
        self.script.settle()
        self.script.stop_archiving()
        self.measure(target, self.options.runs, {f"{title}, without an archive": self.script.switch_over}, rate)

    def paced(self) -> None:
        """Planned changes at a third of pgbench's maximum, without and with many logged-in clients."""
        rate = self.paced_rate
        load = f"{rate:.0f} transactions a second"
        self.measure(self.pooled, self.options.runs,
                     {f"Switchover at {load}": self.switch_over, f"Stop at {load}": Host.stop}, rate)
        crowd = Crowd(self.pooled, CROWD)
        self.measure(self.pooled, self.options.other_runs, {
            f"Switchover with {CROWD} clients": self.switch_over, f"Stop with {CROWD} clients": Host.stop}, rate)
        print(f"Of the {CROWD} clients, {crowd.finish()} have lost their session")

    def throughput(self) -> None:
        """The two proxies alternate, so that a drift of the machine's speed affects both alike."""
        plain = self.plain_proxy
        for title, options in (("pgbench", []), ("pgbench --select-only", ["--select-only"])):
            rates: dict[str, list[float]] = {self.pooled: [], plain.client: []}
            for target in (self.pooled, plain.client, plain.client, self.pooled) * self.options.tuning_rounds:
                self.settle()
                rates[target].append(throughput(target, self.options.seconds, *options))
            generated, minimal = (statistics.mean(one) for one in rates.values())
            print(f"{title}: {generated:.0f} transactions a second through the generated proxy, and {minimal:.0f} "
                  f"through a minimal one: {generated / minimal:.2f}")

    def loss(self) -> None:
        def lose(primary: Host) -> None:
            primary.unplug()
            primary.kill()

        self.measure(self.pooled, self.options.other_runs, {"Lost host": lose})

    def slowness(self) -> None:
        def with_archive(primary: Host, seconds: int, segments: int) -> None:
            self.archive_delay.write_text(str(seconds))
            for _ in range(segments):
                primary.sql("SELECT pg_switch_wal() FROM pg_create_restore_point('bench')")
            self.switch_over(primary)

        def with_dirty_buffers(primary: Host) -> None:
            primary.sql("CREATE TABLE IF NOT EXISTS dirty (filler char(1000)) WITH (fillfactor = 10);"
                        "TRUNCATE dirty; INSERT INTO dirty SELECT '' FROM generate_series(1, 32768)")
            self.switch_over(self.settle())

        self.measure(self.pooled, self.options.other_runs, {
            "Plain switchover": self.switch_over,
            "Archiving takes 8 s": lambda primary: with_archive(primary, 8, 1),
            f"Backlog of {BACKLOG_SEGMENTS} segments": lambda primary: with_archive(primary, 1, BACKLOG_SEGMENTS),
            "256 MB of dirty buffers": with_dirty_buffers,
        })

    def balancer(self) -> None:
        proxies = [Proxy(self.cluster, host) for host in self.cluster.hosts]
        balancer = Balancer(self.cluster.hosts)
        # Without this option, libpq would hide a connection to a standby.
        target = f"{proxies[0].client} hostaddr={balancer.address} target_session_attrs=any"
        self.measure(target, self.options.other_runs, {"Switchover behind the mock balancer": self.switch_over})
        balancer.stop()
        for proxy in proxies:
            proxy.stop()
            self.cluster.healthy().command("proxy", "remove", proxy.host.address)

    def memory(self) -> None:
        time.sleep(self.options.idle_seconds)
        processes = [Path("/proc", process) for host in self.cluster.hosts
                     for process in run("ip", "netns", "pids", host.name).split()]
        sizes = [int(re.findall(r"Pss: +(\d+)", (process / "smaps_rollup").read_text())[0])
                 for process in processes if os.path.realpath(process / "exe") == self.cluster.hosts[0].program]
        print(f"Idle memory of {len(sizes)} agents and guards (PSS): {sum(sizes) / 1024:.1f} MiB")

    def tuning(self) -> None:
        self.load_data(self.options.scale)
        self.settle().sql("CREATE EXTENSION pg_prewarm")
        cold, warm = {"true": 0.0, "false": 0.0}, {"true": 0.0, "false": 0.0}
        for is_tuned in ("true", "false", "false", "true") * self.options.tuning_rounds:
            self.cluster.configure(f"--set=auto_tune={is_tuned}")
            self.cluster.healthy().command("stop-cluster", "--force")
            self.cluster.hosts[0].command("start-cluster")
            buffers = self.settle().sql("SHOW shared_buffers")
            first = throughput(self.pooled, WARM_UP_SECONDS)
            self.warm_up()
            later = throughput(self.pooled, self.options.seconds)
            cold[is_tuned] += first
            warm[is_tuned] += later
            print(f"shared_buffers = {buffers}: {first:.0f} transactions a second at first, and {later:.0f} warm")
        for title, rates in (("after the start", cold), ("warm", warm)):
            print(f"Tuned against stock settings, {title}: {rates['true'] / rates['false']:.2f}")

    def warm_up(self) -> None:
        """Fills the buffer caches, and lets the pooled backends map their pages."""
        for host in self.cluster.hosts:
            host.sql("SELECT pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey')")
        throughput(self.pooled, WARM_UP_SECONDS, "--select-only")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="the patroni-raft binary")
    parser.add_argument("cases", nargs="+", choices=CASES)
    parser.add_argument("--patroni", type=os.path.abspath, help="also measure this Patroni; see bench/patroni")
    parser.add_argument("--runs", type=int, default=25, help="of the switchover and the stop")
    parser.add_argument("--other-runs", type=int, default=5)
    parser.add_argument("--patroni-runs", type=int, default=3)
    parser.add_argument("--idle-seconds", type=int, default=90)
    parser.add_argument("--scale", type=int, default=200, help="pgbench's scale for the tuning; 200 is 3 GB")
    parser.add_argument("--seconds", type=int, default=30, help="of each pgbench run for the tuning and the throughput")
    parser.add_argument("--tuning-rounds", type=int, default=1, help="each round has four pgbench runs")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.patroni and "tuning" in options.cases:
        parser.error("the tuning changes the data: run it without --patroni")
    if "bare" in options.cases and (options.patroni or options.cases[-1] != "bare"):
        parser.error("the case bare ends the agents: run it last, and without --patroni")
    if options.inside is None:
        os.environ["PYTHONUNBUFFERED"] = "1"
        run_in_namespaces()

    os.chdir(options.inside)
    cases = Cases(options)
    print("| Case | System | Runs | Pause, median | Maximum | Client errors | Read-only errors |\n" + "|---" * 7 + "|")
    cases.run_all(options.cases)
    if options.patroni:
        cases.patroni = Patroni(cases.cluster, options.patroni)
        cases.proxy.adapt_to_patroni()
        cases.run_all([case for case in options.cases if case in PATRONI_CASES])
        cases.patroni.use_fastest_settings()
        cases.run_all([case for case in options.cases if case in PATRONI_CASES])


if __name__ == "__main__":
    main()
