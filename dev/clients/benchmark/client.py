"""kazoo, asked as main.rs asks the others: client.py HOST:PORT get OUTSTANDING SECONDS."""

import os
import sys
import time

from kazoo.client import KazooClient

server, _, outstanding, seconds = sys.argv[1:]
client = KazooClient(server, timeout=30)
client.start()
answered = 0


def ask():
    client.get_async("/value").rawlink(got)


def got(answer):
    global answered
    assert answer.get()[0]
    answered += 1
    ask()


for _ in range(int(outstanding)):
    ask()
time.sleep(1)
before = answered
time.sleep(int(seconds))
print((answered - before) / int(seconds), flush=True)
# Its threads would go on asking while it closes.
os._exit(0)
