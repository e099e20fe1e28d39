"""The public function `latest_price`."""

import math
import time
from datetime import UTC, datetime
from typing import Unpack

from ._errors import to_price_error
from ._pinned_trust import refresh_trust
from ._price_pages import PriceQuery, compute_max_pages
from ._query_nodes import NodeResult, query_nodes
from ._round_prices import compute_round_prices
from ._settings import Options, Settings, parse_settings
from ._types import Price, PriceError


def latest_price(pair: str, **options: Unpack[Options]) -> Price:
    """Returns the newest price of a pair, which is the median of the signed statements that the nodes have for its round.

    :param pair: for example ETH-USD
    :param options: see :class:`Options`. `nodes` is required, and so is either `signers` or `pin`
    :raises PriceError: if no node has a price that satisfies the options
    """
    settings = refresh_trust(parse_settings(pair, options))
    newest_rounds = compute_round_prices(query_newest_rounds(settings), settings)
    for problem in newest_rounds.problems:
        settings.on_problem(problem)
    if not newest_rounds.prices:
        raise to_price_error(newest_rounds.problems)

    newest = newest_rounds.prices[-1]
    if newest.time.timestamp() < time.time() - settings.max_age:
        now = datetime.now(UTC).isoformat(timespec="seconds")
        message = (
            f"the newest price for {pair} is older than max_age: it is from {newest.time.isoformat()}, "
            f"and this device's clock shows {now}"
        )
        raise PriceError("too-old", message, newest_rounds.problems)
    return newest


def query_newest_rounds(settings: Settings) -> list[NodeResult]:
    """Fetches the newest settled round, which is the newest round that half of the nodes have reached."""
    results = query_nodes(settings, PriceQuery(max_pages=compute_max_pages(1)))
    newest_rounds = compute_round_prices(results, settings)
    settled_round = newest_rounds.settled_round
    if settled_round == math.inf:
        return results

    has_settled_price = bool(newest_rounds.prices) and newest_rounds.prices[-1].round == settled_round
    if has_settled_price and not newest_rounds.unsettled_round:
        return results

    # Either some nodes are ahead and only returned a later round, or all statements of the settled round are disputed.
    # Fetching from the round before it solves both cases.
    first_round = int(settled_round) - 1
    newest_round = max(statement.round for result in results for statement in result.statements)
    return query_nodes(settings, PriceQuery(first_round, max_pages=compute_max_pages(newest_round + 1 - first_round)))
