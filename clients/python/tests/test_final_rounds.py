"""Tests that watch_prices yields the prices that its polls have missed, once their rounds are final."""

import math
import threading
import unittest
import warnings
from collections.abc import Iterator
from itertools import islice
from typing import Any
from unittest.mock import patch

from gossip_price import NodeProblem, Price, PriceError, _final_round_checker, _price_pages, _watch_prices, watch_prices
from gossip_price._errors import NodeError
from gossip_price._latest_price import query_newest_rounds
from gossip_price._old_round_events import OldRoundEvents
from gossip_price._query_nodes import query_nodes
from gossip_price._settings import parse_settings
from signing_keys import Key
from test_past import FIRST, LAST, OPTIONS, ROUNDS, ROWS, Nodes, create_row


class FinalRoundsTest(unittest.TestCase):
    def setUp(self) -> None:
        # Each node's cursor, the error of a request for it, or None if the node serves none.
        self.cursors: dict[str, int | NodeError | None] = {}
        for module, name, value in (
            (_final_round_checker, "_CHECK_SECONDS", 0.01),
            (_final_round_checker, "_MAX_REREAD_ROUNDS", 15),
            (_final_round_checker, "fetch_cursor", self.fetch_cursor),
            # A check then needs several steps.
            (_final_round_checker, "_PAGES_PER_STEP", 2),
            (_price_pages, "_INITIAL_PAGE_SIZE", 5),
            (_watch_prices, "follow_rounds", lambda *arguments: None),
        ):
            patched = patch.object(module, name, value)
            patched.start()
            self.addCleanup(patched.stop)
        self.nodes = Nodes()
        threading.Thread(target=self.nodes.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.nodes.server_close)
        self.addCleanup(self.nodes.shutdown)

    def fetch_cursor(self, node: str, timeout: float) -> int | None:
        cursor = self.cursors.get(node.split("/")[3], 0)
        if isinstance(cursor, NodeError):
            raise cursor
        return cursor

    def watch_with_hole(self, *other_names: str, **options: Any) -> Iterator[Price]:
        """Starts to watch while all nodes have only the newest round. The node `honest` then gets the other rounds."""
        nodes = [self.nodes.add(name, ROWS[:1]) for name in ("honest", *other_names)]
        prices: Any = watch_prices("ETH-USD", nodes=nodes, after_round=0, max_age=86_400, **OPTIONS, **options)
        self.addCleanup(prices.close)
        self.assertEqual(next(prices).round, LAST)
        self.nodes.rows["honest"] = ROWS
        return iter(prices)

    def assert_fills_hole(self, prices: Iterator[Price]) -> None:
        self.assertEqual([price.round for price in islice(prices, ROUNDS - 1)], list(range(FIRST, LAST)))

    def test_needs_only_one_honest_node(self) -> None:
        self.cursors.update(ahead=10**30, old=None)
        problems: list[NodeProblem] = []
        prices = self.watch_with_hole("ahead", "stuck", "old", on_problem=problems.append)
        self.cursors["honest"] = LAST
        self.assert_fills_hole(prices)
        self.assertEqual(problems, [])

    def test_reports_and_retries_a_failed_list(self) -> None:
        problems: list[NodeProblem] = []
        prices = self.watch_with_hole(on_problem=problems.append)
        next_request = self.nodes.requests["honest"]
        self.nodes.responds["honest"] = lambda number: number != next_request
        self.cursors["honest"] = LAST
        self.assert_fills_hole(prices)
        self.assertEqual([problem.code for problem in problems], ["unreachable"])

    def test_retries_a_failed_reread(self) -> None:
        prices = self.watch_with_hole(on_problem=lambda problem: None)
        failures = [PriceError("unreachable", "unavailable", [])]

        def fail_first_reread(settings: Any, query: Any, **callbacks: Any) -> Any:
            if query.end_ms is not None and failures:
                raise failures.pop()
            return query_nodes(settings, query, **callbacks)

        with patch.object(_watch_prices, "query_nodes", fail_first_reread):
            self.cursors["honest"] = LAST
            self.assertEqual(next(prices).round, FIRST)
        self.assertEqual(failures, [])

    def test_checks_a_round_again_after_a_poll_has_changed_its_price(self) -> None:
        options = OPTIONS | {"nodes": [self.nodes.add("node", ROWS[:1])], "after_round": 0, "max_age": 86_400}
        watcher = _watch_prices._PriceWatcher(parse_settings("ETH-USD", options))
        prices: Any = watcher.watch()
        self.addCleanup(prices.close)
        next(prices)
        (checker,) = watcher._checkers
        checker.first_unchecked_round = LAST

        self.nodes.rows["node"] = ROWS[:2]
        watcher._on_round(checker.node, LAST - 1)
        self.assertEqual((next(prices).round, checker.first_unchecked_round), (LAST - 1, LAST - 1))

    def test_warns_if_no_node_can_be_checked(self) -> None:
        def recover(message: Any, category: Any, filename: str, *arguments: Any) -> None:
            self.assertEqual(filename, __file__)
            self.cursors["honest"] = LAST

        prices = self.watch_with_hole()
        self.cursors["honest"] = NodeError("unreachable", "unavailable", status=503)
        with warnings.catch_warnings(), patch.object(warnings, "showwarning", recover):
            warnings.simplefilter("ignore")
            warnings.simplefilter("always", RuntimeWarning)
            self.assert_fills_hole(prices)

    def test_checks_again_if_the_cursor_has_moved_back(self) -> None:
        problems: list[NodeProblem] = []
        prices = self.watch_with_hole(on_problem=problems.append)
        cursors = iter([LAST, 0])
        with patch.object(_final_round_checker, "fetch_cursor", lambda *_: next(cursors, LAST)):
            self.assert_fills_hole(prices)
        self.assertEqual([problem.code for problem in problems], ["unreachable"])

    def test_stops_checking_when_the_loop_ends(self) -> None:
        threads_before = set(threading.enumerate())
        prices: Any = self.watch_with_hole()
        prices.close()
        for thread in set(threading.enumerate()) - threads_before:
            thread.join(10)
            self.assertFalse(thread.is_alive())

    def test_pages_without_end_do_not_block_the_first_price(self) -> None:
        untrusted_row = create_row(LAST, Key(bytes([1] * 32)))
        nodes = [self.nodes.add("honest"), self.nodes.add("endless", [untrusted_row] * 500)]
        with patch.multiple(_price_pages, _MAX_PAGE_SIZE=5):
            prices: Any = watch_prices("ETH-USD", nodes=nodes, after_round=LAST - 1, max_age=86_400, **OPTIONS)
            self.addCleanup(prices.close)
            self.assertEqual(next(prices).round, LAST)
        self.assertLess(self.nodes.requests["endless"], 50)

    def test_limits_the_pages_of_the_newest_rounds(self) -> None:
        untrusted_rows = [create_row(LAST, Key(bytes([1] * 32)))] * 500
        # If the newest round is disputed, a second query follows.
        node = self.nodes.add("endless", [ROWS[0] | {"disputed": True}, *untrusted_rows])
        with patch.object(_price_pages, "_MAX_PAGE_SIZE", 5):
            query_newest_rounds(parse_settings("ETH-USD", OPTIONS | {"nodes": [node], "max_age": 86_400}))
        self.assertLess(self.nodes.requests["endless"], 50)

    def test_resumes_at_one_round_per_page_although_the_newest_round_is_disputed(self) -> None:
        node = self.nodes.add("slow", [ROWS[0] | {"disputed": True}, *ROWS[1:]])
        options = OPTIONS | {"nodes": [node], "after_round": FIRST - 1, "max_age": 86_400, "on_problem": self.fail}
        with patch.multiple(_price_pages, _INITIAL_PAGE_SIZE=1, _MAX_PAGE_SIZE=1):
            prices: Any = watch_prices("ETH-USD", **options)
            self.addCleanup(prices.close)
            self.assertEqual([price.round for price in islice(prices, ROUNDS - 1)], list(range(FIRST, LAST)))

    def test_delays_only_the_node_that_keeps_announcing_old_rounds(self) -> None:
        events = OldRoundEvents()
        for node, due_round in (("a", 1), ("a", math.inf), ("b", 1)):
            events.add(node, 1)
            self.assertEqual(events.take_due_round(LAST), due_round)
