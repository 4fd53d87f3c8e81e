"""What the cookbook's programs share."""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from threading import Event, Lock, Thread
from typing import TypeVar

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionClosedError, NodeExistsError, NoNodeError
from kazoo.retry import KazooRetry

T = TypeVar("T")
Watch = Callable[[object], None]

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


def retry(request: Callable[..., T], *arguments: object, **options: object) -> T:
    """Repeats a request after a lost connection or session. It must be safe to repeat."""
    result: T = KazooRetry(max_tries=-1, max_delay=2)(request, *arguments, **options)
    return result


class EphemeralNode:
    """An ephemeral znode that is created again whenever it is missing.

    That happens when this session expires, or the session of an earlier run that had the znode.
    """

    def __init__(self, client: KazooClient, path: str, data: bytes) -> None:
        self.client = client
        self.path = path
        self.data = data
        # Without the lock, the znode could come back with the data that `set` has just replaced.
        self.lock = Lock()
        self._on_change(None)

    def set(self, data: bytes) -> None:
        """Changes the data. A missing znode comes back with it."""
        with self.lock, suppress(NoNodeError):
            self.data = data
            retry(self.client.set, self.path, data)

    def _on_change(self, _event: object) -> None:
        with self.lock, suppress(NodeExistsError, ConnectionClosedError):
            retry(self._create_if_missing)

    def _create_if_missing(self) -> None:
        if not self.client.exists(self.path, watch=self._on_change):
            self.client.create(self.path, self.data, ephemeral=True, makepath=True)


def write(client: KazooClient, path: str, data: bytes) -> None:
    """Sets a persistent znode, and creates it if necessary."""
    try:
        retry(client.create, path, data, makepath=True)
    except NodeExistsError:
        retry(client.set, path, data)


def wait_for(look: Callable[[Watch], T | None]) -> T:
    """Calls `look` until it returns a true value. It must set the watch that it is given.

    When the connection breaks, kazoo calls each watch once and forgets it. So every call of the
    watch counts, whatever its event.
    """
    changed = Event()

    def watch(_event: object) -> None:
        changed.set()

    while True:
        changed.clear()
        found = retry(look, watch)
        if found:
            return found
        changed.wait()


@contextmanager
def notice_disconnection(client: KazooClient) -> Iterator[Event]:
    """Yields an event that is set when the connection breaks, and stays set.

    It is too late to wait for the state LOST, which kazoo reports only once it reaches a server.
    """
    disconnected = Event()

    def on_state(_state: str) -> None:
        disconnected.set()

    client.add_listener(on_state)
    if not client.connected:
        disconnected.set()
    try:
        yield disconnected
    finally:
        client.remove_listener(on_state)


def wait_for_enter() -> None:
    """Stands for the real work of a program. Also returns when the input ends."""
    print("Press Enter to continue.")
    sys.stdin.readline()


def wait_for_enter_unless(stop: Event) -> bool:
    """Stands for the last work of a program. Returns False if `stop` is set first."""
    print("Press Enter to continue.")
    while not stop.is_set():
        if _first_enter().wait(0.1):
            return not stop.is_set()
    return False


@cache
def _first_enter() -> Event:
    pressed = Event()

    def read() -> None:
        # A thread that waits in `sys.stdin` would make Python abort at its exit.
        os.read(sys.stdin.fileno(), 1024)
        pressed.set()

    Thread(target=read, daemon=True).start()
    return pressed


def wait_for_ctrl_c() -> None:
    """Blocks until the process is stopped, while kazoo calls listeners on its own thread."""
    Event().wait()
