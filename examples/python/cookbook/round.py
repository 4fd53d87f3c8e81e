"""A double barrier that survives a lost connection."""

from contextlib import suppress
from uuid import uuid4

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError, NoNodeError

from common import Watch, retry, wait_for


class Round:
    """Replaces kazoo's `DoubleBarrier`, and uses the same znodes."""

    def __init__(self, client: KazooClient, path: str, size: int) -> None:
        self.client = client
        self.path = path
        self.size = size
        self.own = f"{path}/{uuid4().hex}"
        self.ready = f"{path}/ready"

    def enter(self) -> None:
        """Waits until all runners have entered."""
        with suppress(NodeExistsError):  # The reply to the first attempt was lost.
            retry(self.client.create, self.own, ephemeral=True, makepath=True)
        wait_for(self._is_complete)

    def leave(self) -> None:
        """Waits until all runners have left."""
        retry(self._check_session)
        with suppress(NoNodeError):
            retry(self.client.delete, self.own)

        # The last runner to leave may have removed both znodes.
        with suppress(NoNodeError):
            wait_for(self._is_empty)
            retry(self.client.delete, self.ready)

    def _is_complete(self, watch: Watch) -> bool:
        is_ready = self.client.exists(self.ready, watch) is not None
        self._check_session()
        if not is_ready and len(self.client.get_children(self.path)) >= self.size:
            self.client.ensure_path(self.ready)
            return True
        return is_ready

    def _is_empty(self, watch: Watch) -> bool:
        return set(self.client.get_children(self.path, watch)) <= {"ready"}

    def _check_session(self) -> None:
        # The others may have finished the round, so entering again could wait forever.
        if not self.client.exists(self.own):
            raise RuntimeError("the session has expired, and the others count this runner as gone")
