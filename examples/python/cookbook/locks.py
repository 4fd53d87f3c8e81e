"""Works while holding a lock."""

from threading import Event

from kazoo.client import KazooClient

from common import connect, notice_disconnection, wait_for_enter_unless


def run(client: KazooClient) -> None:
    while True:
        with client.Lock("/kazoo/locks/report"), notice_disconnection(client) as stop:
            if write_report(stop):
                break
            print("stopped: the lock may be lost")

    print("released the lock")


def write_report(stop: Event) -> bool:
    print("holding the lock")
    return wait_for_enter_unless(stop)


if __name__ == "__main__":
    with connect() as client:
        run(client)
