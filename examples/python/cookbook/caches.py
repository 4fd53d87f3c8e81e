"""Keeps the prices in memory, and looks up each product that is typed."""

import sys
from threading import Event

from kazoo.client import KazooClient
from kazoo.recipe.cache import TreeCache, TreeEvent

from common import connect


def run(client: KazooClient) -> None:
    loaded = Event()

    def on_event(event: TreeEvent) -> None:
        if event.event_type == TreeEvent.INITIALIZED:
            loaded.set()

    prices = TreeCache(client, "/shop/prices")
    prices.listen(on_event)
    prices.start()
    if not loaded.wait(30):
        sys.exit("the prices are not loaded")

    print("Type a product.")
    for product in map(str.strip, sys.stdin):
        price = prices.get_data(f"/shop/prices/{product}")
        print(f"{product}: {price.data.decode() if price else 'unknown'}")
    prices.close()


if __name__ == "__main__":
    with connect() as client:
        run(client)
