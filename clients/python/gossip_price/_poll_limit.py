"""Limits how often `watch_prices` polls."""

import math

_POLL_SPACING_SECONDS = 0.25
# A round's price often needs a poll for each node's event, so this many polls can follow each other without a delay.
_BURST_POLLS = 8


class PollLimit:
    """Each poll goes to all nodes, so without a limit, one node's events could flood the others."""

    def __init__(self) -> None:
        # When the previous poll would have started if all polls were evenly spaced.
        self._previous_slot = -math.inf

    def take_delay(self, now: float) -> float:
        """Counts a poll, and returns how many seconds it has to wait."""
        earliest = now - _BURST_POLLS * _POLL_SPACING_SECONDS
        previous = min(self._previous_slot, now)
        self._previous_slot = max(previous, earliest) + _POLL_SPACING_SECONDS
        return max(0.0, self._previous_slot - now)
