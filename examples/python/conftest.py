"""A pytest fixture that runs Rookeeper."""

import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture
def rookeeper(tmp_path: Path) -> Iterator[str]:
    """Starts an empty server, and yields its address."""
    ready = tmp_path / "ready"
    server = subprocess.Popen([
        os.environ.get("ROOKEEPER_BIN", "rookeeper"), "server", "--ready-file", ready,
        "-Dzookeeper.admin.enableServer=false", "0", tmp_path / "data",
    ])
    try:
        deadline = time.monotonic() + 30
        while not ready.exists():
            assert server.poll() is None, "the server exited"
            assert time.monotonic() < deadline, "the server is not ready after 30 seconds"
            time.sleep(0.01)
        yield dict(line.split("=", 1) for line in ready.read_text().splitlines())["client"]
    finally:
        server.kill()
        server.wait(30)
