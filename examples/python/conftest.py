"""pytest fixtures that run Rookeeper: one server, or an ensemble with faults."""

import os
from collections.abc import Iterator
from subprocess import PIPE, Popen, run

import pytest

PROGRAM = os.environ.get("ROOKEEPER_BIN", "rookeeper")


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


class Ensemble:
    """A running ensemble, whose connect string is in `servers`."""

    def __init__(self, process: Popen[str]) -> None:
        assert process.stdin is not None and process.stdout is not None
        self.commands = process.stdin
        self.replies = process.stdout
        self.servers = self.replies.readline().strip()
        assert self.servers, "the ensemble exited"

    def control(self, command: str) -> None:
        """Sends a command such as `pause leader`, and waits until it has taken effect."""
        print(command, file=self.commands, flush=True)
        reply = self.replies.readline()
        assert reply.startswith("ok "), reply

    def disconnect(self, session: int) -> None:
        """Drops the connection of a session, which stays alive."""
        self._sessions("disconnect", session)

    def expire(self, session: int) -> None:
        """Ends a session, as its timeout would."""
        self._sessions("close", session)

    def _sessions(self, action: str, session: int) -> None:
        command = [PROGRAM, "sessions", action, str(session), "--server", self.servers]
        run(command, check=True, timeout=30)


@pytest.fixture
def ensemble() -> Iterator[Ensemble]:
    """Starts three empty servers. With this tick, a session times out after at most 4 seconds."""
    command = [PROGRAM, "ensemble", "--temporary", "tickTime=200"]
    with Popen(command, stdin=PIPE, stdout=PIPE, text=True) as process:
        yield Ensemble(process)
