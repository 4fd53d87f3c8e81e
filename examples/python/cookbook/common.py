"""What the cookbook's programs share."""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Event

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError
from kazoo.retry import KazooRetry

SERVERS = os.environ.get("ROOKEEPER_SERVER", "127.0.0.1:2181")


@contextmanager
def connect() -> Iterator[KazooClient]:
    """Opens a session, and closes it at the end of the block."""
    client = KazooClient(SERVERS, timeout=10)
    client.start()

    try:
        yield client
    finally:
        client.stop()
        client.close()


def keep_ephemeral(client: KazooClient, path: str, get_data: Callable[[], bytes]) -> None:
    """Creates an ephemeral znode, and creates it again whenever it is missing.

    That happens when this session expires, or the session of an earlier run that had the znode.
    """

    def create_if_missing(_data: bytes | None, stat: object | None) -> None:
        if stat is None:
            with suppress(NodeExistsError):
                retry = KazooRetry(max_tries=-1)
                retry(client.create, path, get_data(), ephemeral=True, makepath=True)

    client.DataWatch(path, create_if_missing)


def write(client: KazooClient, path: str, data: bytes) -> None:
    """Sets a persistent znode, and creates it if necessary."""
    try:
        client.create(path, data, makepath=True)
    except NodeExistsError:
        client.set(path, data)


def wait_for_enter() -> None:
    """Stands for the real work of a program. Also returns when the input ends."""
    print("Press Enter to continue.")
    sys.stdin.readline()


def wait_for_ctrl_c() -> None:
    """Blocks until the process is stopped, while kazoo calls listeners on its own thread."""
    Event().wait()
