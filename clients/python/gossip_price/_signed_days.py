from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from . import _pages
from ._ask_all import ask_all
from ._day_files import find_files, request_days
from ._day_records import (
    HISTORY_DELAY,
    DayRules,
    Record,
    RecordFault,
    has_record,
    read_record,
    verify_contained,
    verify_day,
)
from ._request import TOO_MANY_REQUESTS
from ._settings import Settings
from ._types import NodeProblem, Price, PriceError
from ._verify import DataFault

PARALLEL = 8
"""How many requests are made at once."""
_PAGE = 8
"""How many days are requested at once. The records of so many contain all older ones: nodes that have the same newest ones
agree on the others, too."""


def ask_for_days(settings: Settings, start_ms: int, end_ms: int) -> dict[str, Any]:
    """The newest signed days of a period, from all nodes, so that their records can be compared."""

    def ask(node: str) -> Any:
        return request_days(node, settings, start_ms, end_ms, _PAGE)

    return ask_all(settings, ask, lambda answer: not isinstance(answer, DataFault) or _is_older(answer))


class SignedDays:
    """The signed days of a pair.

    Their records prove prices by hashes, where others take thousands of signatures. A record is complete and final, so that
    one honest node is enough: nodes are asked in turn for what is still missing.
    """

    def __init__(self, rules: DayRules, answers: dict[str, Any], start_ms: int, end_ms: int) -> None:
        """`answers` are those of `ask_for_days`. Raises PriceError when nodes have different records of a day."""
        self._rules = rules
        self._nodes: list[str] = []
        """Those that have signed days, the fastest first."""
        self._late: list[str] = []
        """Those that did not respond in time, or cannot be reached."""
        self.problems: list[NodeProblem] = []
        self.prices: dict[int, list[Price]] = {}
        """Of each day that is verified."""
        self._records: dict[int, Record] = {}
        """Those that count, also of days whose prices were not read."""
        self._asked: set[tuple[str, int]] = set()
        """Nodes, and the days for which they were asked."""
        self._lock = threading.RLock()
        first_days = self.days_of(range(start_ms // rules.interval_ms, -(-end_ms // rules.interval_ms)))
        for node in (*answers, *(each for each in rules.settings.nodes if each not in answers)):
            self._nodes.append(node)
            try:
                self._take(node, answers.get(node, DataFault("unreachable", "it did not respond in time")), first_days)
            except DataFault as fault:
                self._drop(node, fault)

    def read(self, days: Iterable[int], on_read: Callable[[], None] = lambda: None) -> None:
        """Reads some days in ascending order, as far as they are signed. Raises PriceError as the constructor does."""
        for node in list(self._nodes):
            missing = [day for day in days if day not in self.prices and (node, day) not in self._asked]
            if not missing:
                continue
            try:
                with ThreadPoolExecutor(PARALLEL) as pool:
                    for _ in pool.map(partial(self._read_from, node), _runs(missing, _PAGE)):
                        on_read()
            except DataFault as fault:
                self._drop(node, fault)

    def read_late(self, days: Iterable[int], on_read: Callable[[], None] = lambda: None) -> None:
        """Reads again, also from nodes that did not respond in time."""
        with self._lock:
            self._nodes += self._late
            self._late = []
        self.read(days, on_read)

    def newest_day(self) -> int | None:
        """The newest one that has a record."""
        return max(self._records, default=None)

    def days_of(self, rounds: range) -> range:
        """The days of some rounds, as far as they have ended."""
        today = self._rules.day_of(int(time.time() * 1000) // self._rules.interval_ms)
        return range(self._rules.day_of(rounds.start), min(self._rules.day_of(rounds.stop - 1) + 1, today))

    def prices_of(self, rounds: range) -> list[Price]:
        """The prices of some rounds that signed days contain, in ascending order."""
        days = (self.prices.get(day, ()) for day in self.days_of(rounds))
        return [price for prices in days for price in prices if price.round in rounds]

    def gaps_in(self, rounds: range) -> list[range]:
        """Those of some rounds that no signed day contains."""
        gaps: list[range] = []
        start = rounds.start
        while start < rounds.stop:
            day = self._rules.day_of(start)
            next_ = min(self._rules.rounds_of(day).stop, rounds.stop)
            if day not in self.prices:
                is_adjacent = bool(gaps) and gaps[-1].stop == start
                gaps.append(range(gaps.pop().start if is_adjacent else start, next_))
            start = next_
        return gaps

    def find_concealed(self, rounds: range, is_suspect: bool) -> str | None:
        """Finds out whether nodes conceal prices of signed days, and returns the name of the first such day.

        Reads the days around gaps, and then other pairs, since the network need not have had this one. `is_suspect` says
        whether gaps count also where the pair has no prices before and after them.
        """
        for days in _runs((day for day in self.days_of(rounds) if day not in self.prices), limit=None):
            later = range(days.stop, days.stop + HISTORY_DELAY)
            ended = self.days_of(range(self._rules.rounds_of(days.start - 1).start, self._rules.rounds_of(later[-1]).stop))
            self.read(ended)
            if is_suspect or (days.start - 1 in self.prices and any(day in self.prices for day in later)):
                signed = [day for day in days if day not in self.prices and self._is_signed(day)]
                with ThreadPoolExecutor(PARALLEL) as pool:
                    list(pool.map(self._read_pairs, signed))
                for day in signed:
                    if day not in self.prices:
                        return self._rules.name_of(day)
        return None

    def have_no_price(self, rounds: range) -> bool:
        """Whether signed days prove that some rounds have no price, as after the network has removed the pair."""
        if not rounds or self._rules.day_of(rounds[-1]) not in self.days_of(rounds):
            return False
        self.find_concealed(rounds, True)
        return not self.gaps_in(rounds) and not self.prices_of(rounds)

    def _read_pairs(self, day: int) -> None:
        """Reads all pairs of a day."""
        settings = self._rules.settings
        for node in list(self._nodes):
            try:
                files = None if day in self.prices else find_files(node, settings)
                if files is not None:
                    self._take(node, files.read_pairs(settings, day), range(day, day + 1))
            except DataFault as fault:
                self._drop(node, fault)

    def first_round(self) -> int | None:
        """The first one of the first day that addresses have as files. None if none of these counts."""
        found = (min(files.days, default=None) for files in self._rules.settings.files.values() if files is not None)
        days = [day for day in found if day is not None and self._is_signed(day)]
        return self._rules.rounds_of(min(days)).start if days else None

    def _is_signed(self, day: int) -> bool:
        before, after = (self._records.get(day + delay) for delay in (HISTORY_DELAY - 1, HISTORY_DELAY))
        if day in self._records or (before is not None and after is not None and has_record(day, before, after) is True):
            return True
        indexes = list(self._rules.settings.files.items())
        return any(files and day in files.days and self._counted(node, files.proof_of(day)) for node, files in indexes)

    def _read_from(self, node: str, days: range) -> None:
        cursor: str | None = None
        # As long as there are more, a page is of one day or more.
        for _ in days:
            cursor = self._take(node, self._request(node, days, cursor), days)
            if cursor is None:
                return
        raise DataFault("invalid", "it returned no other signed days on a next page")

    def _request(self, node: str, days: range, cursor: str | None) -> Any:
        settings, length_ms = self._rules.settings, self._rules.length_ms
        failures = 0
        while True:
            limit = max(1, _PAGE >> 2 * failures)
            try:
                return request_days(node, settings, days.start * length_ms, days.stop * length_ms, limit, cursor)
            except DataFault:
                has_days = any(each == node for each, _ in list(self._asked))
                # Any other node is asked at once.
                if not has_days or len(self._nodes) > 1 or failures == _pages.REPETITIONS:
                    raise
            time.sleep(_pages.FIRST_RETRY_SECONDS * 2**failures)
            failures += 1

    def _take(self, node: str, answer: Any, days: range) -> str | None:
        """Verifies what a node has returned for some days. Returns the cursor of the next page. Raises DataFault."""
        if isinstance(answer, DataFault):
            raise answer
        if not isinstance(answer, dict) or not isinstance(answer.get("days"), list):
            raise DataFault("invalid", "it returned no list of signed days")
        try:
            with self._lock:
                signed = [self._counted(node, each) for each in answer["signed"]]
                taken = [self._add(each, signed[each["signedBy"]]) for each in answer["days"]]
        except PriceError:
            raise
        except Exception as error:
            reason = error if isinstance(error, RecordFault) else "it is malformed"
            raise DataFault("invalid", f"it returned a signed day that is invalid: {reason}") from error
        next_: str | None = answer.get("next")
        oldest = days.start if next_ is None else min(taken, default=days.stop)
        self._asked.update((node, day) for day in days if day >= oldest)
        return next_

    def _counted(self, node: str, json: Any) -> Record | None:
        """A record, if it counts by its own signatures."""
        record = read_record(json["record"], self._rules.settings.network)
        if self._records.get(record.day) != record:
            fault = self._rules.signers_fault(record, json["signatures"])
            if fault is not None:
                self._report(NodeProblem(node, "too-few-signers", fault))
                return None
            self._compare(record)
        return record

    def _add(self, json: Any, signed: Record | None) -> int:
        record = read_record(json["record"], self._rules.settings.network)
        # Otherwise its prices are proven by their own signatures.
        if signed is not None:
            verify_contained(record, json["historyPath"], signed)
            self._compare(record)
            if record.day not in self.prices:
                prices = verify_day(record, json, self._rules, self.problems)
                if prices is not None:
                    self.prices[record.day] = prices
        return record.day

    def _compare(self, record: Record) -> None:
        if self._records.setdefault(record.day, record) != record:
            reason = "more than a third of the signers are dishonest, and no past price is reliable"
            text = f"there are two signed records of {self._rules.name_of(record.day)}: {reason}"
            raise PriceError("invalid", text, self.problems)

    def _drop(self, node: str, fault: DataFault) -> None:
        with self._lock:
            if node not in self._nodes:
                return
            self._nodes.remove(node)
            if _is_older(fault):
                return
            if fault.code == "unreachable":
                self._late.append(node)
            self._report(NodeProblem(node, fault.code, str(fault)))

    def _report(self, problem: NodeProblem) -> None:
        if problem not in self.problems:
            self.problems.append(problem)
            self._rules.settings.on_problem(problem)


def _is_older(fault: DataFault) -> bool:
    """Whether a node does not know signed days."""
    return fault.status is not None and fault.status < 500 and fault.status != TOO_MANY_REQUESTS


def _runs(days: Iterable[int], limit: int | None) -> list[range]:
    """Ascending days as ranges, none of which is longer than `limit`."""
    runs: list[range] = []
    for day in days:
        if runs and runs[-1].stop == day and (limit is None or len(runs[-1]) < limit):
            runs[-1] = range(runs[-1].start, day + 1)
        else:
            runs.append(range(day, day + 1))
    return runs
