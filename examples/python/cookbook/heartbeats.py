"""Assigns a job, works on one, or lists the progress of all."""

import sys

from kazoo.client import KazooClient

from common import connect, retry, wait_for_enter, write
from consumer import Consumer


def assign(client: KazooClient, job: str) -> None:
    write(client, f"/kazoo/progress/{job}", b"0")
    retry(client.LockingQueue("/kazoo/jobs").put, job.encode())


def work(client: KazooClient) -> None:
    jobs = Consumer(client, "/kazoo/jobs")
    while True:
        item = jobs.take()
        job = item.data.decode()
        write(client, f"/kazoo/progress/{job}", b"50")
        print(f"working on {job}")
        wait_for_enter()
        write(client, f"/kazoo/progress/{job}", b"100")
        if jobs.finish(item):
            break

    print("done")


def list_jobs(client: KazooClient) -> None:
    for job in sorted(retry(client.get_children, "/kazoo/progress")):
        percent, _stat = retry(client.get, f"/kazoo/progress/{job}")
        print(f"{job}: {percent.decode()}%")


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["assign", job]:
                assign(client, job)
            case ["work"]:
                work(client)
            case ["list"]:
                list_jobs(client)
            case _:
                sys.exit("usage: assign JOB | work | list")
