"""Waits that end early once a stop event is set, for example by the user of `watch_prices`.

Python can't wait for two things at a time, so the event is polled. Only its `is_set` is called, which takes no lock, so a
signal handler may set it too.

The waits have short steps even without an event, because on Windows, Ctrl-C doesn't end a wait for a lock.
"""

import queue
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, wait

_POLL_SECONDS = 0.25


class StoppedError(Exception):
    """Unwinds `watch_prices`, or a thread whose call has ended. It never reaches the user."""


def raise_if_stopped(stop_event: threading.Event | None) -> None:
    if stop_event is not None and stop_event.is_set():
        raise StoppedError


def limit_wait(seconds: float, stop_event: threading.Event | None) -> float:
    """Returns how many of the seconds may pass before the event and Ctrl-C must be checked again.

    :raises StoppedError: if the event is set
    """
    raise_if_stopped(stop_event)
    return min(seconds, _POLL_SECONDS)


def sleep_unless_stopped(seconds: float, stop_event: threading.Event | None) -> None:
    """Raises StoppedError if the event is set before the time has passed."""
    while seconds > 0:
        step = limit_wait(seconds, stop_event)
        time.sleep(step)
        seconds -= step


def get_unless_stopped[Item](items: queue.Queue[Item], deadline: float, stop_event: threading.Event | None) -> Item:
    """Waits for the next item of a queue.

    :param deadline: a time of `time.monotonic`, or infinity
    :raises queue.Empty: if the deadline passes first
    :raises StoppedError: if the event is set first
    """
    while True:
        remaining = max(0.0, deadline - time.monotonic())
        step = limit_wait(remaining, stop_event)
        try:
            return items.get(timeout=step)
        except queue.Empty:
            if step == remaining:
                raise


def wait_for_result[Item](future: Future[Item]) -> Item:
    """Like `future.result()`, but Ctrl-C ends it on every system."""
    while not future.done():
        wait([future], _POLL_SECONDS)
    return future.result()


def yield_unless_stopped[Item](items: list[Item], stop_event: threading.Event | None) -> Iterator[Item]:
    """Raises StoppedError instead of yielding the next item once the event is set."""
    for item in items:
        raise_if_stopped(stop_event)
        yield item
