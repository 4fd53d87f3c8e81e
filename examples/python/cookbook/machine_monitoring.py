"""Reports each line of standard input as a machine's status, or watches all machines."""

import sys
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.recipe.cache import TreeCache, TreeEvent
from kazoo.retry import KazooRetry

from common import connect, keep_ephemeral, wait_for_ctrl_c


def report(client: KazooClient, name: str) -> None:
    status = b"started"
    keep_ephemeral(client, f"/machines/{name}", lambda: status)
    for line in sys.stdin:
        status = line.strip().encode()
        # If the znode is missing, keep_ephemeral creates it with the new status.
        with suppress(NoNodeError):
            retry = KazooRetry(max_tries=-1)
            retry(client.set, f"/machines/{name}", status)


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
