"""Limits how often a node's events can make `watch_prices` read old rounds."""

import math
import time

# After a node's event has made a poll read old rounds, its next such event is delayed by this much per round read.
_PAUSE_PER_ROUND_SECONDS = 0.1


class OldRoundEvents:
    """The old rounds that the nodes' events have announced. This class is not thread-safe.

    A poll reads everything from such a round on, and events are not signed. Each node's events are therefore delayed, so
    that it can't make `watch_prices` read the whole history over and over.
    """

    def __init__(self) -> None:
        self._oldest_round_by_node: dict[str, float] = {}
        self._paused_until_by_node: dict[str, float] = {}

    def add(self, node: str, round_: float) -> None:
        self._oldest_round_by_node[node] = min(round_, self._oldest_round_by_node.get(node, math.inf))

    def take_due_round(self, newest_round: int) -> float:
        """Returns the oldest round that the next poll has to read, or infinity."""
        oldest_round = math.inf
        for node, round_ in list(self._oldest_round_by_node.items()):
            if time.monotonic() < self._paused_until_by_node.get(node, -math.inf):
                continue
            del self._oldest_round_by_node[node]
            self._paused_until_by_node[node] = time.monotonic() + (newest_round - round_) * _PAUSE_PER_ROUND_SECONDS
            oldest_round = min(oldest_round, round_)
        return oldest_round
