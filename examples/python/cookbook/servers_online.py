"""Announces a server, or follows which servers are online."""

import sys

from kazoo.client import KazooClient
from kazoo.recipe.cache import TreeCache, TreeEvent

from common import EphemeralNode, connect, wait_for_ctrl_c, wait_for_enter


def register(client: KazooClient, name: str) -> None:
    EphemeralNode(client, f"/servers/{name}", b"")

    wait_for_enter()


def follow(client: KazooClient) -> None:
    def on_event(_event: TreeEvent) -> None:
        names = servers.get_children("/servers", default=[])
        print(f"online: [{', '.join(sorted(names))}]")

    servers = TreeCache(client, "/servers")
    servers.listen(on_event)
    servers.start()

    wait_for_ctrl_c()


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["register", name]:
                register(client, name)
            case ["follow"]:
                follow(client)
            case _:
                sys.exit("usage: register NAME | follow")
