"""Runs the commands of tests/server/limits/refusals.rs. Argument: the server."""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import ZookeeperError


def run(client: KazooClient, words: list[str]) -> int:
    match words:
        case ["lock"]:
            client.create("/app/lock-", ephemeral=True, sequence=True)
        case ["watch"]:
            client.exists("/app", watch=lambda _: None)
        case ["multi"]:
            transaction = client.transaction()
            transaction.set_data("/app", bytes(8000))
            return getattr(transaction.commit()[0], "code", 0)
        case ["set", count, size]:
            for result in [client.set_async("/app", bytes(int(size))) for _ in range(int(count))]:
                result.get()
        case _:
            return client.client_id[0]
    return 0


def main() -> None:
    client = KazooClient(sys.argv[1], timeout=6)
    client.start()
    print("ready", flush=True)
    for line in sys.stdin:
        try:
            code = run(client, line.split())
        except ZookeeperError as error:
            code = error.code
        print(line.strip(), "->", code, flush=True)


main()
