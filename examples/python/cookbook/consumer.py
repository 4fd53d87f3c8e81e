"""A consumer for kazoo's `LockingQueue` that survives a lost connection or session."""

from contextlib import suppress
from dataclasses import dataclass
from uuid import uuid4

from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError, NoNodeError

from common import Watch, retry, wait_for


@dataclass
class Item:
    name: str
    data: bytes


class Consumer:
    """Replaces `LockingQueue.get` and `consume`, and uses the same znodes."""

    def __init__(self, client: KazooClient, path: str) -> None:
        self.client = client
        self.entries = f"{path}/entries"
        self.claims = f"{path}/taken"
        self.id = uuid4().hex.encode()

    def take(self) -> Item:
        """Waits for an item that no other consumer has, and claims it."""
        return wait_for(self._claim_first)

    def finish(self, item: Item) -> bool:
        """Removes the item. Returns False if the claim was lost, and the item is still queued."""
        return retry(self._remove, item.name)

    def _claim_first(self, watch: Watch) -> Item | None:
        self.client.ensure_path(self.entries)
        self.client.ensure_path(self.claims)
        self.client.get_children(self.claims, watch)

        for name in sorted(self.client.get_children(self.entries, watch)):
            claim = f"{self.claims}/{name}"
            # The claim that exists may be this consumer's own, if a reply was lost.
            with suppress(NodeExistsError):
                self.client.create(claim, self.id, ephemeral=True)
            if self._has_claim(name):
                try:
                    return Item(name, self.client.get(f"{self.entries}/{name}")[0])
                except NoNodeError:  # Another consumer has just finished it.
                    with suppress(NoNodeError):
                        self.client.delete(claim)
        return None

    def _remove(self, name: str) -> bool:
        if self._has_claim(name):
            with self.client.transaction() as both:
                both.delete(f"{self.entries}/{name}")
                both.delete(f"{self.claims}/{name}")
        return not self.client.exists(f"{self.entries}/{name}")

    def _has_claim(self, name: str) -> bool:
        try:
            return bool(self.client.get(f"{self.claims}/{name}")[0] == self.id)
        except NoNodeError:
            return False
