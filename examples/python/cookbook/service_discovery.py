"""Registers an instance of a service, or picks one that accepts requests."""

import random
import sys
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from common import connect, keep_ephemeral, wait_for_enter

# Each instance is a child of this znode. Its name is the address, and its data is the status.
ORDERS = "/kazoo/services/orders"


def register(client: KazooClient, host: str) -> None:
    status = b"UP"
    keep_ephemeral(client, f"{ORDERS}/{host}:8080", lambda: status)
    print("up")
    wait_for_enter()

    status = b"OUT_OF_SERVICE"
    client.set(f"{ORDERS}/{host}:8080", status)
    print("out of service")
    wait_for_enter()


def pick(client: KazooClient) -> None:
    client.ensure_path(ORDERS)

    available = []
    for address in client.get_children(ORDERS):
        with suppress(NoNodeError):  # The instance has just left.
            status, _stat = client.get(f"{ORDERS}/{address}")
            if status == b"UP":
                available.append(address)
    print(f"calling http://{random.choice(available)}" if available else "no instance is up")


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["register", host]:
                register(client, host)
            case ["pick"]:
                pick(client)
            case _:
                sys.exit("usage: register HOST | pick")
