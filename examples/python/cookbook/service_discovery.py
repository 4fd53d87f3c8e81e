"""Registers an instance of a service, or picks one that accepts requests."""

import random
import sys
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from common import EphemeralNode, connect, retry, wait_for_enter

# Each instance is a child of this znode. Its name is the address, and its data is the status.
ORDERS = "/kazoo/services/orders"


def register(client: KazooClient, host: str) -> None:
    instance = EphemeralNode(client, f"{ORDERS}/{host}:8080", b"UP")
    print("up")
    wait_for_enter()

    instance.set(b"OUT_OF_SERVICE")
    print("out of service")
    wait_for_enter()


def pick(client: KazooClient) -> None:
    retry(client.ensure_path, ORDERS)

    available = []
    for address in retry(client.get_children, ORDERS):
        with suppress(NoNodeError):  # The instance has just left.
            status, _stat = retry(client.get, f"{ORDERS}/{address}")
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
