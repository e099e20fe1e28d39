"""Reaches a host whose first address drops packets.

urllib moves on to a host's next address only when its timeout has passed. That timeout also limits the wait for the
response, so shortening it would cut off slow nodes. Instead, a request that gets no response is joined by a second one
with a short timeout. Both use the same opener, so an application's TLS settings and handlers still apply.
"""

import socket
import threading
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from http import HTTPStatus
from http.client import HTTPResponse
from typing import Any
from urllib.error import HTTPError

# The second request starts after this fraction of the timeout.
_HEAD_START_FRACTION = 0.1
# It gives each address this fraction of the timeout.
_ADDRESS_FRACTION = 0.2


def download_from_any_address[Result](
    send: Callable[[float], HTTPResponse], read: Callable[[HTTPResponse], Result], host: str | None, timeout: float
) -> Result:
    """Returns what `read` makes of the response, or raises the error of `send` or `read`.

    :param send: sends the request with a given socket timeout
    :param read: reads a response, and closes it
    """
    first = start_in_thread(lambda: send(timeout))
    wait([first], timeout * _HEAD_START_FRACTION)
    if first.done() or not _has_several_addresses(host):
        return read(first.result())

    # The short timeout also applies to pauses in the body, so the first request is kept until that body is complete.
    second = start_in_thread(lambda: read(send(timeout * _ADDRESS_FRACTION)))
    attempts: list[Future[Any]] = [first, second]
    wait(attempts, return_when=FIRST_COMPLETED)
    if first.done() or not _is_conclusive(second):
        second.add_done_callback(_close)
        return read(first.result())

    first.add_done_callback(_close)
    return second.result()


def start_in_thread[Result](action: Callable[[], Result]) -> Future[Result]:
    attempt: Future[Result] = Future()

    def run() -> None:
        try:
            attempt.set_result(action())
        except BaseException as error:  # The future passes it on to the caller.
            attempt.set_exception(error)

    # An executor's thread would keep the program from exiting while it waits for a dead address.
    threading.Thread(target=run, daemon=True).start()
    return attempt


def _has_several_addresses(host: str | None) -> bool:
    try:
        return len(socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)) > 1
    except OSError:
        # The first request reports this error, unless a proxy resolves the name for it.
        return False


def _is_conclusive(attempt: Future[Any]) -> bool:
    """After a timeout, a rate limit or a server error, the node may just be busy with the first request."""
    error = attempt.exception()
    if isinstance(error, HTTPError):
        return error.code < 500 and error.code != HTTPStatus.TOO_MANY_REQUESTS
    return error is None


def _close(attempt: Future[Any]) -> None:
    outcome = attempt.exception() or attempt.result()
    if isinstance(outcome, (HTTPResponse, HTTPError)):
        outcome.close()
