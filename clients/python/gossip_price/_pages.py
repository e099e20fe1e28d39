from __future__ import annotations

import threading
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any

from ._request import request_json, resource_url
from ._settings import Settings
from ._verify import DataFault

_FIRST_PAGE = 100
_LARGEST_PAGE = 500
REPETITIONS = 5
FIRST_RETRY_SECONDS = 1.0
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def time_of(ms: int) -> datetime:
    return EPOCH + timedelta(milliseconds=ms)


@dataclass(frozen=True)
class StatementRange:
    """The statements to read."""

    first_round: int | None = None
    """The oldest round that is needed, by default the newest of the node."""
    end_ms: int | None = None
    """Only statements that were observed before it."""
    is_range: bool = False
    """Whether all of it is needed: each node is waited for as long as it returns pages, and requests that fail after the
    first one are repeated."""


def pages_of(
    node: str, settings: Settings, wanted: StatementRange, stop: threading.Event
) -> Iterator[list[Any]]:
    """Prices of a node with their proofs.

    First the provisional ones, if they are wanted, so that none is missed that is written meanwhile. Then the written
    ones, newest first, until all of the first round have come. Raises DataFault.
    """
    needed = wanted.first_round
    period = {"pair": settings.pair}
    if wanted.end_ms is not None:
        period["to"] = time_of(wanted.end_ms).isoformat(timespec="milliseconds")

    def read(path: str, query: dict[str, str]) -> Any:
        return request_json(resource_url(node, path, query), settings.timeout)

    def read_proved(query: dict[str, str]) -> tuple[list[Any], str | None]:
        try:
            return _page(read("v1/prices", period | query | {"proof": "true"}))
        except DataFault as fault:
            if fault.status != 400:
                raise
            # Release 0.1 doesn't include proofs in lists, so fetch each proof separately.
            rows, next_ = _page(read("v1/prices", period | query))
            first = needed if needed is not None or not rows else rows[0]["round"]
            return [row if row["round"] < first else read(f"v1/prices/{row['id']}", {}) for row in rows], next_

    if settings.provisional:
        try:
            provisional = _page(read("v1/prices/provisional", {"pair": settings.pair}))[0]
        except DataFault:  # Release 0.1 doesn't serve provisional prices.
            provisional = []
        if rows := [row for row in provisional if row["round"] >= (needed or 0)]:
            yield rows
    # Usually one round, and a row that shows that it is complete.
    limit = _FIRST_PAGE if wanted.is_range else min(len(settings.signers) + 1, _LARGEST_PAGE)
    failures = 0
    cursor: str | None = ""
    while cursor is not None:
        try:
            rows, next_ = read_proved({"limit": str(limit)} | ({"cursor": cursor} if cursor else {}))
        except DataFault as fault:
            is_repeated = wanted.is_range and cursor and fault.code == "unreachable" and failures < REPETITIONS
            if not is_repeated or stop.wait(FIRST_RETRY_SECONDS * 2**failures):
                raise
            failures += 1
            # It may take too long, or need too many requests.
            limit = -(-limit // 4)
            continue
        if wanted.is_range and next_ is not None and 2 * len(rows) < limit:
            # Otherwise a node could keep its clients busy for ever.
            raise DataFault("invalid", "it returned pages that are not full")
        if not rows:
            return
        needed = rows[0]["round"] if needed is None else needed
        yield [row for row in rows if row["round"] >= needed]
        if rows[-1]["round"] < needed:
            return
        cursor, failures = next_, 0
        limit = min(2 * limit, _LARGEST_PAGE)


def _page(answer: Any) -> tuple[list[Any], str | None]:
    rows = answer.get("prices") if isinstance(answer, dict) else None
    if not isinstance(rows, list):
        raise DataFault("invalid", "it returned no list of prices: is it a gossip-price node?")
    return rows, answer.get("next")
