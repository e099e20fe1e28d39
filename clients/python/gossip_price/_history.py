from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from ._day_records import DayRules
from ._moments import read_moment
from ._nodes import ask_nodes, complete_since
from ._pages import StatementRange, time_of
from ._rounds import prices_of_rounds, prices_until
from ._settings import Settings, ignore
from ._signed_days import PARALLEL, SignedDays, ask_for_days
from ._types import NodeProblem, Price, PriceError, code_of, error_of, list_problems
from ._verify import possible_seconds


_QUIET_SECONDS = 30
"""The quiet period that networks have by default."""
_MANY_ROUNDS = 1_000
"""Their signatures take longer than a node that did not respond in time may take once more."""


@dataclass(frozen=True)
class Rounds:
    """The rounds of a network until now."""

    settings: Settings
    interval_ms: int
    newest: int
    """The newest one that has a price."""
    newest_time: datetime
    """When that was observed."""
    signed_days: SignedDays
    archive: str | None = None
    """Its address, where only archives have prices."""
    start_ms: float = -math.inf
    end_ms: float = math.inf
    """When the first signed day of archives begins, and the last one ends."""

    def outside_archive(self, time_ms: int) -> PriceError | None:
        """The error that archives have nothing of a time. None if they can."""
        if self.start_ms <= time_ms < self.end_ms:
            return None
        is_before = time_ms < self.start_ms
        what, limit_ms, others = ("begin", self.start_ms, "earlier") if is_before else ("end", self.end_ms, "later")
        text = f"the signed days of {self.settings.pair} {what} at {time_of(int(limit_ms)).isoformat()}"
        return PriceError("no-price" if is_before else "too-old", f"{text}, and no node has {others} prices")

    def report_start(self, start_ms: int) -> None:
        """Says where archives begin: they cannot know whether there were prices before."""
        outside = self.outside_archive(start_ms)
        if self.archive is not None and outside is not None:
            problem = NodeProblem(self.archive, "no-price", str(outside))
            self.signed_days.problems.append(problem)
            self.settings.on_problem(problem)

    def require_until(self, start_ms: int, end_ms: int) -> int:
        """Returns the last round of which it is known whether it has a price.

        Raises PriceError when nodes are behind, so that the end of a period would be missing.
        """
        outside = self.outside_archive(end_ms) if end_ms > self.end_ms else None
        if outside is not None:
            raise outside
        seconds = self.interval_ms / 1000
        max_age = max(self.settings.max_age, 1.5 * seconds, seconds + 2 * _QUIET_SECONDS)
        end_ms = min(end_ms, int(time.time() * 1000))
        if self.newest_time.timestamp() >= end_ms / 1000 - max_age:
            return self.newest
        rest = range(max(self.newest + 1, start_ms // self.interval_ms), (end_ms - 1) // self.interval_ms + 1)
        if self.signed_days.have_no_price(rest):
            return rest[-1]
        text = f"the newest price of {self.settings.pair} is from {self.newest_time.isoformat()}"
        raise PriceError("too-old", f"{text}, before the end of the period")

    def rounds_before(self, time_ms: int, max_age_ms: int) -> range:
        """Those whose price can be the last one before or at a moment."""
        return range(max(0, time_ms - max_age_ms) // self.interval_ms, time_ms // self.interval_ms + 1)


def open_rounds(settings: Settings, start_ms: int, end_ms: int) -> Rounds:
    """Finds out which rounds there are, from the newest price, and which days of a period are signed."""
    end_ms = min(end_ms, int(time.time() * 1000))
    start_ms = max(0, min(start_ms, end_ms))
    settings = replace(settings, on_problem=_once(settings.on_problem))
    with ThreadPoolExecutor(1) as pool:
        days = pool.submit(ask_for_days, settings, start_ms, end_ms)
        found = prices_of_rounds(ask_nodes(settings), settings)
    if not found.prices:
        return _open_archive(settings, days.result(), start_ms, end_ms, found.problems)
    newest = found.prices[-1]
    seconds = possible_seconds(newest.round, read_moment(newest.time, None))
    if settings.interval_ms is None and len(seconds) > 1:
        text = "interval is missing: it cannot be calculated where rounds last half a day or longer"
        raise PriceError("options", text)
    interval_ms = settings.interval_ms or 1000 * seconds[0]
    signed_days = SignedDays(DayRules(settings, interval_ms), days.result(), start_ms, end_ms)
    return Rounds(settings, interval_ms, newest.round, newest.time, signed_days)


def _open_archive(
    settings: Settings, answers: dict[str, Any], start_ms: int, end_ms: int, problems: Sequence[NodeProblem]
) -> Rounds:
    """Without a node that has prices, signed days are enough for the past. Raises PriceError when there are none."""
    faults = list(problems)
    for node, files in settings.files.items():
        if files is None:
            continue
        # That it has no newest price is no fault.
        faults = [each for each in faults if each.node != node]
        if files.network != settings.network:
            message = f"it has signed days of {files.network}, not of {settings.network}: correct the option network"
            faults.append(NodeProblem(node, "invalid", message))
            continue
        if settings.pair not in files.pairs:
            faults.append(NodeProblem(node, "no-price", f"it has no price of {settings.pair}"))
            continue
        rules = DayRules(settings, settings.interval_ms or files.interval_ms)
        signed_days = SignedDays(rules, dict(answers), start_ms, end_ms)
        newest_day, first = signed_days.newest_day(), signed_days.first_round()
        if newest_day is not None and first is not None:
            end = rules.rounds_of(newest_day).stop
            start_ms, end_ms = (each * rules.interval_ms for each in (first, end))
            return Rounds(settings, rules.interval_ms, end - 1, time_of(end_ms), signed_days, node, start_ms, end_ms)
        message = "its signed days are not those of your signers, or some are missing"
        faults += [*signed_days.problems, NodeProblem(node, "invalid", message)]
    raise error_of(faults)


def _once(report: Callable[[NodeProblem], None]) -> Callable[[NodeProblem], None]:
    """A node that fails is asked for several things, but reported only once."""
    reported: set[NodeProblem] = set()

    def report_new(problem: NodeProblem) -> None:
        if problem not in reported:
            reported.add(problem)
            report(problem)

    return report_new


def read_rounds(history: Rounds, first: int, last: int, on_progress: Callable[[float], None]) -> list[Price]:
    """The price of each round of a range that has one, in ascending order. Both ends belong to it.

    Signed days prove them; where there are none, their own signatures do.
    """
    is_archive = history.archive is not None
    if is_archive:
        first = int(max(first, min(history.start_ms / history.interval_ms, last + 1)))
    rounds = range(first, min(last, history.newest) + 1)
    if not rounds:
        return []
    signed_days = history.signed_days

    def on_read() -> None:
        on_progress(1 - sum(len(gap) for gap in signed_days.gaps_in(rounds)) / len(rounds))

    days = signed_days.days_of(rounds)
    signed_days.read(days, on_read)
    concealed = signed_days.find_concealed(rounds, is_archive)
    if concealed is not None or sum(len(gap) for gap in signed_days.gaps_in(rounds)) > _MANY_ROUNDS:
        signed_days.read_late(days, on_read)
        concealed = signed_days.find_concealed(rounds, is_archive)
    gaps = signed_days.gaps_in(rounds)
    on_read()
    if concealed is not None:
        text = f"no node has all prices of {concealed}, although it has a signed record: request another node"
        raise PriceError("invalid", text, signed_days.problems)
    parts = [0.0] * len(gaps)
    lock = threading.Lock()

    def read_gap(number: int) -> list[Price]:
        def on_part(part: float) -> None:
            with lock:
                parts[number] = part
                on_progress(1 - sum(len(gap) * (1 - each) for gap, each in zip(gaps, parts)) / len(rounds))

        return _read_unsigned(history, gaps[number], on_part)

    try:
        with ThreadPoolExecutor(PARALLEL) as pool:
            unsigned = [price for prices in pool.map(read_gap, range(len(gaps))) for price in prices]
    except PriceError:
        # Prices of former signers count only by signed days.
        signed_days.read_late(days)
        signed_days.find_concealed(rounds, True)
        if signed_days.gaps_in(rounds) == gaps:
            raise
        return read_rounds(history, first, last, ignore)
    return sorted(signed_days.prices_of(rounds) + unsigned, key=lambda price: price.round)


_FORMER_SIGNERS = (
    ". No node has a valid record of these days: request another node, or add signers that have left, as ADDRESS@-ROUND"
)


def _read_unsigned(history: Rounds, rounds: range, on_progress: Callable[[float], None]) -> list[Price]:
    settings, interval_ms = history.settings, history.interval_ms
    first, end = rounds.start, rounds.stop
    oldest: float = end

    def on_read(round_: float) -> None:
        nonlocal oldest
        oldest = max(first, min(oldest, round_))
        # Reading and verifying take about as long.
        on_progress((end - oldest) / (end - first) / 2)

    wanted = StatementRange(first, end * interval_ms, is_range=True)
    answers = ask_nodes(settings, wanted, on_read, lambda part: on_progress((1 + part) / 2))
    problems = [answer.problem for answer in answers if answer.problem is not None]
    if history.signed_days.prices and not any(answer.statements for answer in answers):
        # They have prices, but none that is so old.
        problems = [problem for problem in problems if problem.code != "no-price"]
    for problem in problems:
        settings.on_problem(problem)
    complete_from = min(end, complete_since(answers, first))
    if complete_from > first:
        start, stop = (time_of(int(each) * interval_ms).isoformat() for each in (first, complete_from))
        missing = f"the prices of {settings.pair} from {start} to {stop} could not be read"
        code = code_of(problems)
        way_out = _FORMER_SIGNERS if code == "too-few-signers" and settings.pin is None else ""
        raise PriceError(code, f"{missing}: {list_problems(problems)}{way_out}", problems)
    return prices_until(end - 1, answers, settings, problems)
