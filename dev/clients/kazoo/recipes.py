"""Uses kazoo's recipes as it is told: a line is a command and its words, and is answered by the same line, an arrow
and what came of it. Commands run side by side."""

import sys
import threading
import time
import traceback
from concurrent.futures import FIRST_COMPLETED, Future, wait

import conditions
from kazoo.client import KazooClient
from kazoo.recipe.cache import TreeCache
from kazoo.retry import KazooRetry

client = KazooClient(sys.argv[1], timeout=10, connection_retry=KazooRetry(max_tries=-1), **conditions.client_options())
kept = {}
begun = {}
releases = {}


def count(counter):
    """Reads a number and writes the next, which loses some unless one does it at a time."""
    client.set(counter, b"%d" % (int(client.get(counter)[0]) + 1))


def count_under(kind, path, counter, times):
    for _ in range(int(times)):
        if kind == "election":
            client.Election(path, "python").run(count, counter)
            continue
        kinds = {"lock": client.Lock, "write": client.WriteLock, "semaphore": client.Semaphore}
        lock = kinds[kind](path, "python")
        with lock:
            count(counter)
    return "counted"


def compare_under(path, one, other, times):
    """Who reads never sees what a writer has half done."""
    for _ in range(int(times)):
        with client.ReadLock(path, "python"):
            left, right = client.get(one)[0], client.get(other)[0]
            if left != right:
                raise ValueError(f"{left} is not {right}")
    return "equal"


def write_under(path, one, other, times):
    """Writes both, one after the other, while nobody else reads or writes."""
    for number in range(1, int(times) + 1):
        with client.WriteLock(path, "python"):
            client.set(one, b"%d" % number)
            client.set(other, b"%d" % number)
    return "written"


def lease(path, number):
    semaphore = client.Semaphore(path, "python", max_leases=int(number))
    semaphore.acquire()
    kept.setdefault(path, []).append(semaphore)
    return "leased"


def follow(path):
    cache = TreeCache(client, path)
    cache.start()
    data, children = [], []
    client.DataWatch(path, lambda now, stat: data.append(now))
    client.ChildrenWatch(path, lambda now: children.append(sorted(now)))
    kept[path] = cache, data, children
    return "following"


def seen(path):
    """What all three know: the cache, and what the watches told last."""
    cache, data, children = kept[path]

    def below(node):
        known = cache.get_data(node)
        found = {node: known.data.decode()} if known else {}
        for name in cache.get_children(node) or []:
            found.update(below(f"{node}/{name}"))
        return found

    return f"{sorted(below(path).items())} {data[-1].decode()} {children[-1]}"


def put(kind, path, *items):
    for item in items:
        priority, word = item.split(":")
        {"queue": client.Queue, "locking": client.LockingQueue}[kind](path).put(
            word.encode(), int(priority)
        )
    return "put"


def take(kind, path, number):
    taken = []
    while len(taken) < int(number):
        if kind == "locking":
            queue = client.LockingQueue(path)
            item = queue.get(timeout=30)
            queue.consume()
        else:
            item = client.Queue(path).get()
        if item is None:
            time.sleep(0.01)
        else:
            taken.append(item.decode())
    return taken


def enter(path: str, number: str) -> str:
    kept[path] = client.DoubleBarrier(path, int(number))
    kept[path].enter()
    return "entered"


def add(kind, path, times):
    counter = client.Counter(path, support_curator=kind == "int")
    for _ in range(int(times)):
        counter += 1
    return counter.value


def join(path, name):
    kept[path] = client.Party(path, name)
    kept[path].join()
    return "joined"


def in_background(work):
    """Runs `work` in a thread, and returns the future of its result."""
    future = Future()

    def run():
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def begin(ticket, command, *words):
    begun[ticket] = in_background(lambda: COMMANDS[command](*words))
    return "begun"


def during(kind, path, name, work):
    """Runs `work` while `name` has a lock, a place in a barrier or party, or a queue's first item."""
    if kind == "election":
        client.Election(path, name).run(work)
    elif kind == "barrier":
        barrier = client.DoubleBarrier(path, 2)
        barrier.enter()
        work()
        barrier.leave()
    elif kind == "member":
        join(path, name)
        work()
        kept.pop(path).leave()
    elif kind == "locking":
        queue = client.LockingQueue(path)
        queue.get()
        work()
        queue.consume()
    else:
        kinds = {"lock": client.Lock, "read": client.ReadLock, "write": client.WriteLock, "lease": client.Semaphore}
        with kinds[kind](path, name):
            work()


def acquire(kind, path, name):
    """Returns once `name` holds `path`, which it then does until `release`."""
    held, released = Future(), threading.Event()

    def hold():
        held.set_result("held")
        released.wait()

    holder = in_background(lambda: during(kind, path, name, hold))
    releases[path, name] = released, holder
    wait([held, holder], return_when=FIRST_COMPLETED)
    return held.result() if held.done() else holder.result()


def release(path, name):
    released, holder = releases.pop((path, name))
    released.set()
    holder.result()
    return "released"


COMMANDS = {
    "begin": begin,
    "outcome": lambda ticket: begun[ticket].result() if begun[ticket].done() else "pending",
    "acquire": acquire,
    "release": release,
    "count-under": count_under,
    "compare-under": compare_under,
    "write-under": write_under,
    "lease": lease,
    "return-lease": lambda path: kept[path].pop().release() and "returned",
    "follow": follow,
    "seen": seen,
    "put": put,
    "take": take,
    "hold": lambda path: client.LockingQueue(path).get(timeout=30).decode(),
    "wait-on-barrier": lambda path: "free" if client.Barrier(path).wait(30) else "closed",
    "set-barrier": lambda path: client.Barrier(path).create() or "set",
    "remove-barrier": lambda path: client.Barrier(path).remove() and "removed",
    "enter": enter,
    "leave": lambda path: kept[path].leave() or "left",
    "add": add,
    "join": join,
    "members": lambda path: sorted(kept[path]),
}


def answer(line):
    command, *words = line.split()
    try:
        outcome = COMMANDS[command](*words)
    except Exception as error:
        traceback.print_exc()
        outcome = f"failed: {error!r}"
    print(f"{line} -> {outcome}", flush=True)


client.start()
print("ready", flush=True)
for line in sys.stdin:
    threading.Thread(target=answer, args=(line.strip(),), daemon=True).start()
client.stop()
