"""Runs requests in parallel, in a call that Ctrl-C or an application's time limit may interrupt."""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace

from ._errors import NodeError
from ._settings import Settings
from ._stop_event import wait_for_result
from ._types import PriceError


@contextmanager
def stop_threads_on_exit(settings: Settings) -> Iterator[Settings]:
    """Provides settings with which threads stop reading once the block has ended."""
    stop_event = threading.Event()
    try:
        yield replace(settings, stop_event=stop_event)
    finally:
        stop_event.set()


@contextmanager
def open_thread_pool(size: int) -> Iterator[ThreadPoolExecutor]:
    """Unlike `with ThreadPoolExecutor()`, this doesn't make an interruption wait for the threads.

    Collect all results inside the block, because its end cancels the tasks that haven't started.
    """
    pool = ThreadPoolExecutor(size)
    try:
        yield pool
    except (NodeError, PriceError):
        # The caller may continue, for example with another node, and shares its caches with the threads.
        pool.shutdown()
        raise
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


def map_in_pool[Item, Result](
    pool: ThreadPoolExecutor, action: Callable[[Item], Result], items: Iterable[Item]
) -> Iterator[Result]:
    """Like `pool.map`, but Ctrl-C ends it on every system."""
    tasks = deque(pool.submit(action, item) for item in items)
    try:
        while tasks:
            yield wait_for_result(tasks.popleft())
    finally:
        for task in tasks:
            task.cancel()
