"""Records a cluster from init --production, with backups, a proxy and an unfinished CA rotation. Called by ./add."""
import gzip
import json
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

from cluster import BIN_DIR, ROOT, free_ports, wait
from record_stages import command, file_of, machines, save, set_up


def sql(node, statement):
    socket_directory = (node.data / "postmaster.pid").read_text().splitlines()[4]
    psql = [f"{BIN_DIR}/psql", "-XAt", "-h", socket_directory, "-p", str(node.port), "-U", "postgres"]
    return subprocess.check_output([*psql, "-c", statement], text=True).strip()


def set_up_proxy(node):
    """Uses a token, as a host without an agent does."""
    token = node.run("token", "-c", file_of(node), stdout=subprocess.PIPE).communicate(timeout=120)[0].decode().strip()
    ports = zip(("--port", "--replica-port", "--status-port", "--pgbouncer-port"), free_ports())
    command(node, "proxy", "setup", token, "--directory", str(ROOT / "proxy"),
            "--address", "127.0.0.1", *(str(word) for pair in ports for word in pair))


def record(nodes, target, has_proxy):
    first, repository = nodes[0], ROOT / "repository"
    set_up(first, "init", "main", "--production")
    first.requires_tls = True
    for node in nodes[1:]:
        set_up(node, "join")

    # Each row is in another part of the repository. The whole repository compresses better than its single files.
    options = ["-c", file_of(first)]
    sql(first, "CREATE TABLE orders AS SELECT 'full' AS stored_in")
    command(first, "backup", "setup", "--repo", str(repository), "--option", "compress-type=none", *options)
    sql(first, "INSERT INTO orders VALUES ('diff')")
    command(first, "backup", "now", *options)
    sql(first, "INSERT INTO orders VALUES ('wal')")
    segment = sql(first, "SELECT pg_walfile_name(pg_switch_wal())")
    wait("the archived segment", (first.data / f"pg_wal/archive_status/{segment}.done").exists)
    if has_proxy:
        set_up_proxy(first)
    command(first, "tls", "rotate-ca", *options)

    backups = json.dumps(first.get("/backups"), indent=1)
    save(first, target)
    (target / "responses/backups.json").write_text(backups + "\n")
    for directory in ("tls", "pgbackrest"):
        (target / "raft" / directory).mkdir()
        for file in (first.raft / directory).iterdir():
            if file.is_file():
                content = gzip.compress(file.read_bytes(), mtime=0)
                (target / "raft" / directory / f"{file.name}.gz").write_bytes(content)
    if has_proxy:
        shutil.copytree(ROOT / "proxy", target / "proxy")
    with tarfile.open(target / "repository.tar.xz", "w:xz") as archive:
        archive.add(repository, "repository")


if __name__ == "__main__":
    with machines(sys.argv[1]) as empty_nodes:
        record(empty_nodes, Path(sys.argv[2]), "--proxy" in sys.argv[3:])
