"""Uses the nodes' cursors to tell rounds that a node is still copying from rounds that never had a price.

A node's cursor is its first round that is not final. Nobody signs it, so it can only make the client doubt a list of prices.
"""

from collections.abc import Container

from ._errors import TIMEOUT_MESSAGE, NodeError
from ._request import get_resource_url, is_not_found, request_from_all_nodes, request_json
from ._settings import Settings

# A deadline is a minute and a quiet period after the end of the next round, and a node may take another minute to report it.
_DEADLINE_MARGIN_MS = 120_000


def fetch_cursor(node: str, timeout: float) -> int | None:
    """Returns None for an archive, or a proxy that doesn't forward the route."""
    try:
        response = request_json(get_resource_url(node, "v1/prices/finality", {}), timeout)
    except NodeError as error:
        if is_not_found(error):
            return None
        raise
    cursor = response.get("firstOpenRound") if isinstance(response, dict) else None
    return cursor if isinstance(cursor, int) else None


def query_cursors(settings: Settings) -> dict[str, int | NodeError | None]:
    """Returns each node's cursor, or why it couldn't be read."""
    results = request_from_all_nodes(
        settings, lambda node: fetch_cursor(node, settings.timeout), lambda cursor: isinstance(cursor, int)
    )
    return {node: results.get(node, NodeError("unreachable", TIMEOUT_MESSAGE)) for node in settings.nodes}


def find_open_gap(open_rounds: range, rounds_with_rows: Container[int], newest_round: int, interval_ms: int) -> int | None:
    """Returns the first round that a node may be missing, or None if the rounds can be passed on as they are.

    A round without a row is normal until its deadline, as long as a later one of the rounds shows that the list goes on.

    :param open_rounds: the requested rounds that aren't final, up to `newest_round`
    """
    gap = next((round_ for round_ in open_rounds if round_ not in rounds_with_rows), None)
    if gap is None:
        return None
    is_overdue = (newest_round - gap - 2) * interval_ms >= _DEADLINE_MARGIN_MS
    return gap if is_overdue or open_rounds[-1] not in rounds_with_rows else None
