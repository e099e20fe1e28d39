"""Tests the warning that watch_prices issues when it gets no prices."""

import threading
import time
import unittest
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest.mock import patch

from gossip_price import PriceError, _watch_prices, latest_price, watch_prices
from test_clients import OPTIONS, VECTORS, VERSIONS, Nodes

ROW = VECTORS["rows"]["exact"]
POLLS = 4


class Finished(Exception):
    """Ends a watch that would otherwise go on forever."""


class WatchWarningTest(unittest.TestCase):
    def setUp(self) -> None:
        self.nodes = Nodes()
        threading.Thread(target=self.nodes.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.nodes.server_close)
        self.addCleanup(self.nodes.shutdown)
        self.node = self.nodes.add("exact")
        # Nothing listens on the port of a server that has been closed.
        with Nodes() as closed:
            self.dead_node = closed.add()

    @contextmanager
    def poll_without_waiting(self, before_poll: Callable[[int], None]) -> Iterator[None]:
        """Makes a watch poll again immediately, as if a node had announced a round, and ends it after POLLS polls."""
        announce: list[Callable[[float], None]] = []
        subscribed = threading.Event()
        refresh_trust = _watch_prices.refresh_trust
        polls = iter(range(POLLS))

        def follow_rounds(node: str, pair: str, provisional: bool, stop: Any, on_round: Any, on_gap: Any) -> None:
            announce.append(on_round)
            subscribed.set()

        def start_poll(settings: Any) -> Any:
            poll = next(polls, None)
            if poll is None:
                raise Finished
            subscribed.wait()
            announce[0](float("inf"))
            before_poll(poll)
            return refresh_trust(settings)

        with patch.multiple(_watch_prices, follow_rounds=follow_rounds, refresh_trust=start_poll, _RETRY_SECONDS=0):
            yield

    def watch(
        self, action: Any = "always", before_poll: Callable[[int], None] = lambda poll: None, **options: Any
    ) -> list[warnings.WarningMessage]:
        """Runs a watch and returns its warnings. `action` is passed to `warnings.simplefilter`."""
        with warnings.catch_warnings(record=True) as caught, self.poll_without_waiting(before_poll):
            warnings.simplefilter("ignore")
            warnings.simplefilter(action, RuntimeWarning)
            with self.assertRaises(Finished):
                list(watch_prices("ETH-USD", **({"nodes": [self.node]} | OPTIONS | options)))
        return caught

    def test_warns_once_about_each_mistake(self) -> None:
        self.nodes.versions = ["first"]
        wrong_pin = {"pin": VERSIONS["ids"]["third"], "signers": None, "network": "gossip-price"}
        mistakes: dict[str, tuple[dict[str, Any], str]] = {
            "a wrong pin": (wrong_pin, "lead to the pinned fingerprint"),
            "wrong signers": ({"signers": [f"0x{'1' * 40}"], "minimum": 1}, "node0/: .*sign"),
            "a wrong network": ({"network": "other-network"}, "test-network"),
            "an unknown pair": ({"nodes": [self.nodes.add()]}, "the node has no price for ETH-USD"),
            "a dead node": ({"nodes": [self.dead_node]}, "failed to connect"),
        }
        for name, (options, cause) in mistakes.items():
            for after_round in (None, ROW["round"] - 1):
                with self.subTest(name, after_round=after_round):
                    (warning,) = self.watch(**options, after_round=after_round)
                    self.assertRegex(str(warning.message), cause)
                    self.assertEqual(warning.filename, __file__)

    def test_does_not_warn_while_it_waits_for_the_next_round(self) -> None:
        self.assertEqual(self.watch(), [])
        self.assertEqual(self.watch(after_round=ROW["round"]), [])
        self.assertEqual(self.watch(nodes=[self.node, self.dead_node]), [])

    def test_warns_about_an_old_price_only_if_the_next_one_is_overdue(self) -> None:
        observed = latest_price("ETH-USD", nodes=[self.node], **OPTIONS).time.timestamp()
        for age, count in ((30, 0), (86_400, 1)):
            with self.subTest(age), patch.object(time, "time", return_value=observed + age):
                self.assertEqual(len(self.watch(max_age=10)), count)

    def test_warns_once_for_each_outage(self) -> None:
        def serve_only_second_poll(poll: int) -> None:
            self.nodes.rows["node0"] = ["exact"] if poll == 1 else []

        self.assertEqual(len(self.watch(before_poll=serve_only_second_poll)), 2)

    def test_shows_the_warning_of_each_outage_with_the_default_filter(self) -> None:
        now = [time.time()]

        def serve_only_second_poll(poll: int) -> None:
            now[0] += 1
            self.nodes.rows["node0"] = ["exact"] if poll == 1 else []

        with patch.object(time, "time", lambda: now[0]):
            self.assertEqual(len(self.watch("default", before_poll=serve_only_second_poll)), 2)

    def test_reports_an_overdue_price_without_any_event(self) -> None:
        newest = latest_price("ETH-USD", nodes=[self.node], **OPTIONS)
        for after_round in (None, ROW["round"]):
            with self.subTest(after_round=after_round):
                code, seconds = self.watch_until_problem(newest.time.timestamp(), after_round)
                self.assertEqual(code, "too-old")
                # The next price is overdue three rounds and 90 seconds after the start of the newest round.
                interval = newest.time.timestamp() // newest.round
                self.assertAlmostEqual(seconds, (newest.round + 3) * interval + 90, delta=60)

    def watch_until_problem(self, start: float, after_round: int | None) -> tuple[str, float]:
        """Watches a node that sends no events, on a clock that advances whenever the watcher waits."""
        now = [start]
        problems: list[Any] = []

        def wait(seconds: float | None = None) -> bool:
            if seconds is None or now[0] > start + 86_400:
                self.fail("the watcher waits forever")
            now[0] += seconds + 0.001
            return False

        def on_problem(problem: Any) -> None:
            problems.append(problem)
            raise Finished

        options = OPTIONS | {"nodes": [self.node], "max_age": 900, "after_round": after_round, "on_problem": on_problem}
        watcher = _watch_prices._PriceWatcher(_watch_prices.parse_settings("ETH-USD", options))
        with ExitStack() as stack, self.assertRaises(Finished):
            stack.enter_context(patch.object(time, "time", lambda: now[0]))
            stack.enter_context(patch.object(time, "sleep", lambda seconds: wait(12 * seconds)))
            stack.enter_context(patch.object(watcher._poll_requested, "wait", wait))
            stack.enter_context(patch.object(_watch_prices, "follow_rounds", lambda *arguments: None))
            list(watcher.watch())
        return problems[0].code, now[0]

    def test_continues_if_warnings_are_errors(self) -> None:
        self.assertEqual(len(self.watch("error", nodes=[self.dead_node])), 1)

    def test_does_not_warn_if_on_problem_is_set(self) -> None:
        problems: list[Any] = []
        self.assertEqual(self.watch(nodes=[self.dead_node], on_problem=problems.append), [])
        self.assertEqual([problem.code for problem in problems], ["unreachable"] * POLLS)

    def test_mentions_both_pin_and_signers_if_neither_is_given(self) -> None:
        with self.assertRaisesRegex(PriceError, "^pin or signers is required") as caught:
            watch_prices("ETH-USD", nodes=[self.node])
        self.assertEqual(caught.exception.code, "options")
