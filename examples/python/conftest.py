"""A pytest fixture that runs Rookeeper."""

import os
from collections.abc import Iterator
from subprocess import PIPE, Popen

import pytest


@pytest.fixture
def rookeeper() -> Iterator[str]:
    """Starts an empty server, and yields its address."""
    command = [os.environ.get("ROOKEEPER_BIN", "rookeeper"), "server", "--temporary"]
    # The end of the block closes the server's input, and waits for its exit.
    with Popen(command, stdin=PIPE, stdout=PIPE, text=True) as server:
        assert server.stdout is not None
        address = server.stdout.readline().strip()
        assert address, "the server exited"
        yield address
