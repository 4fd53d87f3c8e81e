"""Binds a name to an address, resolves it, or draws a unique number."""

import json
import sys

from kazoo.client import KazooClient

from common import connect, retry, wait_for_enter, write


def bind(client: KazooClient, address: str) -> None:
    write(client, "/names/shop/db", json.dumps({"addresses": [address]}).encode())

    print("bound")
    wait_for_enter()


def resolve(client: KazooClient) -> None:
    target, _stat = retry(client.get, "/names/shop/db")
    print("\n".join(json.loads(target)["addresses"]))


def number(client: KazooClient) -> None:
    invoices = client.Counter("/kazoo/numbers/invoices")
    invoices += 1
    print(f"invoice {invoices.post_value}")


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["bind", address]:
                bind(client, address)
            case ["resolve"]:
                resolve(client)
            case ["number"]:
                number(client)
            case _:
                sys.exit("usage: bind ADDRESS | resolve | number")
