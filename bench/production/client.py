"""An application with one libpq session, which it opens again after an error."""
import ctypes
import resource
import threading
import time

from hosts import wait

LIBPQ = ctypes.CDLL("libpq.so.5")
LIBPQ.PQconnectdb.restype = LIBPQ.PQexec.restype = ctypes.c_void_p
LIBPQ.PQerrorMessage.restype = LIBPQ.PQgetvalue.restype = ctypes.c_char_p
COMMAND_OK, TUPLES_OK = 1, 2
PAUSE_SECONDS = 0.05


class Client:
    def __init__(self, connection_string: str, pause: float = PAUSE_SECONDS) -> None:
        self.commits: list[float] = []
        self.errors: list[str] = []
        self.pause, self.is_stopped = pause, False
        threading.Thread(target=self.write, args=[connection_string.encode()], daemon=True).start()

    def write(self, connection_string: bytes) -> None:
        while not self.is_stopped:
            connection = ctypes.c_void_p(LIBPQ.PQconnectdb(connection_string))
            while not self.is_stopped and self.insert(connection):
                self.commits.append(time.monotonic())
                time.sleep(self.pause)
            if not self.is_stopped:
                self.errors.append(LIBPQ.PQerrorMessage(connection).decode())
            LIBPQ.PQfinish(connection)
            time.sleep(self.pause)

    @staticmethod
    def insert(connection: ctypes.c_void_p) -> bool:
        result = ctypes.c_void_p(LIBPQ.PQexec(connection, b"INSERT INTO visits DEFAULT VALUES"))
        status = LIBPQ.PQresultStatus(result)
        LIBPQ.PQclear(result)
        return status == COMMAND_OK

    def longest_pause(self, since: float) -> float:
        """Waits for 40 more commits, and returns the longest time without a commit."""
        count = len(self.commits)
        wait("commits", lambda: len(self.commits) >= count + 40)
        times = [since, *(at for at in self.commits if at > since)]
        return max(later - earlier for earlier, later in zip(times, times[1:]))


class Session:
    """A login that stays open, so that a statement costs no process and no handshake."""

    def __init__(self, connection_string: str) -> None:
        self.connection = ctypes.c_void_p(LIBPQ.PQconnectdb(connection_string.encode()))

    def run(self, statement: str) -> str:
        """Returns the first value of the result."""
        result = ctypes.c_void_p(LIBPQ.PQexec(self.connection, statement.encode()))
        status = LIBPQ.PQresultStatus(result)
        value = LIBPQ.PQgetvalue(result, 0, 0).decode() if status == TUPLES_OK else ""
        LIBPQ.PQclear(result)
        if status not in (COMMAND_OK, TUPLES_OK):
            raise RuntimeError(f"{statement}: {LIBPQ.PQerrorMessage(self.connection).decode()}")
        return value


class Crowd:
    """Clients that log in and then wait, as the connection pools of many application servers do."""

    def __init__(self, connection_string: str, size: int) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.connections = [ctypes.c_void_p(LIBPQ.PQconnectdb(connection_string.encode())) for _ in range(size)]

    def finish(self) -> int:
        """Lets each client commit, and returns how many fail."""
        failures = sum(not Client.insert(connection) for connection in self.connections)
        for connection in self.connections:
            LIBPQ.PQfinish(connection)
        return failures
