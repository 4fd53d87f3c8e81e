"""Waits for the end of maintenance, starts together with a second runner, and counts the runs."""

import sys

from kazoo.client import KazooClient

from common import connect, wait_for, wait_for_enter
from round import Round


def run(client: KazooClient, name: str) -> None:
    wait_for(lambda watch: not client.exists("/maintenance", watch))

    barrier = Round(client, "/load-test", 2)
    barrier.enter()
    runs = client.Counter("/kazoo/counters/runs")
    runs += 1
    print(f"{name} runs, as number {runs.post_value}")
    wait_for_enter()
    barrier.leave()

    print("all have finished")


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case [name]:
                run(client, name)
            case _:
                sys.exit("usage: NAME")
