"""Reports each line of standard input as a machine's status, or watches all machines."""

import sys

from kazoo.client import KazooClient
from kazoo.recipe.cache import TreeCache, TreeEvent

from common import EphemeralNode, connect, wait_for_ctrl_c


def report(client: KazooClient, name: str) -> None:
    machine = EphemeralNode(client, f"/machines/{name}", b"started")
    for line in sys.stdin:
        machine.set(line.strip().encode())


def watch(client: KazooClient) -> None:
    def on_event(event: TreeEvent) -> None:
        node = event.event_data
        if node and node.path.startswith("/machines/"):
            is_down = event.event_type == TreeEvent.NODE_REMOVED
            news = " is down" if is_down else f": {node.data.decode()}"
            print(node.path.removeprefix("/machines/") + news)

    machines = TreeCache(client, "/machines")
    machines.listen(on_event)
    machines.start()

    wait_for_ctrl_c()


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["report", name]:
                report(client, name)
            case ["watch"]:
                watch(client)
            case _:
                sys.exit("usage: report NAME | watch")
