"""Writes to the primary through failovers, and prints its timeline. Usage: psycopg_client.py URI"""
import os
import socket
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg
from psycopg.conninfo import conninfo_to_dict


def connect(uri: str) -> psycopg.Connection:
    settings = conninfo_to_dict(uri)
    for host, port in zip(str(settings["host"]).split(","), str(settings["port"]).split(",")):
        try:
            return psycopg.connect(uri, host=host, port=port)
        except psycopg.OperationalError as error:
            last = error
    raise last


@contextmanager
def deadline(connection: psycopg.Connection, seconds: float) -> Iterator[None]:
    with socket.socket(fileno=os.dup(connection.fileno())) as sock:
        timer = threading.Timer(seconds, sock.shutdown, [socket.SHUT_RDWR])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()


def main() -> None:
    sql = "INSERT INTO visits DEFAULT VALUES RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"
    while True:
        try:
            with connect(sys.argv[1]) as connection:
                while True:
                    with deadline(connection, 5):
                        [(timeline,)] = connection.execute(sql).fetchall()
                        connection.commit()
                    print(timeline, flush=True)
                    time.sleep(0.2)
        except psycopg.OperationalError as error:
            print(error, file=sys.stderr)
            time.sleep(0.2)


if __name__ == "__main__":
    main()
