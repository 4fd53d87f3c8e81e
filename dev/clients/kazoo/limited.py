"""Exceeds the server's client limits for ten session timeouts. Arguments: server, timeout in ms."""

import sys
import time

from kazoo.client import KazooClient


def connect(server: str, timeout: float, events: list[str]) -> KazooClient:
    client = KazooClient(server, timeout=timeout)
    client.start()
    client.add_listener(events.append)
    return client


def main(server: str, timeout: float) -> None:
    events: list[str] = []
    deep, busy = connect(server, timeout, events), connect(server, timeout, events)
    print("ready", flush=True)
    results = [deep.set_async("/slow", bytes(100)) for _ in range(1000)]
    # This is more than the sockets hold, and kazoo disconnects if a write blocks.
    results += [busy.set_async("/slow", bytes(900_000)) for _ in range(14)]
    for _ in range(100):
        results.append(busy.set_async("/slow", bytes(1)))
        time.sleep(timeout / 10)
    print("delayed", sum(result.ready() for result in results), flush=True)
    for result in results:
        result.get()
    print("events", events, flush=True)
    deep.stop()
    busy.stop()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]) / 1000)
