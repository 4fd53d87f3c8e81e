"""Waits to be elected, and leads until Enter is pressed."""

import sys
from threading import Event

from kazoo.client import KazooClient

from common import connect, notice_disconnection, wait_for_enter_unless


def run(client: KazooClient, name: str) -> None:
    finished = Event()

    def lead() -> None:
        with notice_disconnection(client) as stop:
            print(f"{name} leads")
            if wait_for_enter_unless(stop):
                finished.set()
            else:
                print(f"{name} does not lead")

    while not finished.is_set():
        client.Election("/kazoo/master", name).run(lead)


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case [name]:
                run(client, name)
            case _:
                sys.exit("usage: NAME")
