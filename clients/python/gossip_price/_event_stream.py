"""Follows a node's server-sent events, which tell `watch_prices` when to poll."""

import math
import threading
from collections.abc import Callable
from http.client import HTTPException

from ._errors import MALFORMED_DATA_ERRORS, NodeError
from ._request import get_resource_url, parse_json, request

# Nodes send a keep-alive comment every 15 seconds.
_IDLE_TIMEOUT_SECONDS = 40.0
_MAX_LINE_BYTES = 1_000_000
_INITIAL_RETRY_SECONDS = 1.0
_MAX_RETRY_SECONDS = 30.0
# The client doesn't need events about the node's own state. Any Origin header makes the node omit them.
_HEADERS = {"Accept": "text/event-stream", "Origin": "null"}


def follow_rounds(
    node: str,
    pair: str,
    provisional: bool,
    stop: threading.Event,
    on_round: Callable[[float], None],
    on_gap: Callable[[], None],
) -> None:
    """Follows a node's event stream until `stop` is set, and reconnects after failures. Events are not verified.

    :param on_round: called with a round whose price is new or has changed, or with infinity if there may be new rounds.
        With `provisional`, it is also called when a statement reaches a quorum
    :param on_gap: called when events may have been missed
    """
    last_event_id = ""
    retry_seconds = _INITIAL_RETRY_SECONDS

    def handle_event(name: str, data: str) -> None:
        if name == "reset":
            on_gap()
        elif name in ("round", "signature"):
            event = parse_json(data.encode())
            if name == "round" or (provisional and event.get("provisional")):
                on_round(int(event["round"]))

    while not stop.is_set():
        query = {"pair": pair}
        if last_event_id:
            query["lastEventId"] = last_event_id

        try:
            with request(get_resource_url(node, "v1/stream", query), _IDLE_TIMEOUT_SECONDS, _HEADERS) as response:
                if not last_event_id:
                    on_gap()
                event_name = ""
                while not stop.is_set() and (line := response.readline(_MAX_LINE_BYTES)):
                    retry_seconds = _INITIAL_RETRY_SECONDS
                    field, _, value = line.decode().rstrip("\n").partition(": ")
                    if field == "id":
                        last_event_id = value
                    elif field == "event":
                        event_name = value
                    elif field == "data":
                        handle_event(event_name, value)
        except (NodeError, OSError, HTTPException, *MALFORMED_DATA_ERRORS):
            # Some proxies don't forward event streams. Polling after each failure still finds new rounds, only later.
            on_round(math.inf)

        stop.wait(retry_seconds)
        retry_seconds = min(2 * retry_seconds, _MAX_RETRY_SECONDS)
