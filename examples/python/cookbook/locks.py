"""Works while holding a lock."""

from kazoo.client import KazooClient

from common import connect, wait_for_enter


def run(client: KazooClient) -> None:
    with client.Lock("/kazoo/locks/report"):
        write_report()

    print("released the lock")


def write_report() -> None:
    print("holding the lock")
    wait_for_enter()


if __name__ == "__main__":
    with connect() as client:
        run(client)
