"""Publishes a setting, or prints it after each change."""

import sys

from kazoo.client import KazooClient

from common import connect, wait_for_ctrl_c, wait_for_enter, write


def publish(client: KazooClient, size: str) -> None:
    write(client, "/config/orders/pool.size", size.encode())

    print("published")
    wait_for_enter()


def subscribe(client: KazooClient) -> None:
    def on_change(size: bytes | None, _stat: object) -> None:
        if size is not None:
            print(f"pool.size={size.decode()}")

    client.DataWatch("/config/orders/pool.size", on_change)

    wait_for_ctrl_c()


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["publish", size]:
                publish(client, size)
            case ["subscribe"]:
                subscribe(client)
            case _:
                sys.exit("usage: publish SIZE | subscribe")
