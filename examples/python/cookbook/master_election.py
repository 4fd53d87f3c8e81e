"""Waits to be elected, and leads until Enter is pressed."""

import sys

from kazoo.client import KazooClient

from common import connect, wait_for_enter


def run(client: KazooClient, name: str) -> None:
    def lead() -> None:
        print(f"{name} leads")
        wait_for_enter()

    client.Election("/kazoo/master", name).run(lead)


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case [name]:
                run(client, name)
            case _:
                sys.exit("usage: NAME")
