"""Puts a mail into a queue, or sends the queued mails."""

import sys

from kazoo.client import KazooClient

from common import connect, retry, wait_for_enter
from consumer import Consumer


def put(client: KazooClient, mail: str) -> None:
    retry(client.LockingQueue("/kazoo/mails").put, mail.encode())


def take(client: KazooClient) -> None:
    mails = Consumer(client, "/kazoo/mails")
    while True:
        mail = mails.take()
        send(mail.data)
        mails.finish(mail)


def send(mail: bytes) -> None:
    print(f"sending {mail.decode()}")
    wait_for_enter()


if __name__ == "__main__":
    with connect() as client:
        match sys.argv[1:]:
            case ["put", mail]:
                put(client, mail)
            case ["take"]:
                take(client)
            case _:
                sys.exit("usage: put MAIL | take")
