"""pgbench as the load of an application."""
import re
import subprocess
import threading
import time

from hosts import BIN_DIR, run

PGBENCH = f"{BIN_DIR}/pgbench"
CLIENTS = 4


def throughput(connection_string: str, seconds: int, *options: str) -> float:
    printed = run(PGBENCH, "-n", f"-c{CLIENTS}", f"-T{seconds}", *options, connection_string)
    return float(re.findall(r"tps = ([\d.]+)", printed)[0])


class Load:
    """pgbench ends a client after an error, so each has a process that starts again. All clients share the rate."""

    def __init__(self, connection_string: str, rate: float | None = None) -> None:
        self.options = [] if rate is None else [f"--rate={rate / CLIENTS}"]
        self.errors: list[str] = []
        self.is_stopped = False
        self.threads = [threading.Thread(target=self.repeat, args=[connection_string], daemon=True)
                        for _ in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def repeat(self, connection_string: str) -> None:
        while not self.is_stopped:
            process = subprocess.Popen([PGBENCH, "-n", "-T86400", *self.options, connection_string], text=True,
                                       stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
            while process.poll() is None and not self.is_stopped:
                time.sleep(0.2)
            process.kill()
            if message := process.communicate()[1]:
                self.errors.append(message)

    def stop(self) -> None:
        self.is_stopped = True
        for thread in self.threads:
            thread.join()
