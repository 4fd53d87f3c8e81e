"""A pytest plugin that repeats a test's timeout, so that its `tearDown` cannot hang either.

kazoo's lock tests join their threads in `tearDown`. After a timeout such a thread may never end,
and pytest would neither report the test nor run the rest of the file. `test_lock` can time out on
any server: it waits to see the lock free, and the next contender may have taken it by then.
"""

import signal
from collections.abc import Generator

import pytest

INTERVAL_SECONDS = 5


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer() -> Generator[None, bool, bool]:
    """Gives the timer of pytest-timeout an interval. That plugin cancels it after the test."""
    is_set = yield

    remaining_seconds, _ = signal.getitimer(signal.ITIMER_REAL)
    signal.setitimer(signal.ITIMER_REAL, remaining_seconds, INTERVAL_SECONDS)
    return is_set
