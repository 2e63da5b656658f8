"""The results of all runs on this machine. Each line has the time, the commit, the result and the case."""

import fcntl
import os
import subprocess
import sys
from datetime import datetime, timezone
from pathlib import Path


def path():
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state"
    return Path(os.environ.get("TEST_JOURNAL") or Path(state) / "patroni-raft/test-journal")


def last_passes():
    """The time of each case's last pass, as text that sorts. The line of an interrupted write does not count."""
    lines = path().read_text().splitlines() if path().exists() else []
    passes = sorted(words for words in map(str.split, lines) if len(words) == 4 and words[2] == "passed")
    return {name: time for time, _, _, name in passes}


def current_commit():
    command = ["git", "-C", Path(__file__).parent, "describe", "--always", "--dirty", "--exclude=*"]
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()
    except (OSError, subprocess.CalledProcessError):
        return "unknown"


def append(results):
    start = f"{datetime.now(timezone.utc):%Y-%m-%dT%H:%M:%SZ} {current_commit()}"
    try:
        path().parent.mkdir(parents=True, exist_ok=True)
        with path().open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.writelines(f"{start} {result} {name}\n" for name, result in results.items())
    except OSError as error:
        print(f"The journal was not written ({error}). Set TEST_JOURNAL to another file.", file=sys.stderr)
