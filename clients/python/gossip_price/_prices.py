from __future__ import annotations

import math
import threading
import time
from collections.abc import Iterator
from datetime import datetime, timezone
from typing import TYPE_CHECKING

from ._events import follow_rounds
from ._nodes import ask_nodes, complete_since
from ._pages import StatementRange
from ._rounds import prices_of_rounds
from ._settings import Options, Settings, ignore, read_settings
from ._stall_warning import is_stalled, warn_about_stall
from ._trust import with_trust
from ._types import Price, PriceError, error_of

if TYPE_CHECKING:
    from typing_extensions import Unpack

_REPEATED_ROUNDS = 12
"""Rounds that are read again after events were missed, since their prices may have changed."""
_RETRY_SECONDS = 5.0


def latest_price(pair: str, **options: Unpack[Options]) -> Price:
    """The newest price of a pair: the median of the statements that the nodes have of its round.

    :param pair: such as ETH-USD
    :param options: see :class:`Options`; `nodes` and `signers` or `pin` are required
    :raises PriceError: when no node has a price that meets the options
    """
    settings = with_trust(read_settings(pair, options))
    found = prices_of_rounds(ask_nodes(settings), settings)
    settled = found.settled_round
    # Some nodes returned a later round only, or all statements of this one are disputed.
    if settled < math.inf and (found.unsettled_round or not found.prices or found.prices[-1].round != settled):
        found = prices_of_rounds(ask_nodes(settings, StatementRange(int(settled) - 1)), settings)
    for problem in found.problems:
        settings.on_problem(problem)
    if not found.prices:
        raise error_of(found.problems)
    newest = found.prices[-1]
    if newest.time.timestamp() < time.time() - settings.max_age:
        text = f"the newest price of {pair} is from {newest.time.isoformat()}, which is older than max_age"
        now = datetime.now(timezone.utc).isoformat(timespec="seconds")
        raise PriceError("too-old", f"{text}: this device shows {now}", found.problems)
    return newest


def watch_prices(pair: str, **options: Unpack[Options]) -> Iterator[Price]:
    """The newest price, and then the price of every later round.

    A round comes again, with another `id`, when its median changes because more of its statements are stored, or with
    `provisional` false when a provisional price is stored. Reconnects and continues after interruptions, for as long as
    it takes. Without `on_problem`, it issues one RuntimeWarning per interruption, so that a wrong option doesn't look like
    the wait for the next round.

    :param options: see :class:`Options`
    """
    return _watch(read_settings(pair, options))


def _watch(settings: Settings) -> Iterator[Price]:
    returned: dict[int, tuple[str, bool]] = {}
    first = None if settings.after_round is None else settings.after_round + 1
    newest = first or 0
    changed: float = newest
    """The oldest round that may have changed."""
    is_range = first is not None
    """Whether rounds were missed, all of which have to be read."""
    has_warned = False
    """There is at most one warning until prices flow again."""
    lock, is_due, stop = threading.Lock(), threading.Event(), threading.Event()

    def on_round(round_: float) -> None:
        nonlocal changed
        with lock:
            changed = min(changed, round_)
        is_due.set()

    def on_gap() -> None:
        nonlocal is_range
        is_range = first is not None
        on_round(newest - _REPEATED_ROUNDS)

    for node in settings.nodes:
        arguments = (node, settings.pair, settings.provisional, stop, on_round, on_gap)
        threading.Thread(target=follow_rounds, args=arguments, daemon=True).start()
    try:
        while True:
            is_due.clear()
            with lock:
                first_round = None if first is None else int(max(first, min(changed, newest)))
                changed = math.inf
                was_range, is_range = is_range, False
            try:
                # From then on, older versions that contradict the newest one do not count.
                settings = with_trust(settings)
                on_verified = settings.on_progress if was_range else lambda part: None
                answers = ask_nodes(settings, StatementRange(first_round, is_range=was_range), on_verified=on_verified)
                result = prices_of_rounds(answers, settings)
                prices, problems = result.prices, result.problems
            except PriceError as error:
                answers, prices, problems = [], [], error.problems
            for problem in problems:
                settings.on_problem(problem)
            is_complete = not was_range or first_round is None or (
                bool(answers) and complete_since(answers, first_round) <= first_round
            )
            cannot_catch_up = not is_complete and bool(problems)
            is_interrupted = cannot_catch_up or is_stalled(answers, prices, problems, settings.max_age)
            if is_interrupted and not has_warned and settings.on_problem is ignore:
                warn_about_stall(problems, settings)
                has_warned = True
            if not is_complete or not any(answer.statements for answer in answers):
                with lock:
                    changed = min(changed, math.inf if first_round is None else first_round)
                    is_range = is_range or was_range
                time.sleep(_RETRY_SECONDS)
                continue
            if result.unsettled_round is not None:
                with lock:
                    changed = min(changed, result.unsettled_round)
            for price in prices:
                if first is None and price.time.timestamp() >= time.time() - settings.max_age:
                    first = price.round
                id_, was_provisional = returned.get(price.round, ("", False))
                is_known = id_ == price.id and (price.provisional or not was_provisional)
                if first is None or price.round < first or is_known:
                    continue
                returned[price.round] = price.id, price.provisional
                newest = max(newest, price.round)
                if not is_interrupted:
                    has_warned = False
                yield price
            is_due.wait()
    finally:
        stop.set()
