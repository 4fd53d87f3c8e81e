"""Tests that a worker stays registered through three faults, with the fixture in conftest.py."""

import time
from collections.abc import Callable, Iterator
from queue import Queue

import pytest
from kazoo.client import KazooClient

from conftest import Ensemble
from cookbook.common import EphemeralNode


@pytest.fixture
def client(ensemble: Ensemble) -> Iterator[KazooClient]:
    client = KazooClient(ensemble.servers)
    client.start(timeout=30)
    yield client
    client.stop()
    client.close()


def test_lost_connection(ensemble: Ensemble, client: KazooClient) -> None:
    EphemeralNode(client, "/worker", b"idle")
    session = client.client_id[0]
    states: Queue[str] = Queue()
    client.add_listener(states.put)

    ensemble.disconnect(session)

    assert [states.get(timeout=30), states.get(timeout=30)] == ["SUSPENDED", "CONNECTED"]
    assert find_owner(client) == session


def test_expiry(ensemble: Ensemble, client: KazooClient) -> None:
    EphemeralNode(client, "/worker", b"idle")
    session = client.client_id[0]

    ensemble.expire(session)

    wait_until(lambda: find_owner(client) not in (None, session))


def test_hung_leader(ensemble: Ensemble, client: KazooClient) -> None:
    worker = EphemeralNode(client, "/worker", b"idle")

    ensemble.control("pause leader")
    worker.set(b"busy")
    ensemble.control("resume leader")

    wait_until(lambda: find_owner(client) is not None)
    assert client.retry(client.get, "/worker")[0] == b"busy"


def find_owner(client: KazooClient) -> int | None:
    stat = client.retry(client.exists, "/worker")
    return stat.ephemeralOwner if stat else None


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.02)
