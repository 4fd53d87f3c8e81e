"""A kazoo test that uses the fixture in conftest.py."""

from kazoo.client import KazooClient


def test_reads_what_it_wrote(rookeeper: str) -> None:
    client = KazooClient(rookeeper)
    client.start(timeout=30)
    try:
        client.create_async("/greeting", b"hello").get(timeout=30)
        data, stat = client.get_async("/greeting").get(timeout=30)
        assert (data, stat.version) == (b"hello", 0)
    finally:
        client.stop()
        client.close()
