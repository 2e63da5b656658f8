"""Records a cluster that a released build made with init and join, in the middle of its operations. Called by ./add."""
import contextlib
import gzip
import json
import shutil
import signal
import sys
from pathlib import Path

from cluster import BIN_DIR, ROOT, Node, free_ports, processes, send, wait


def command(node, *arguments):
    with open(ROOT / "commands.log", "a") as log:
        if node.run(*arguments, stdout=log, stderr=log).wait(timeout=600) != 0:
            raise RuntimeError((ROOT / "commands.log").read_text())


def file_of(node):
    return str(ROOT / node.name / "main.yml")


def set_up(node, *arguments):
    (ROOT / node.name).mkdir()
    command(node, *arguments, "--name", node.name, "--address", "127.0.0.1", "--file", file_of(node),
            "--bin-dir", str(ROOT / "old"), "--data-dir", str(node.data), "--raft-dir", str(node.raft),
            "--port", str(node.port), "--api-port", str(node.api_port), "--raft-port", str(node.raft_port),
            "--token-file", str(ROOT / "token"))


def save(node, target):
    """Saves the responses first, so that the Raft log contains every entry that they reflect."""
    files = {f"responses/{name}.json.gz": json.dumps(node.get(f"/{name}"), indent=1).encode()
             for name in ("operations", "state")}
    files["main.yml"] = Path(file_of(node)).read_bytes()
    for file in node.raft.iterdir():
        if file.is_file() and file.name != "lock":
            files[f"raft/{file.name}" + (".gz" if file.suffix == ".raft" else "")] = file.read_bytes()
    for name, content in files.items():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        (target / name).write_bytes(gzip.compress(content, mtime=0) if name.endswith(".gz") else content)


def record(nodes, new_major, target):
    first = nodes[0]
    set_up(first, "init", "main")
    for node in nodes[1:]:
        set_up(node, "join")
    wait("two replicas", lambda: [m["state"] for m in first.get("/cluster")["members"]].count("streaming") == 2)
    options = ["--force", "-c", file_of(first)]
    command(first, "restart", "main", "--rolling", "--scheduled", "2099-01-01T03:00:00+00:00", *options)
    save(first, target / "operation")
    command(first, "operation", "cancel", str(first.get("/operations")["operations"][0]["id"]), "-c", file_of(first))
    command(first, "upgrade", "--to", new_major, "--bin-dir", str(ROOT / "new"), "--reserve", "node3", *options)
    save(first, target / "upgrade")


@contextlib.contextmanager
def machines(program):
    """Three empty nodes. Afterwards, ends their processes and removes their files."""
    ROOT.mkdir()
    (ROOT / "old").symlink_to(BIN_DIR)
    ports = free_ports()
    try:
        yield [Node(program, f"node{number}", ports) for number in (1, 2, 3)]
    finally:
        def agents():
            return list(processes(lambda entry: f"\0{ROOT}/node".encode() in (entry / "cmdline").read_bytes()))

        send([pid for pid in agents() if b"main.yml" in Path(f"/proc/{pid}/cmdline").read_bytes()], signal.SIGTERM)
        wait("the nodes to stop", lambda: not agents())
        shutil.rmtree(ROOT)


def main(program, new_bin_dir, new_major, target):
    with machines(program) as nodes:
        (ROOT / "new").symlink_to(new_bin_dir)
        record(nodes, new_major, Path(target))


if __name__ == "__main__":
    main(*sys.argv[1:])
