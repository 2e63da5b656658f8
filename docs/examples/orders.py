"""Stores orders until the sandbox's faults are over, and then checks them. Usage: orders.py wrong|fixed"""
import os
import sys
import time
from pathlib import Path

import psycopg

ITEMS = 10
connection = psycopg.connect(os.environ["DATABASE_URL"])


def reconnect() -> None:
    global connection
    connection.close()
    deadline = time.monotonic() + 120
    while True:
        try:
            connection = psycopg.connect(os.environ["DATABASE_URL"])
            return
        except psycopg.OperationalError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def look_up_price() -> int:
    time.sleep(0.05)
    return 100


def store_wrong(order: int) -> None:
    def execute(sql: str, *values: int) -> None:
        while True:
            try:
                connection.execute(sql, values)
                return
            except psycopg.OperationalError:
                reconnect()  # Wrong: the transaction's earlier statements are gone.

    for item in range(ITEMS):
        execute("INSERT INTO items VALUES (%s, %s, %s)", order, item, look_up_price())
    execute("COMMIT")


def store_fixed(order: int) -> None:
    while True:
        try:
            for item in range(ITEMS):
                connection.execute(
                    "INSERT INTO items VALUES (%s, %s, %s)"
                    " ON CONFLICT (order_id, item) DO UPDATE SET price = excluded.price",
                    (order, item, look_up_price()))
            connection.commit()
            return
        except psycopg.OperationalError:
            reconnect()  # Repeat the whole transaction.


def main() -> int:
    store = {"wrong": store_wrong, "fixed": store_fixed}[sys.argv[1]]
    connection.execute("CREATE TABLE items (order_id int, item int, price int, PRIMARY KEY (order_id, item))")
    connection.commit()
    Path(os.environ["SANDBOX_READY_FILE"]).touch()
    orders = 0
    while not Path(os.environ["SANDBOX_DONE_FILE"]).exists():
        store(orders)
        orders += 1
    reconnect()
    found = len(connection.execute("SELECT item FROM items").fetchall())
    print(f"{orders * ITEMS} items were confirmed, {found} are in the database")
    return 0 if found == orders * ITEMS else 1


if __name__ == "__main__":
    sys.exit(main())
