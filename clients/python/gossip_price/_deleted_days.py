"""Detects that a period begins with deleted days.

A node that has deleted old days, or has never copied them, returns no rows for them and no error. But its index still
lists their signed records, which is how the client notices.
"""

from collections.abc import Callable

from ._known_rounds import KnownRounds, read_rounds
from ._settings import ignore
from ._types import Price, PriceError


def read_period(known: KnownRounds, rounds: range) -> tuple[list[Price], PriceError | None]:
    """Returns the prices of the rounds, and an error if they start late because no node has an earlier signed day.

    :raises PriceError: in the same cases as `read_rounds`
    """
    proven_days = known.proven_days
    prices, error = _check_start(known, rounds, _read(known, rounds, known.settings.on_progress))
    if error is None or not proven_days.has_unreachable_nodes:
        return prices, error

    # An archive may only have been slower than the node.
    proven_days.retry_unreachable_nodes(proven_days.get_ended_days(rounds))
    return _check_start(known, rounds, _read(known, rounds))


def _read(known: KnownRounds, rounds: range, on_progress: Callable[[float], None] = ignore) -> list[Price]:
    return read_rounds(known, rounds.start, rounds.stop - 1, on_progress)


def _check_start(known: KnownRounds, rounds: range, prices: list[Price]) -> tuple[list[Price], PriceError | None]:
    proven_days = known.proven_days
    for unpriced in reversed(_list_unpriced_ranges(known, rounds, prices)):
        count_before = len(proven_days.get_prices(unpriced))
        day = proven_days.find_deleted_day(unpriced)
        if day is not None:
            message = (
                f"no node has all prices of the signed day {day}, which may have been deleted: "
                "add an archive to the nodes, or choose a later time"
            )
            return prices, PriceError("no-price", message, proven_days.problems)

        was_served_late = len(proven_days.get_prices(unpriced)) > count_before
        if was_served_late:
            return _check_start(known, rounds, _read(known, rounds))
    return prices, None


def _list_unpriced_ranges(known: KnownRounds, rounds: range, prices: list[Price]) -> list[range]:
    """Returns the rounds before the first price, and the empty days from there to the first price of a signed day.

    Deleted days can follow a price, because old days that were never signed are kept.
    """
    first_round = prices[0].round if prices else rounds.stop
    before_first_price = [range(rounds.start, first_round)] if first_round > rounds.start else []
    if not prices:
        return before_first_price

    proven_prices = known.proven_days.get_prices(rounds)
    last_round = proven_prices[0].round if proven_prices else min(rounds.stop - 1, known.newest_round)
    return before_first_price + known.proven_days.list_empty_days(range(first_round, last_round + 1), prices)
