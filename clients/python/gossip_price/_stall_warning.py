from __future__ import annotations

import time
import warnings
from collections.abc import Sequence

from ._nodes import Answer
from ._settings import Settings
from ._types import NodeProblem, Price, error_of

_FINALITY_SECONDS = 90
"""How long after its last signature a price may be written: the default quiet period, and a margin."""


def is_stalled(
    answers: Sequence[Answer], prices: Sequence[Price], problems: Sequence[NodeProblem], max_age: float
) -> bool:
    """Whether problems keep `watch_prices` from yielding prices, as opposed to the normal wait for the next round."""
    failing_nodes = {problem.node for problem in problems}
    if not failing_nodes or any(answer.node not in failing_nodes for answer in answers):
        return False
    return not prices or _is_next_price_overdue(prices[-1], max_age)


def _is_next_price_overdue(newest: Price, max_age: float) -> bool:
    """If rounds are longer than `max_age`, even a healthy network's newest price is too old for a part of each round."""
    observed = newest.time.timestamp()
    # Rounds are numbered from the Unix epoch, and the time of a price is within its round.
    interval = observed // max(newest.round, 1)
    # The next round can collect signatures until the round after it ends.
    next_round_final = (newest.round + 3) * interval + _FINALITY_SECONDS
    return time.time() > max(observed + max_age, next_round_final)


def warn_about_stall(problems: Sequence[NodeProblem], settings: Settings) -> None:
    """Attributes the warning to the code that iterates over `watch_prices`, and never raises."""
    suspects = "pair, nodes, signers and network" if settings.pin is None else "pair, nodes and pin"
    message = (
        f"watch_prices is not getting prices of {settings.pair}, and keeps trying. {error_of(problems)}. "
        f"Check the {suspects}. To handle such problems yourself, pass on_problem."
    )
    try:
        warnings.warn(message, RuntimeWarning, stacklevel=3)
    except RuntimeWarning as warning:
        # `python -W error` turns warnings into exceptions, which would end the iteration during an outage.
        warnings.showwarning(warning, RuntimeWarning, __name__, 0)
