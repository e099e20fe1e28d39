"""Reaches a host whose first address drops packets.

urllib moves on to a host's next address only when its timeout has passed. That timeout also limits the wait for the
response, so shortening it would cut off slow nodes. Instead, a request that gets no response is joined by a second one
with a short timeout. Both use the same opener, so an application's TLS settings and handlers still apply.
"""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from http import HTTPStatus
from http.client import HTTPResponse
from urllib.error import HTTPError

# The second request starts after this fraction of the timeout.
_HEAD_START_FRACTION = 0.1
# It gives each address this fraction of the timeout.
_ADDRESS_FRACTION = 0.2


def open_at_any_address(send: Callable[[float], HTTPResponse], host: str | None, timeout: float) -> HTTPResponse:
    """Returns or raises the same as `send`, which sends the request with a given socket timeout."""
    first = _start(send, timeout)
    wait([first], timeout * _HEAD_START_FRACTION)
    if first.done() or not _has_several_addresses(host):
        return first.result()

    second = _start(send, timeout * _ADDRESS_FRACTION)
    wait([first, second], return_when=FIRST_COMPLETED)
    is_second_better = not first.done() and _is_conclusive(second)
    used, unused = (second, first) if is_second_better else (first, second)
    unused.add_done_callback(_close)
    return used.result()


def _start(send: Callable[[float], HTTPResponse], timeout: float) -> Future[HTTPResponse]:
    attempt: Future[HTTPResponse] = Future()

    def run() -> None:
        try:
            attempt.set_result(send(timeout))
        except Exception as error:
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


def _is_conclusive(attempt: Future[HTTPResponse]) -> bool:
    """After a timeout, a rate limit or a server error, the node may just be busy with the first request."""
    error = attempt.exception()
    if isinstance(error, HTTPError):
        return error.code < 500 and error.code != HTTPStatus.TOO_MANY_REQUESTS
    return error is None


def _close(attempt: Future[HTTPResponse]) -> None:
    error = attempt.exception()
    if error is None:
        attempt.result().close()
    elif isinstance(error, HTTPError):
        error.close()
