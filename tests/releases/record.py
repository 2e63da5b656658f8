"""Runs a released build through a scenario, and records its responses and its files. Called by ./add."""
import contextlib
import gzip
import json
import os
import re
import sys
import threading
from pathlib import Path

from cluster import ROOT, running, wait

DOCUMENTS = ["/patroni", "/cluster", "/history", "/state", "/events", "/explain", "/slots", "/site", "/failsafe",
             "/config/history", "/config/schema", "/raft/members", "/ui/trend"]
COMMANDS = ["list -e -f json", "history -f json", "explain -f json", "events --format json", "raft members -f json",
            "raft status -f json", "slots -f json"]
# The keys below these keys are chosen by the user.
USER_MAPS = {"config", "tags", "Tags"}
FUTURE = "2099-01-01T03:00:00+00:00"


def key_paths(value, path=""):
    """The paths of all keys. The items of a list and the names of nodes become *."""
    if isinstance(value, list):
        for item in value:
            yield from key_paths(item, f"{path}*.")
    elif isinstance(value, dict):
        for key, below in value.items():
            name = path + re.sub(r"^(node|witness)\d$", "*", key)
            yield name
            if key not in USER_MAPS:
                yield from key_paths(below, name + ".")


class Recording:
    def __init__(self, nodes, names, target):
        self.nodes, self.names, self.target = nodes, names, target
        self.node1, self.node2, self.witness = nodes
        self.states = []

    def save(self, name, content):
        file = self.target / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(gzip.compress(content, mtime=0) if name.endswith(".gz") else content)

    def save_json(self, name, value):
        self.save(name, json.dumps(value, indent=1).encode() + b"\n")

    def has(self, route):
        return f"route {route}" in self.names

    def observe(self):
        """Notes the JSON keys and the metrics of all running nodes, and the cluster state of the witness."""
        self.states.append(self.witness.get("/state"))
        for node in self.nodes:
            for path in DOCUMENTS:
                if self.has(f"GET {path}"):
                    self.names.update(f"response GET {path}: {key}" for key in key_paths(node.get(path)))
            metrics = node.request("GET", "/metrics")[1]
            self.names.update(f"metric {name}" for name in re.findall(r"(?m)^# TYPE (\w+)", metrics))
            for name, labels in re.findall(r"(?m)^(\w+)\{(.*)\}", metrics):
                self.names.update(f"metric {name} {label}" for label in re.findall(r'(\w+)="', labels))

    def observe_commands(self):
        for line in COMMANDS:
            if f"command patroni-raft {line.split()[0]}" in self.names:
                output = self.node1.command(line)
                for document in output.splitlines() if line.startswith("events") else [output]:
                    self.names.update(f"output {line}: {key}" for key in key_paths(json.loads(document)))

    def healthy(self):
        """Waits for a primary with a streaming replica, and returns both."""
        def roles():
            members = {m["name"]: m for m in self.witness.get("/cluster").get("members", [])}
            for primary, replica in ((self.node1, self.node2), (self.node2, self.node1)):
                one, other = members.get(primary.name, {}), members.get(replica.name, {})
                if (primary.get("/primary") and replica.get("/replica").get("replication_state") == "streaming"
                        and other.get("state") == "streaming" and other.get("timeline") == one.get("timeline")):
                    return primary, replica
        return wait("a primary and a streaming replica", roles)

    def synchronous(self):
        primary, replica = self.healthy()
        if "setting dynamic synchronous_mode" in self.names:
            wait("a synchronous standby", lambda: self.member(replica)["role"] == "sync_standby")
        return primary, replica

    def switch_to(self, node):
        """Tries several times, because on a busy machine the candidate can miss the election."""
        for _ in range(5):
            primary, _ = self.synchronous()
            if primary is node:
                return
            status, text = primary.request("POST", "/switchover", {"leader": primary.name, "candidate": node.name})
        raise RuntimeError(f"the switchover to {node.name} failed with status {status}: {text}")

    def member(self, node):
        return next(member for member in self.witness.get("/cluster")["members"] if member["name"] == node.name)

    @contextlib.contextmanager
    def catching(self, file, name):
        """Saves the last version of a file that exists only during an action."""
        done = threading.Event()

        def watch():
            while not done.wait(0.01):
                with contextlib.suppress(FileNotFoundError):
                    self.save(name, file.read_bytes())

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        if not (self.target / name).exists():
            raise RuntimeError(f"{file} did not appear")

    def change_leaders(self):
        """Bootstrap, failover and switchover. Afterwards node2 is the primary, and node1 a new clone."""
        self.healthy()
        self.observe()
        slots = {"archive": {"type": "physical"},
                 "feed": {"type": "logical", "database": "postgres", "plugin": "pgoutput"}}
        wanted = {"synchronous_mode": True, "failsafe_mode": True, "slots": slots}
        self.node1.must("PATCH", "/config", {k: v for k, v in wanted.items() if f"setting dynamic {k}" in self.names})
        primary, replica = self.synchronous()
        primary.crash()
        wait("the failover", lambda: replica.get("/primary"))
        self.observe()
        primary.start()
        self.switch_to(self.node1)
        with self.catching(self.node2.data / "patroni.raft.promoting", "markers/node2/patroni.raft.promoting"):
            self.switch_to(self.node2)
        with self.catching(self.node1.state / "data-directory-work", "state/data-directory-work"):
            self.node1.must("POST", "/reinitialize", {"force": True})
            wait("the clone", lambda: (self.target / "state/data-directory-work").exists())
        self.synchronous()

    def schedule_operations(self):
        """Leaves as many optional parts in the cluster state as the build has."""
        self.node1.must("PATCH", "/config", {"pause": True})
        wait("the pause", lambda: all(node.get("/patroni").get("pause") for node in self.nodes))
        self.observe()
        self.node1.must("PATCH", "/config", {"pause": None, "postgresql": {"parameters": {"max_connections": 60}}})
        wait("a pending restart", lambda: all(self.member(node).get("pending_restart") for node in self.nodes[:2]))
        self.node2.must("POST", "/switchover", {"leader": "node2", "candidate": "node1", "scheduled_at": FUTURE})
        for node, role in ((self.node1, "replica"), (self.node2, "primary")):
            node.must("POST", "/restart", {"schedule": FUTURE, "role": role, "postgres_version": "99.1",
                                           "restart_pending": True, "timeout": 60})
        wait("the scheduled restart", lambda: self.member(self.node2).get("scheduled_restart"))
        self.observe()
        self.observe_commands()

    def force_snapshot(self):
        """Fills the Raft log with changes that have no effect, and saves the segment that the snapshot replaces."""
        # The second link keeps the segment after the agent has deleted it.
        segment = max(self.node1.raft.glob("log-*.raft"))
        os.link(segment, ROOT / "first-segment")
        for _ in range(1000):
            if any(self.node1.raft.glob("snapshot-*.raft*")):
                break
            self.node1.must("PATCH", "/config", {"tags" + "x" * 60000: None})
        wait("the snapshot", lambda: not segment.exists())
        self.save(f"before-snapshot/{segment.name}.gz", (ROOT / "first-segment").read_bytes())

    def write_tail(self):
        self.node1.must("PATCH", "/config", {"maximum_lag_on_failover": 2097152})
        self.node1.must("POST", "/failsafe", {"name": "node2"})
        self.node2.must("DELETE", "/switchover")
        if self.has("POST /fence/{member}"):
            for mode in ("maintenance", "fence"):
                self.node2.must("POST", f"/{mode}/node1", {})
            wait("the manual fence", lambda: self.member(self.node1)["state"] == "stopped")
        self.observe()

    def save_files(self):
        """Saves node1's files, and what the cluster reported up to the last entry in these files."""
        self.save_json("responses/events.json.gz", self.node1.get("/events"))
        self.save_json("responses/members.json", self.node1.get("/raft/members"))
        self.states.append(self.node1.get("/state"))
        wait("node1 to have every observed entry",
             lambda: self.node1.get("/state")["revision"] >= max(state["revision"] for state in self.states))
        self.node1.kill_agent()
        self.save_json("responses/states.json.gz", self.states)
        for file in self.node1.raft.iterdir():
            if file.is_file() and file.name != "lock":
                self.save(f"raft/{file.name}" + (".gz" if file.suffix == ".raft" else ""), file.read_bytes())
        for file in self.node1.state.iterdir():
            if file.is_file() and file.suffix != ".log":
                self.save(f"state/{file.name}", file.read_bytes())
        for node in (self.node1, self.node2):
            for name in ("patroni.raft.incarnation", "patroni.raft.following", "patroni.dynamic.json"):
                if (node.data / name).exists():
                    self.save(f"markers/{node.name}/{name}", (node.data / name).read_bytes())


def main(program, source, declared, target):
    api = Path(source, "src/Api")
    names = set(Path(declared).read_text().splitlines())
    # Each release has a test that its OpenAPI document lists exactly the mapped routes.
    for path, methods in json.loads((api / "OpenApi/openapi.json").read_text())["paths"].items():
        names.update(f"route {method.upper()} {path}" for method in methods)
    with running(program) as nodes:
        recording = Recording(nodes, names, Path(target))
        for step in (recording.change_leaders, recording.schedule_operations, recording.force_snapshot,
                     recording.write_tail, recording.save_files):
            print(step.__name__.replace("_", " "), flush=True)
            step()
    # Some keys appear only in situations that the scenario does not reach.
    seen = {re.split(r"[ .]", name)[-1] for name in names if name.startswith("response ")}
    written = {key for file in api.rglob("*.cs") for key in re.findall(r'\bKey\("(\w+)"\)', file.read_text())}
    names.update(f"key {key}" for key in written - seen)
    recording.save("interface.txt", "".join(f"{name}\n" for name in sorted(names)).encode())


if __name__ == "__main__":
    main(*sys.argv[1:])
